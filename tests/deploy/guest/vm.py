"""Boots, drives and halts the guest whose disks are in the current directory."""

import collections
import functools
import json
import re
import socket
import subprocess
import time
from pathlib import Path

HERE = Path(__file__).resolve().parent
PROMPT = r"\[exit (\d+)\]"
PATIENCE_S = 1500
# With -icount, an instruction takes a nanosecond of the guest's time, whatever the host's load.
QEMU = """qemu-system-x86_64 -nodefaults -nic none -display none -no-reboot
    -accel tcg -icount shift=0 -cpu Westmere -smp 1 -m 4G -device virtio-rng -kernel vmlinuz
    -drive file=disk.qcow2,if=none,id=root,cache=writeback -device nvme,drive=root,serial=root
    -drive file=data.img,format=raw,if=virtio,readonly=on
    -drive file=agent.tar,format=raw,if=virtio,readonly=on
    -chardev file,id=console,path=console,append=on -serial chardev:console
    -chardev file,id=ledger,path=ledger,append=on -serial chardev:ledger
    -device virtio-serial -device virtserialport,chardev=agent""".split()
KERNEL = (
    "root=/dev/nvme0n1 rootwait rw console=ttyS0 quiet panic=1 "
    "mitigations=off cryptomgr.notests init_on_alloc=0 norandmaps"
)


def ledger():
    lines = Path("ledger").read_text().splitlines()
    return [json.loads(line) for line in lines if line.endswith("}")]


def bills(prefix):
    return collections.Counter(row["prompt"] for row in ledger() if row["prompt"].startswith(prefix))


class Guest:
    """Its other methods are the functions of agent.py."""

    qemu = None
    channel = None

    def boot(self, clock=None):
        subprocess.run(["tar", "-cf", "agent.tar", "-C", HERE, "agent.py"], check=True)
        Path("ledger").touch()
        date = time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(clock))
        ours, theirs = socket.socketpair()
        with ours, theirs:
            command = [*QEMU, "-append", KERNEL, "-rtc", f"clock=vm,base={date}"]
            command += ["-chardev", f"socket,id=agent,fd={theirs.fileno()}"]
            self.qemu = subprocess.Popen(command, pass_fds=[theirs.fileno()], start_new_session=True)
            ours.settimeout(PATIENCE_S)
            self.channel = ours.makefile("rw")
        self.inform(ledger())

    def shut_down(self):
        self.sh("systemd-run --on-active=1 --timer-property=AccuracySec=10ms systemctl poweroff")
        self.qemu.wait(PATIENCE_S)

    def cut_power(self):
        if self.qemu:
            self.qemu.kill()
            self.qemu.wait()

    def cut_power_at(self, prefix, count):
        """Cuts it within milliseconds of that bill, and boots again."""
        deadline = time.monotonic() + PATIENCE_S
        while bills(prefix).total() < count:
            assert time.monotonic() < deadline, f"fewer than {count} bills"
            time.sleep(0.005)
        self.cut_power()
        print("power cut after", bills(prefix).total(), "bills")
        self.boot(clock=ledger()[-1]["at"] + 20)
        self.release()

    def ask(self, function, *args, **options):
        print(json.dumps([function, args, options]), file=self.channel, flush=True)
        reply = self.channel.readline()
        if not reply:
            raise ConnectionError("QEMU has exited")
        result, error = json.loads(reply)
        assert error is None, error
        return result

    def __getattr__(self, function):
        return functools.partial(self.ask, function)


class Terminal:
    """A login shell on a pseudo-terminal.  status is that of its last command, or None while that runs."""

    def __init__(self, user):
        self.user = user
        self.status = None
        self.fd = guest.login(user)
        guest.keys(self.fd, "", r"\$ ", 60)
        guest.keys(self.fd, "PS1='[exit $?]'\n", PROMPT, 60)

    def press(self, text, until=PROMPT, seconds=120):
        found, output, took = guest.keys(self.fd, text, f"{until}|{PROMPT}", seconds)
        output = re.sub(r"\x1b\[[0-9;?]*[A-Za-z]|\r+(?=\n)", "", output).replace("\r", "\n")
        output = re.sub(r"(?m)^(#\d+ .*| Container .*ing)\n+", "", output)  # progress
        ended = re.search(PROMPT, output)
        self.status = int(ended[1]) if ended else None
        print(f"{self.user}$ {output} ({took:.1f} s)")
        assert found, f"no end after {seconds} s"
        return output

    def type(self, line, until=PROMPT, seconds=120):
        return self.press(line + "\n", until, seconds)

    def run(self, line, seconds=120):
        """Types a command that must succeed."""
        output = self.type(line, seconds=seconds)
        assert self.status == 0, f"{line}: exit status {self.status}"
        return output

    def start(self, line):
        self.type(line, until="\n")


guest = Guest()
