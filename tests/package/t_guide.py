"""Follows doc/OWN-API.md as root, and doc/TUTORIAL.md as an ordinary user before and after the service is set up.

t_package.sh runs it in a fresh Debian that has only a loopback network.  The argument is a Python with OpenAI's SDK.
"""

import os
import pathlib
import re
import socket
import subprocess
import sys
import threading

from harness import home, processes, testcase, tutorial
from mocks import own_api_vendor as acme

# Beside a service, the user pastes the command that a refused one has printed.
PASTE = r"""
advised() {
    if command payonce "$@" 2>~/refusal; then return 9; fi
    cat ~/refusal
    ! grep -q remove ~/refusal && eval "$(tail -n 1 ~/refusal)"
}
"""


def sh(script):
    done = subprocess.run(
        ["sh", "-ec", script],
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        check=False,
    )
    print(re.sub(r"(?m)^(?=.)", "# ", script.strip()), done.stdout[-4000:], sep="\n", flush=True)
    assert done.returncode == 0, "\n".join([f"exit {done.returncode}", *log[-30:]])
    return done.stdout


def sql(query):
    return subprocess.check_output(
        ["runuser", "-u", "postgres", "--", "psql", "-XAt", "payonce", "-c", query], text=True, cwd="/"
    ).strip()


def has(count, status):
    return lambda: sql(f"SELECT count(*) FROM payonce.generation_task WHERE status = '{status}'") == str(count)


def follow(word, *events):
    """Runs the next block, in which each sleep lasts until its event, and compares the output that the guide shows."""
    script, output = blocks.pop(0)[1], ""
    assert word in script, script
    for part, event in zip(re.split(r"sleep [\d.]+; ", script), [lambda: True, *events], strict=True):
        processes.wait(event, f"the moment for {part}")
        output += sh(part)
    if blocks and blocks[0][0] == "text":
        tutorial.expect(blocks.pop(0)[1], output)
    return output


def kill_workers(kind):
    sh(f"pkill -KILL -u payonce -f '^payonce-worker: {kind}'")


def follow_tutorial(has_service):
    page = tutorial.PAGE.read_text().replace(tutorial.CHECKOUT, "ln -s /usr/bin/payonce ~/stories/venv/bin/\n")
    if has_service:
        page, count = re.subn(
            r"(?m)^\S*payonce ((cost|console|purge)\b.*)", lambda m: f"{PASTE}advised {m[1]}  # {m[0]}", page
        )
        assert count == 3
    with home.Home(binaries="/usr/bin") as site:
        tutorial.StoryAndMediaHandler.employ(site)
        site.write("fal.conf", tutorial.FAL.format(url=site.vendor.url, host=site.vendor.host))
        processes.directory(site.dir / "download")
        tutorial.follow(site, page, sys.argv[1], "./quickstart")
        tutorial.check_media(site)
        for command, refused in ("list --runs", 1), ("parked", 1), ("budget --limit 10 --per day", 2):
            output = site.verb(*command.split(), status=refused if has_service else 0)
            for _ in range(2 * has_service):
                site.paste(output.splitlines()[-1])
        if has_service:
            sql("CREATE ROLE nobody LOGIN")
            assert re.search(r"(?s)has no right.*cost --state", site.verb("cost", status=1))
            sql("GRANT payonce_app TO nobody")
            assert "speech" in site.verb("cost")
        else:
            check_what_makes_a_service(site)


def check_what_makes_a_service(site):
    def check(**variables):
        assert "--state" in site.verb("cost", status=1, **variables).splitlines()[-1]

    conf, host_id = pathlib.Path("/etc/payonce/payonce.conf"), pathlib.Path("/var/lib/payonce/host_id")
    packaged = conf.read_text()
    check(PAYONCE_CONF=conf)
    conf.write_text(packaged + "idle = 30\n")
    check()
    conf.write_text(packaged)
    host_id.parent.mkdir()
    host_id.touch()
    for mode in 0o755, 0o750:
        host_id.parent.chmod(mode)
        check()
    host_id.unlink()
    host_id.parent.rmdir()


def check_other_installation():
    """With the logins that `setup` has made."""
    record = pathlib.Path("/var/lib/payonce/installation")
    own = record.read_text()
    record.write_text(re.sub(r"\w", "0", own))
    for name in "gateway", "console":
        assert "another installation's database" in sh(
            f"test -s /etc/payonce/secrets/{name}.login; ! payonce {name} --listen 127.0.0.1:8000"
        )
    record.write_text(own)


def read_syslog():
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as listener:
        listener.bind("/dev/log")
        os.chmod("/dev/log", 0o666)
        while True:
            log.append(listener.recv(65536).decode(errors="replace"))


def main():
    global blocks, log
    testcase.fail_after(1800, "a command does not end")
    vendor, log = acme.Acme(), []
    blocks = re.findall(r"(?ms)^```(\w+)\n(.*?)^```$", vendor.guide())
    threading.Thread(target=read_syslog, daemon=True).start()
    os.chdir("/debs")
    pathlib.Path("acme.key").write_text(acme.KEY + "\n")

    follow("apt-get")
    follow_tutorial(has_service=False)
    for model, source, name in (
        ("sketch", "color -frames 1", "a.png"),
        ("motion", "color", "a.mp4"),
        ("voice", "sine", "a.wav"),
    ):
        sh(f"ffmpeg -v error -f lavfi -i {source} -t 1 {name}")
        vendor.files[model] = pathlib.Path(name).read_bytes()
    follow("provider acme")
    follow("--live")
    sh("touch soft hard; ln -s $PWD/soft /etc/payonce/secrets; ln hard /etc/payonce/secrets")
    said = follow("setup")
    assert [pathlib.Path(name).owner() for name in ("soft", "hard")] == ["root", "root"]
    assert """enqueue image '{"prompt": "a red fox"}' --wait""" in said
    console = acme.Console(8791, re.search(r"not shown again: (\S+)", said)[1])
    tutorial.expect("clip ... 0/3\nimage ... 0/4\nrender ... 0/1\nspeech ... 0/2", sh("payonce status"))
    follow("film.json")
    assert has(4, "SUCCEEDED")()

    vendor.is_slow = True
    follow("scene", has(3, "SUBMITTED"))
    follow("reload", lambda: has(6, "SUBMITTED")() and ">6/6<" in console.page("/live"))
    assert any(re.search(r"log now has `(.*?)`", vendor.guide())[1] in line for line in log), log
    kill_workers("clip")
    vendor.is_slow = False
    processes.wait(has(10, "SUCCEEDED"), "the clips")

    vendor.gate.clear()
    sh("""payonce enqueue speech '{"prompt": "Is anybody there?"}'""")
    processes.wait(lambda: len(vendor.bill) == 11, "the request for the speech")
    kill_workers("speech")
    processes.wait(has(1, "OUTCOME_UNKNOWN"), "the speech to park")
    sh("payonce parked")
    vendor.gate.set()
    task = sql("SELECT id FROM payonce.parked")
    console.enter_id(task, "job11")
    processes.wait(lambda: "http 404" in console.page(), "the vendor's reply")
    console.enter_id(task, "job_11")
    processes.wait(has(11, "SUCCEEDED"), "the speech")
    follow("catalog")
    follow("--dry-run")
    assert not blocks
    # `try` has bought the first picture, which is in no table.
    assert len(vendor.bill) == 11
    assert int(sql("SELECT (100 * sum(spent + at_risk))::int FROM payonce.attempt_cost")) == sum(
        acme.MODELS[job["model"]][1] for job in vendor.bill[1:]
    )

    sh("/etc/init.d/payonce restart; payonce doctor")
    check_other_installation()
    follow_tutorial(has_service=True)


if __name__ == "__main__":
    main()
