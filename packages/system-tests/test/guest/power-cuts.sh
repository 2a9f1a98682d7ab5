# shellcheck shell=bash
# Power cuts under two embedded members, one on ext4 and one on XFS. Each step but the last ends with a cut.
write_until() {
  mount --mkdir /dev/vdb /mnt/ext4
  mount --mkdir /dev/vdc /mnt/xfs
  node /usr/local/lib/power-cuts.mjs "$1"
}

## A new machine loses power during its first writes
unpack_quorate
cp /host/power-cuts.mjs /usr/local/lib/
mkfs.ext4 -q /dev/vdb
mkfs.xfs -q /dev/vdc
sync
write_until first-writes

## The writes have survived, and the power fails while a snapshot is written on ext4
write_until 'ext4/.*tmp$'

## The writes have survived, and the power fails while a snapshot is written on XFS
write_until 'xfs/.*tmp$'

## The writes have survived, and the power fails as a snapshot replaces another
write_until 'snap$'

## The writes have survived
write_until checked
