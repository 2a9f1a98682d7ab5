# shellcheck shell=bash
# The systemd unit, with a cluster of one member. Its backup goes to an NFS server on the same machine.
export QUORATE_TLS_DIR=certificates QUORATE_ENDPOINTS=node1:2379
share=/mnt/quorate-backup

evidence() { journalctl --unit 'quorate*' --lines 25 --output cat; }

# curl starts much faster than `quorate`.
call() {
  curl -sS --fail-with-body --max-time 10 --cacert certificates/ca.crt --cert certificates/client.crt --key certificates/client.key \
    "https://node1:2379$1" "${@:2}"
}
put() { eventually call /readyz && call "/key/$1" -X PUT --data '{"value":"kept"}'; }
has() { eventually call /readyz && prints kept call "/key/$1"; }
uploaded() { prints '"state":"ok"' call /cluster/status && prints '"pendingMs":0[,}]' call /cluster/status; }
never_restarted() { prints '^0$' systemctl show --value --property NRestarts quorate; }

add_data_disk() {
  mkfs.ext4 -qF /dev/vdb
  echo "/dev/vdb $1 ext4" >> /etc/fstab
  mount --mkdir "$1"
}

install_unit() {
  manual 'systemd' 2
  printf 'QUORATE_BOOTSTRAP_EXPECT=1\nQUORATE_JOIN=node1:2379\n' >> /etc/quorate/quorate.env
  manual 'systemd' 3
}

install_backup() {
  manual 'With systemd' 1 backup
  manual 'With systemd' 3 backup
}

mount_share() {
  mkdir -p /srv/backup
  echo '/srv/backup localhost(rw,no_root_squash,no_subtree_check)' > /etc/exports
  systemctl start nfs-server
  mount --mkdir -t nfs -o vers=3,nolock,hard,timeo=20 127.0.0.1:/srv/backup $share
}

## A new machine gets the package, certificates and a data disk
unpack_quorate
quorate certificates node1 node2 node3
add_data_disk /var/lib/quorate

## The unit does not start without users
manual 'systemd' 2
systemctl start quorate
eventually prints QUORATE_TRUSTED_NETWORK journalctl --unit quorate --output cat
systemctl stop quorate
systemctl reset-failed quorate || true
[ ! -e /var/lib/quorate/member ]
rm /etc/quorate/{quorate,live}.env /etc/sysusers.d/quorate.conf /etc/systemd/system/quorate.service

## The unit starts with TLS, users and an audit log
install_unit
grep -o 'QUORATE_AUDIT_LOG=/[a-z/.]*' /host/users.md >> /etc/quorate/quorate.env
manual 'systemd' 4
put first
manual 'systemd' 5
prints '^quorate$' stat --format %U /var/lib/quorate/member
fails curl -fsS --cacert certificates/ca.crt https://node1:2379/key/first
eventually grep '"user":"root".*"first"' /var/log/quorate/audit.jsonl

## A reload changes a setting
echo QUORATE_QUOTA=123456789 >> /etc/quorate/live.env
systemctl reload quorate
eventually prints '"quotaBytes":123456789' call /cluster/status
never_restarted

## The member backs up to a share, and the rehearsal passes
quorate snapshot save --overwrite backup.db
openssl rand -hex 32 > keys
mount_share
install_backup
manual 'With systemd' 4 backup
put second
call /cluster/status | sed -E 's/.*"revision":([0-9]+),"compact.*/\1/' > revision
eventually uploaded
manual 'With systemd' 5 backup

## The member starts and writes while the share hangs
systemctl stop quorate
iptables -A INPUT -p tcp --dport 2049 -j DROP
timeout 20 systemctl start quorate
put hanging
fails uploaded
iptables -F INPUT
eventually uploaded
never_restarted

## The member starts and writes while the share reports errors
systemctl stop quorate
exportfs -ua
eventually fails touch $share
timeout 20 systemctl start quorate
put stale
eventually prints '"state":"failing"' call /cluster/status
never_restarted

## The machine shuts down
systemctl stop quorate
umount --lazy $share
rmdir $share
echo 'powering off'
systemctl poweroff

## The member returns at boot without its share, and uploads once the share is mounted
has stale
put last
eventually prints '"state":"failing"' call /cluster/status
mount_share
eventually uploaded
never_restarted
tar -cf /host/rescued.tar certificates keys revision backup.db -C /srv backup

## A new machine restores a backup file to its data disk
unpack_quorate
tar -xf /host/rescued.tar
add_data_disk /var/lib/quorate
install_unit
manual 'With systemd' 1 restoring
manual 'systemd' 4
has first
prints '^/dev/vdb$' findmnt --noheadings --output SOURCE --target /var/lib/quorate/member
never_restarted

## An empty member restores the continuous backup
manual 'Before any restore' 1 restoring systemd
manual 'Before any restore' 2 restoring systemd
mount --bind --mkdir backup $share
install_backup
manual 'With systemd' 2 restoring
manual 'systemd' 4
has hanging
has last
eventually uploaded

## Root restores an earlier moment
manual 'Before any restore' 1 restoring systemd
manual 'Before any restore' 2 restoring systemd
REVISION=$(< revision)
export REVISION
manual 'With systemd' 3 restoring
manual 'systemd' 4
has second
fails has last
eventually uploaded

## quorate-etcd notifies systemd when it serves
systemctl stop quorate
systemd-run --unit quorate-etcd -p Type=notify -p NotifyAccess=all -p User=quorate quorate-etcd --data-dir /var/lib/quorate/etcd
prints OK etcdctl put a b
