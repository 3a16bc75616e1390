"""Follows the tutorial from a bundle, as an ordinary user in a minimal Debian, against a TLS mock.

usage: t_minimal_root.py SUITE DIRECTORY TARBALL WHEEL

Run it by hand, as root, with PAYONCE_SDK_PYTHON set; SUITE is such as bullseye or trixie.  The root
has no network but loopback.  The tarball finds the trust store at Debian's path, and the wheel at
Red Hat's.  Then root itself uses a bundle below /root, and the start is timed.
"""

import os
import pathlib
import shutil
import subprocess
import sys

SOURCES = pathlib.Path(__file__).resolve().parents[2]


def make_inside():
    return f"""
ip link set lo up
! command -v cc initdb && ! ldconfig -p | grep -E 'libpq|libcurl|libconfuse' || exit 1
ldd --version | head -n 1
rm -rf /etc/ssl /etc/pki /usr/share/zoneinfo /var/lib/payonce-* /root/payonce-*
mkdir -p /etc/ssl/certs /etc/pki/tls/certs
cd /test
export PAYONCE_SDK_PYTHON={python} PYTHONPATH=/test/tests/lib
cp certificate.pem /etc/ssl/certs/ca-certificates.crt
{python} -B tests/runs/t_tutorial.py {tarball.name} both.pem
mv /etc/ssl/certs/ca-certificates.crt /etc/pki/tls/certs/ca-bundle.crt
{python} -B tests/runs/t_tutorial.py {wheel.name} both.pem

chmod 700 /root
tar -xf {tarball.name} -C /root
export OPENAI_API_KEY=made-up OPENAI_BASE_URL=http://127.0.0.1:9/v1
for state in warm timed timed timed; do
    /root/payonce-*/bin/payonce run start --real-money --state /var/lib/payonce-$state -- true 2>&1 |
        tail -n 1 | grep 'run start: no call arrived'
    [ $state = warm ] || echo "$(( ($(date +%s%N) - began) / 1000000 )) ms"
    flock /var/lib/payonce-$state/sandbox.lock true
    began=$(date +%s%N)
done
"""


def run(*words):
    subprocess.run(words, check=True)


def main():
    global python, tarball, wheel
    suite, root, tarball, wheel = sys.argv[1], *(pathlib.Path(word).resolve() for word in sys.argv[2:])
    python = pathlib.Path(os.environ["PAYONCE_SDK_PYTHON"])
    INSIDE = make_inside()

    if not root.exists():
        run(
            "mmdebstrap",
            "--quiet",
            "--variant=minbase",
            "--include=iproute2,procps,xz-utils",
            suite,
            root,
            os.environ.get("PAYONCE_DEBIAN_MIRROR", "http://deb.debian.org/debian"),
        )
    test = root / "test"
    shutil.rmtree(test, ignore_errors=True)
    for name in "doc", "tests/lib", "tests/runs":
        shutil.copytree(SOURCES / name, test / name)
    for path in tarball, wheel:
        shutil.copy(path, test)
    run(
        "openssl",
        "req",
        "-x509",
        "-newkey",
        "rsa:2048",
        "-nodes",
        "-subj",
        "/CN=mock",
        "-addext",
        "subjectAltName=IP:127.0.0.1",
        "-keyout",
        test / "key.pem",
        "-out",
        test / "certificate.pem",
    )
    (test / "both.pem").write_text((test / "key.pem").read_text() + (test / "certificate.pem").read_text())
    # The test and the tutorial's program run on the SDK's Python, which is on nobody's PATH.
    sdk = python.parents[1]
    if not (inner := root / sdk.relative_to("/")).exists():
        inner.parent.mkdir(parents=True, exist_ok=True)
        run("cp", "-a", sdk, inner)
    run("unshare", "--net", SOURCES / "tests/deploy/in-root", root, "bash", "-ec", INSIDE)
    print(f"{suite}: passed")


if __name__ == "__main__":
    main()
