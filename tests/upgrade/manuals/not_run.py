"""The code blocks of released manuals that are not run: a reason, and patterns that find them."""

NOT_RUN = {
    "a diagram or a map of the sources": [
        "^your app  ",
        "<--------+> payonced",
        "<─+> payonced",
        "WAITING ──deps",
        r"\| len u32",
        "^assignment ->",
        "^task -> prepare",
        "^ *claim ─> NEW",
        "^supervisor/ ",
        "^caller -> ",
        "┌─ socket ─",
    ],
    "output for people, whose layout is no interface": [
        "PAYONCE SAYS",
        "^KIND    ATTEMPTS",
        r"\Apayonce: calls were bought while",
        r"\Athis start: ",
        r"\A3 rows are parked",
        r"\Atext    tickets",
        r"\A1840 of 10000",
    ],
    "a synopsis with placeholders; interface.txt pins the signatures": [r'^\.BI "SELECT'],
    "it builds, tests or benchmarks a checkout, as CI does": [
        r"^\./quickstart",
        "^make -C build",
        "^autoreconf",
        r"\A\.\./tests/audit/run",
        r"\Aetc/examples/studio/try",
    ],
    "it needs a system of its own; tests/package builds and installs the packages, and runs the "
    "service under its init script and systemd": ["dpkg-buildpackage", "^systemctl", "^dpkg -x"],
    "it installs packages, adds system users or kills processes by their name, so it needs a system of its own": [
        r"\Aapt-get install .*ffmpeg",
        "^payonce setup fal .*dbname=studio",
        "^adduser studio",
        r"\Apkill",
    ],
    "setup creates a system user and starts a service; tests/integration/cli/t_setup.sh runs it with these options": [
        r"\Apayonce setup fal",
        r"\Ainstall -m 600 -o payonce",
    ],
    "it needs a second PostgreSQL; tests/instance/t_pg_upgrade.py runs it": [r"\Anew=/usr/lib/postgresql"],
    "it installs the bundle, as tests/instance/t_bundle.py does": [r"\Apip install \./payonce", r"\Atar -xf payonce"],
    "it needs Docker; tests/deploy checks the image's entry point": [
        "docker compose",
        "docker build",
        r"\Acd ~/tickets",
        r'\A"mounts"',
    ],
    "configuration of another program; t_console.sh and t_metrics.sh check what it relies on": [
        "^rule_files:",
        "ssl_certificate",
    ],
    "an expression of n8n; t_gateway.sh checks the header that it sets": [r"\AIdempotency-Key: summary-"],
    "configuration of a program that a benchmark compares": [r"\Apreset: "],
}
