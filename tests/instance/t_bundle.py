"""`make bundle`, unoptimized and barely compressed.  t_minimal_root.py tests the real one."""

import os
import pathlib
import re
import subprocess
import sys
import zipfile

from harness import home, processes
from harness.account import counts, finish


def main():
    if not os.environ.get("PAYONCE_TOOLCHAIN"):
        print("SKIP: PAYONCE_TOOLCHAIN names no directory for the bundle's downloads")
        sys.exit(77)
    subprocess.run(["make", "-s", "bundle", "BUNDLE_CFLAGS=-O0", "BUNDLE_LEVEL=0"], check=True)
    tarball, wheel = (max(pathlib.Path().glob(f"payonce-*{end}"), key=os.path.getmtime) for end in (".tar.xz", ".whl"))
    h = home.Home(binaries="/none")
    try:
        subprocess.run(["tar", "-xf", tarball, "-C", h.dir], check=True)
        (top,) = h.dir.iterdir()
        files = {str(path.relative_to(top)) for path in top.rglob("*") if path.is_file()}
        assert files == {
            name.removeprefix("payonce_bundle/")
            for name in zipfile.ZipFile(wheel).namelist()
            if not re.search(r"dist-info|__init__", name)
        }
        for package in "postgresql", "openssl", "libcurl", "libbsd", "libzip", "libgcc":
            assert list(top.glob(f"share/licenses/{package}*/*")), package

        # The bundle has its own iconv.  It finds a repeated column before it needs a database.
        for encoding, word in [
            ("windows-1250", "żółw"),
            ("windows-1251", "заказ"),
            ("windows-1252", "Grüße"),
            ("windows-1254", "ışık"),
            ("cp932", "表示"),
            ("gb18030", "订单"),
            ("macintosh", "Grüße"),
        ]:
            refused = subprocess.run(
                [top / "bin/payonce", "batch", "chat", "-", "--out", h.dir / "out", "--encoding", encoding],
                input=f"prompt,{word},{word}\n".encode(encoding),
                capture_output=True,
                check=False,
                env={"LANG": "C.UTF-8"},
            )
            assert f'"{word}" appears twice' in refused.stderr.decode(), refused
        sources = (top / "share/licenses/SOURCES").read_text()
        for package in re.findall(r"(?m)^(\S+): .*LGPL", (top / "share/licenses/README").read_text()):
            assert re.search(rf"(?m)^{package} \w{{64}} https?://", sources), package
            assert list(top.glob(f"share/licenses/{package}/recipe/*.yaml")), package
        for library in "libiconv", "libseccomp", "keyutils", "libcsv":
            assert f"\n{library}" in sources, library
        assert "--wait" in subprocess.check_output([top / "bin/payonce-vendor-check", "--help"], text=True)
        manual = re.search(r"The manual: (.*)", subprocess.check_output([top / "bin/payonce", "--help"], text=True))[1]
        for page in "RUNS.md", "BATCH.md", "INSTANCE.md", "reference/SQL.md", "UPGRADING.md", "../README.md":
            assert pathlib.Path(manual, page).is_file(), page
        for page in "man1/payonce.1", "man1/payonce-run.1", "man1/payonce-batch.1":
            assert (top / "share/man" / page).is_file(), page

        for place, expected in ("first place", (0, 1)), ("moved [2]", (1, 0)):
            top = top.rename(h.dir / place)
            path = f"{top}/bin:/usr/bin:/bin"
            holder = h.hold(PATH=path)
            assert counts(h.run("night", *home.ask("tag1"), PATH=path)) == expected
            for process in processes.family({h.keeper().session}):
                maps = pathlib.Path(f"/proc/{process.pid}/maps")
                text = maps.read_text() if os.access(maps, os.R_OK) else ""
                foreign = re.findall(r" /(?:usr/)?lib\S*/(?!libnss)(lib\w{4,}\.so\S*)", text)
                assert all(re.match("lib(pthread|resolv|util|cap)", name) for name in foreign), foreign
            finish(holder)
        h.await_stop()
        # The users of earlier bundles have states of this version.
        assert (h.state / "pg/PG_VERSION").read_text() == "17\n"
        # A system installation opens the bundle's state, and the reverse.
        system = f"{home.programs()}:/usr/bin:/bin"
        assert counts(h.run("night", *home.ask("tag1"), PATH=system)) == (1, 0)
        for path_, expected in (system, (0, 1)), (path, (1, 0)):
            assert counts(h.run("day", *home.ask("tag2"), more=["--state", "s"], PATH=path_)) == expected
            h.await_stop()
        subprocess.run([home.SOURCES / "tests/python", "runs/t_tutorial.py", wheel], check=True)
    finally:
        h.close()
        tarball.unlink()
        wheel.unlink()


if __name__ == "__main__":
    main()
