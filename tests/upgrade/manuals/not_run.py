"""The code blocks of the released manual that are not run: a reason, and patterns that find them."""

NOT_RUN = {
    "a diagram": [
        "<─+> payonced",
        r"\| len u32",
        "^task -> prepare",
        "^ *claim ─> NEW",
        "^caller -> ",
        "┌─ socket ─",
    ],
    "output for people, whose layout is no interface": [
        r"\A24 tasks, 30 kills",
        r"\AKIND +WAITING +PENDING",
        r"\A#4 +image .* parked",
    ],
    "it builds, tests or benchmarks a checkout, as CI does": [
        r"^\./quickstart",
        "^make -C build",
        "^autoreconf",
        r"\A\.\./tests/audit/run",
        r"\Aetc/examples/studio/try",
    ],
    "it needs a system of its own; tests/package builds and installs the packages, and runs the "
    "service under its init script": ["dpkg-buildpackage"],
    "it installs packages, adds system users or kills processes by their name, so it needs a system of its own": [
        r"\Aapt-get install .*ffmpeg",
        "^payonce setup fal .*dbname=studio",
        "^adduser studio",
        r"\Apkill",
    ],
    "setup creates a system user and starts a service; tests/integration/cli/t_setup.sh runs it with these options": [
        r"\Ainstall -D -m 600 pgpass",
    ],
    "it needs a second PostgreSQL; tests/instance/t_pg_upgrade.py runs it": [r"\Anew=/usr/lib/postgresql"],
    "it installs a client from a registry's packages; tests/application/t_client_types.py does so offline": [
        "npm install payonce/clients"
    ],
    "it pushes a branch to the reader's own git server": [r"\Agit -C payonce subtree"],
    "it needs Docker; tests/deploy checks the image's entry point": [
        "docker compose",
        "docker build",
        r'\A"mounts"',
    ],
    "configuration of another program; t_metrics.sh checks what it relies on": [
        "^rule_files:",
    ],
    "an expression of n8n; t_gateway.sh checks the header that it sets": [r"\AIdempotency-Key: summary-"],
}
