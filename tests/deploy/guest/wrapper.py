"""The steps for container/payonce.  The user "dock" has Docker, and "pod" rootless Podman."""

import re

from checks import VENDOR, append, billed_once, check, new_prefix
from vm import Terminal, bills, guest

PROGRAM = """import http.client, json, os, sys
_, _, host, path = os.environ["OPENAI_BASE_URL"].split("/", 3)
for prompt in sys.argv[1:]:
    line = http.client.HTTPConnection(host)
    line.request("POST", f"/{path}/chat/completions",
        json.dumps({"model": "gpt-5.4-mini", "messages": [{"role": "user", "content": prompt}]}),
        {"Authorization": "Bearer " + os.environ["OPENAI_API_KEY"], "Content-Type": "application/json"})
    body = json.load(line.getresponse())
    print(body["choices"][0]["message"]["content"] if "choices" in body else body, flush=True)
"""
ENGINES = {"dock": "docker", "pod": "podman"}
QUESTION = r"\[y/N\]"


def open_terminal(user):
    terminal = Terminal(user)
    terminal.run("mkdir -p ~/tickets && cd ~/tickets")
    terminal.run(f"export PATH=~/payonce/container:$PATH OPENAI_API_KEY=sk-made-up-key1 OPENAI_BASE_URL={VENDOR}/v1")
    if user == "pod":
        terminal.run("export PAYONCE_ENGINE=podman")
    return terminal


def prepare_batch(user, prefix, rows, model="gpt-5.4-mini"):
    """Writes the sheet, and returns the command."""
    append(user, f"tickets/{prefix}.csv", "ticket\n" + "".join(f"{prefix}{row}\n" for row in rows))
    return f"payonce batch {model} {prefix}.csv --out {prefix}out --real-money --prompt '{{{{ticket}}}}'"


def check_owner(terminal, files):
    terminal.run(f"cat {files} >/dev/null")
    terminal.type(f'test -z "$(find . ! -user {terminal.user})"')
    check("the results belong to the user", terminal.status == 0)


def batch(user):
    """Builds the image, and answers the questions of a first batch."""
    terminal = open_terminal(user)
    terminal.run("cp -r /data/payonce ~")
    terminal.run(f"{ENGINES[user]} load -q -i /data/cli.tar", seconds=1200)
    terminal.run(f"{ENGINES[user]} build -q --target cli -t payonce ~/payonce", seconds=600)
    prefix = new_prefix()
    command = prepare_batch(user, prefix, range(5))
    output = terminal.type(command, QUESTION, 300)
    while terminal.status is None:
        output = terminal.type("" if "rebuy" in output else "y", QUESTION, 300)
    check("a batch", terminal.status == 0 and billed_once(prefix, 5))
    check_owner(terminal, f"{prefix}out/answers.csv")


def killed(user):
    terminal = open_terminal(user)
    prefix = new_prefix()
    append(user, f"tickets/{prefix}.py", PROGRAM)
    command = f"payonce run {prefix}run --real-money -- python {prefix}.py {prefix}fox {prefix}slow {prefix}elk"
    guest.hold()
    terminal.type(command + " &")
    guest.billed(prefix, 2)
    terminal.type("payonce status")
    check("a report during a run", terminal.status == 0)
    terminal.type("kill -9 $!; sleep 3")
    output = terminal.type(command)
    check("a second run is refused", "in use by another" in output)
    guest.release()
    terminal.type(f"{ENGINES[user]} ps -q --filter label=payonce | xargs -r {ENGINES[user]} wait")
    check("kill -9 of the wrapper stops the buying", billed_once(prefix, 2))
    output = terminal.type(command)
    check("the rerun", "2 replayed" in output and billed_once(prefix, 3))


def interrupted(user):
    terminal = open_terminal(user)
    prefix = new_prefix()
    command = prepare_batch(user, prefix, [f"slow{n}" for n in range(4)], "gpt-image-2.6-flare")
    command += " --yes --concurrency 2"
    guest.hold()
    terminal.start(command)
    guest.billed(prefix, 2)
    guest.release(after=13)
    terminal.press("\x03")
    check("Ctrl-C stops the buying", billed_once(prefix, 2), bills(prefix))
    terminal.type(command)
    check("the repeat", terminal.status == 0 and billed_once(prefix, 4))
    check_owner(terminal, f"{prefix}out/*.png")


def console(user):
    terminal = open_terminal(user)
    output = terminal.type("payonce console", "Ctrl-C stops.*\n")
    with_password = re.search(r"http://\S+@\S+", output)[0]
    urls = with_password, "http://localhost:8791/", "http://192.0.2.2:8791/"
    codes = [guest.sh(f"curl -s -m 20 -w '%{{http_code}}' -o /dev/null {url}") for url in urls]
    check("the console's port, on loopback only", codes == ["200", "401", "000"], codes)
    terminal.press("\x03")
    check("Ctrl-C ends the console", terminal.status == 0)


def cut_batch(user):
    prefix = new_prefix()
    command = prepare_batch(user, prefix, range(30))
    command += " --yes --concurrency 4"
    guest.sh("sync")
    open_terminal(user).start(command)
    guest.cut_power_at(prefix, 18)
    open_terminal(user).type(command, seconds=200)
    check("a power cut in a batch", billed_once(prefix, 30), bills(prefix).most_common(2))
