#!/bin/sh
# t_package.sh - the Debian packages: built, looked over by lintian, installed on
# a plain Debian 12, upgraded while a request is in flight, and removed.
#
# usage: t_package.sh [guide]      with "guide", only doc/OWN-API.md is followed
set -u
srcdir=$(cd "${srcdir:-.}" && pwd)
for program in chromium dpkg-buildpackage dh lintian mmdebstrap node; do
	if [ "$(id -u)" != 0 ] || ! command -v "$program" >/dev/null; then
		echo "needs root and $program; skipped"
		exit 77
	fi
done

# A root needs device files, which /dev/shm may not allow.
unset TMPDIR
top=$(mktemp -d)
trap 'umount "$top/root/proc" 2>/dev/null; rm -rf "$top"' EXIT
trap 'exit 130' INT TERM HUP

fail()
{
	echo "FAIL: $1"
	[ ! -f "$2" ] || tail -n 40 "$2"
	exit 1
}

# --- the packages, of the files that belong to the sources ----------------------
mkdir "$top/src"
(cd "$srcdir" && find . -path ./.git -prune -o -path './build*' -prune -o \
	-path ./autom4te.cache -prune -o -type f -print0 |
	tar -c --null -T - ) | tar -x -C "$top/src"
# Debugging symbols would take a third of the time, and are not installed.
export DEB_BUILD_OPTIONS=noautodbgsym DEB_CFLAGS_STRIP=-g
export DPKG_DEB_COMPRESSOR_LEVEL=0
(cd "$top/src" && nice dpkg-buildpackage -us -uc -b -j2) >"$top/log" 2>&1 ||
	fail 'the packages are not built' "$top/log"
nice lintian --allow-root --fail-on warning "$top"/*.changes \
	>"$top/log" 2>&1 ||
	fail 'lintian has something to say' "$top/log"
"$srcdir/tests/package/t_installed_manual.sh" "$top"/payonce_*.deb || exit 1

# --- a release, from which one of the two hosts below upgrades ------------------
mkdir -p "$top/last/src"
if [ "${1-}" = guide ]; then
	cp "$top"/payonce*.deb "$top/last"
elif git -C "$srcdir" archive -o "$top/last.tar" f4d989e; then
	(cd "$top/last/src" && tar -xf "$top/last.tar" &&
		DEB_BUILD_OPTIONS='noopt noautodbgsym' nice dpkg-buildpackage \
		-us -uc -b -j2) >"$top/log" 2>&1 ||
		fail 'the last release is not built' "$top/log"
else
	echo 'SKIP: the upgrade from f4d989e needs a git clone with that commit'
	cp "$top"/payonce*.deb "$top/last"
fi

# --- a Debian with nothing on it ------------------------------------------------
nice mmdebstrap --variant=minbase --include=dbus,systemd-sysv \
	--skip=cleanup/apt/lists bookworm "$top/root" \
	http://deb.debian.org/debian >"$top/log" 2>&1 ||
	fail 'there is no Debian to install it on' "$top/log"
mkdir -p "$top/root/debs/next"
cp "$top"/payonce*.deb "$top/root/debs"
cp "$top"/payonce*.deb "$top/root/debs/next"
echo force-unsafe-io >"$top/root/etc/dpkg/dpkg.cfg.d/no-sync"
cp "$srcdir/tests/package/inside.sh" "$top/root"
cp /etc/resolv.conf "$top/root/etc"
cp -a "$top/root" "$top/systemd"
cp -a "$top/root" "$top/studio"
cp -a "$top/root" "$top/guide"
rm "$top"/root/debs/*.deb
cp "$top"/last/payonce*.deb "$top/root/debs"

# --- the guide and the tutorial, without a network once the packages are there ----
in_guide()
{
	unshare --mount --pid --fork --kill-child --mount-proc="$top/guide/proc" \
		chroot "$top/guide" env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin \
		LC_ALL=C.UTF-8 DEBIAN_FRONTEND=noninteractive "$@"
}
if [ -x "${PAYONCE_SDK_PYTHON-}" ]; then
	echo 'by doc/OWN-API.md:'
	mkdir "$top/guide/src"
	cp -a "$top/src/tests" "$top/src/doc" "$top/guide/src"
	cp -a "${PAYONCE_SDK_PYTHON%/bin/*}/." "$top/guide/sdk"
	echo '127.0.0.1 localhost' >"$top/guide/etc/hosts"
	chmod 1777 "$top/guide/dev/shm"
	in_guide sh -ec 'rm /sbin/runlevel
		printf "#!/bin/sh\necho N 2\n" >/sbin/runlevel
		chmod +x /sbin/runlevel
		apt-get install -y --no-install-recommends python3 iproute2
		apt-get install -dy --no-install-recommends postgresql ffmpeg \
			procps /debs/*.deb' >"$top/log" 2>&1 ||
		fail 'the dependencies cannot be downloaded' "$top/log"
	in_guide unshare --net sh -ec 'ip link set lo up
		/src/tests/python package/t_guide.py /sdk/bin/python' || exit 1
	rm -rf "${top:?}/guide"
else
	echo 'SKIP: PAYONCE_SDK_PYTHON names no Python'
fi
[ "${1-}" != guide ] || exit 0

# --- with its init script: what runs there ends with its first process -----------
echo 'by the init script:'
unshare --mount --pid --fork --kill-child --mount-proc="$top/root/proc" \
	chroot "$top/root" env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin LC_ALL=C \
	DEBIAN_FRONTEND=noninteractive sh /inside.sh || exit 1

echo 'by etc/examples/studio/README.md:'
node "$srcdir/tests/application/manual.mjs" "$top/studio" || exit 1

# --- with systemd, which runs the same as a service of its own --------------------
if ! command -v systemd-nspawn >/dev/null; then
	echo 'SKIP: there is no systemd-nspawn'
	exit 0
fi
echo 'by systemd:'
cat >"$top/systemd/etc/systemd/system/inside.service" <<'END'
[Unit]
After=multi-user.target
[Service]
Type=oneshot
Environment=DEBIAN_FRONTEND=noninteractive LC_ALL=C
ExecStart=/bin/sh /inside.sh
ExecStopPost=/bin/systemctl --no-block poweroff
StandardOutput=file:/said
StandardError=inherit
END
mkdir "$top/systemd/etc/systemd/system/default.target.wants"
ln -s ../inside.service "$top/systemd/etc/systemd/system/default.target.wants"
timeout 300 systemd-nspawn --directory="$top/systemd" --register=no \
	--keep-unit --boot >"$top/log" 2>&1 </dev/null
[ -f "$top/systemd/said" ] || fail 'systemd does not boot' "$top/log"
cat "$top/systemd/said"
tail -n 1 "$top/systemd/said" | grep -q ' checks$'
