"""How long a batch at half price takes to be submitted and collected, and its memory.

Usage, in a build directory: python3 ../tests/batch/bench_half.py [ROWS...]
"""
import contextlib
import pathlib
import re
import subprocess
import sys
import threading
import time

from half_rig import Site, processes


def watch_memory(site: Site, pids: list[int], peaks: dict[str, int]) -> None:
    while pids:
        for pid in pids[:1] + [p.pid for p in site.host.processes()]:
            try:
                status = pathlib.Path(f"/proc/{pid}/status").read_text()
            except OSError:
                continue
            name = status.split()[1]
            peaks[name] = max([peaks.get(name, 0), *map(int, re.findall(r"VmHWM:\s*(\d+)", status))])
        time.sleep(0.5)


def cpu_seconds(site: Site) -> float:
    """Of PostgreSQL and the host, with their children that have ended."""
    ticks = 0
    for process in site.cluster.primary.processes() + site.host.processes():
        with contextlib.suppress(OSError):
            ticks += sum(map(int, processes.read_proc(process.pid, "stat").rpartition(") ")[2].split()[11:15]))
    return ticks / 100


def measure(site: Site, count: int) -> str:
    vendor, peaks = site.batches, {}
    rows = [f"r{count}-{n}" for n in range(count)]
    vendor.all.clear()
    vendor.is_held, start, cpu = True, time.monotonic(), cpu_seconds(site)
    process = processes.start(*site.host.command(*site.command("chat", str(count), rows, "--half-price")),
                              stdout=subprocess.DEVNULL)
    threading.Thread(target=watch_memory, args=(site, pids := [process.pid], peaks), daemon=True).start()
    processes.wait(lambda: sum(b.size for b in list(vendor.all.values())) == count, "the creates", 900)
    print(f"{count} rows: submitted in {time.monotonic() - start:.1f} s "
          f"({cpu_seconds(site) - cpu:.1f} s of CPU)", flush=True)
    with vendor.lock:
        for batch in vendor.all.values():
            vendor.end(batch, "done")
    start, cpu = time.monotonic(), cpu_seconds(site)
    assert process.wait() == 0
    collected, cpu = time.monotonic() - start, cpu_seconds(site) - cpu
    pids.clear()
    assert len(site.table(str(count), "answers.csv")) == count and {site.bills[r] for r in rows} == {1}
    memory = ", ".join(f"{name} {peak / 1024:.0f} MB" for name, peak in sorted(peaks.items()))
    return f"{count} rows: collected in {collected:.1f} s ({cpu:.1f} s of CPU); peak RSS {memory}"


site = Site(lease=30)
try:
    site.open()
    for size in map(int, sys.argv[1:] or (10000, 100000)):
        print(measure(site, size), flush=True)
finally:
    site.close(keep=False)
