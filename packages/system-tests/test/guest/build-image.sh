#!/bin/bash
# Writes the guest's disk, kernel and initrd into the directory $1: Debian 13 with systemd, Docker, an NFS server, and the host's Node.js.
# It also has what a kubelet needs to run pods. The disk holds nothing of Quorate, so it serves every commit.
set -euo pipefail
tree=$1/tree
packages=(
  linux-image-amd64 systemd-sysv libnss-systemd udev dbus xfsprogs e2fsprogs nfs-kernel-server
  docker.io docker-cli docker-buildx docker-compose busybox-static etcd-client curl openssl procps iproute2 libatomic1
  containerd crun containernetworking-plugins iptables
)

# The initrd only has to find the disk. With all drivers, the emulator would need long to unpack it.
mkdir -p "$tree"/etc/initramfs-tools/conf.d "$tree"/usr/share/initramfs-tools/modules.d
echo MODULES=list > "$tree"/etc/initramfs-tools/conf.d/small
printf 'virtio_pci\nvirtio_blk\next4\n' > "$tree"/usr/share/initramfs-tools/modules.d/disk
mmdebstrap --skip=check/empty --variant=apt --dpkgopt=force-unsafe-io --include="${packages[*]}" trixie "$tree"

cp -L "$(node --print process.execPath)" "$tree"/usr/local/bin/
cp -rL "$(dirname "$(realpath "$(command -v npm)")")/.." "$tree"/opt/npm
ln -s /opt/npm/bin/npm-cli.js "$tree"/usr/local/bin/npm
chroot "$tree" npm --version || { echo 'The guest needs a Node.js without libraries of its own, such as an official build.' >&2; exit 1; }

put() { install -D -m 644 /dev/stdin "$tree/$1"; }
put etc/hostname <<< node1
put etc/hosts <<< '127.0.0.1 localhost node1'
put etc/resolv.conf <<< 'nameserver 127.0.0.1'
put etc/docker/daemon.json <<< '{ "dns": ["127.0.0.1"] }'
put etc/fstab <<< 'host /host 9p trans=virtio,msize=262144'
put etc/systemd/system/agent.service << 'END'
[Unit]
RequiresMountsFor=/host
[Service]
ExecStart=/bin/bash /host/agent.sh
[Install]
WantedBy=multi-user.target
END
mkdir "$tree"/host
chroot "$tree" systemd-machine-id-setup
# A test starts the services that it needs.
rm -r "$tree"/etc/systemd/system/{multi-user,timers}.target.wants
chroot "$tree" systemctl enable agent.service remote-fs.target
chroot "$tree" systemctl mask getty.target

cp -L "$tree"/vmlinuz "$tree"/initrd.img "$1"
mkfs.ext4 -q -E lazy_itable_init=0 -d "$tree" "$1"/unfinished 10G
rm -r --one-file-system "$tree"
mv "$1"/unfinished "$1"/disk.raw
