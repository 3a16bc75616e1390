#!/bin/sh
# Runs in the guest's root, in a chroot.  "dock" uses Docker, "pod" rootless Podman.
set -eu
useradd -m -s /bin/bash -G docker dock
useradd -m -s /bin/bash pod
echo guest >/etc/hostname
mkdir /data
systemd-machine-id-setup
# Docker loads its own AppArmor profile; compiling all the others would cost minutes.
systemctl mask apparmor.service getty.target apt-daily.timer apt-daily-upgrade.timer dpkg-db-backup.timer fstrim.timer \
	podman.service podman-auto-update.service podman-auto-update.timer podman-restart.service podman-clean-transient.service
# The agent is sent at each boot, on a disk.  The vendor in it must outlive Docker at a shutdown.
cat >/usr/local/sbin/agent <<'END'
#!/bin/sh
echo '127.0.0.1 localhost guest' >/etc/hosts
echo 'nameserver 192.0.2.2' >/etc/resolv.conf
modprobe -a virtio_pci virtio_blk virtio_console dummy tun
mount -o ro /dev/vda /data
# There is no network device, but pasta wants an interface with a route.
ip link add lan type dummy
ip address add 192.0.2.2/24 dev lan
ip link set lan up
ip route add default via 192.0.2.1
ip address add 198.51.100.1/32 dev lo
tar -xf /dev/vdb -C /run
exec python3 -B /run/agent.py
END
chmod 755 /usr/local/sbin/agent
cat >/etc/systemd/system/agent.service <<'END'
[Unit]
Before=docker.service containerd.service systemd-user-sessions.service
[Service]
ExecStart=/usr/local/sbin/agent
IgnoreSIGPIPE=no
StandardOutput=journal+console
[Install]
WantedBy=multi-user.target
END
systemctl enable agent.service
