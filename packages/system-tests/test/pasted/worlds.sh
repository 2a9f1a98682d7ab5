# shellcheck shell=bash disable=SC2317,SC2329
# The situations in which a reader pastes a block. Each block must succeed in one, and may lose nothing in any.
# No paste may lose a line that begins with "# data".
data() {
  local file
  for file; do mkdir -p "$(dirname "$file")" && echo "# data $file $NOW" >> "$file"; done
}

copy_deploy() { mkdir -p "$1" && cp -R "$DEPLOY"/{systemd,compose,restore.yaml} "$1"; }

add_members() {
  for n in 1 2 3; do [ -d node$n ] || data node$n/wal/marker; done
  [ -d "$ROOT/var/lib/quorate/member" ] || data "$ROOT/var/lib/quorate/member/wal/marker"
  for n in 0 1 2; do [ -e "$ROOT/kubernetes/pvc/data-quorate-$n" ] || echo "volume $n $NOW" > "$ROOT/kubernetes/pvc/data-quorate-$n"; done
}

# A real data directory has megabytes, so only a block that reads one gets it.
make_members_real() {
  for directory in node{1,2,3} "$ROOT/var/lib/quorate/member"; do [ ! -d "$directory" ] || cp -R "$MEMBER/." "$directory"; done
}

start_members() {
  for n in 1 2 3; do
    grep -qsx node$n "$STATE"/running/* && continue
    # No process has so high an id.
    echo "$NOW$n" > node$n.pid
    echo node$n > "$STATE/running/$NOW$n"
  done
  echo "$DATA" > "$STATE/running/etcd"
  echo "$ROOT/var/lib/quorate/member" > "$STATE/running/quorate"
}

# Between two pastes, the reader finishes the procedure: all members run again, with new data, and one has been repaired since.
time_passes() {
  add_members
  start_members
  data {node1,"$ROOT/var/lib/quorate/member"}/former-data/1.log
  rm -f "$STATE"/{no-quorum,no-pods}
}

new() {
  mkdir -p "$STATE"/{running,labels} "$ROOT"/{var/lib/etcd-move,kubernetes/{pod,pvc},etc/systemd/system,etc/kubernetes/manifests,mnt/quorate-backup}
  copy_deploy node_modules/quorate/deploy
  copy_deploy "$ROOT/usr/local/lib/node_modules/quorate/deploy"
  data data/wal/1.log alerts.yaml keys credentials password "$DATA/wal/1.log" "$ROOT/var/lib/etcd/wal/1.log"
  data "$ROOT"/etc/kubernetes/manifests/{etcd,kube-apiserver}.yaml
  echo 'present values' > "$ROOT/kubernetes/values"
  echo 'earlier values' > "$STATE/values"
  echo pvc/data-quorate-1 > "$STATE/labels/discard"
}

lost() {
  new
  rm -r data
  copy_deploy deploy
  cp -R "$CERTIFICATES" certificates
  for name in backup move night etcd-snapshot; do cp "$BACKUP" $name.db; done
  mkdir "$ROOT/mnt/backups" && cp -R "$BUCKET" "$ROOT/mnt/backups/app"
  data "$ROOT/var/lib/refused/member/wal/1.log"
  for n in 1 2 3; do printf '%s\n' QUORATE_NAME=node$n QUORATE_DATA_DIR=node$n QUORATE_PEER_LISTEN=localhost:2100$n QUORATE_JOIN=localhost:8888 > node$n.env; done
  data node{1,2,3}.env deploy/systemd/live.env
}

stopped() {
  lost
  add_members
  for n in 1 2 3; do echo "1$NOW$n" > node$n.pid; done
  data data/wal/1.log
  mkdir {node1,"$ROOT/var/lib/quorate/member"}/former-data
  data "$ROOT"/etc/quorate/{quorate,live}.env "$ROOT/etc/systemd/system/quorate.service.d/backup.conf" backup.key
  echo QUORATE_RESTORE=if-empty > "$ROOT/etc/quorate/backup.env"
  data "$ROOT/etc/quorate/backup.env" "$DATA.new-$LAST/wal/1.log" "$ROOT/var/lib/etcd.new-$LAST/wal/1.log"
}

running() { stopped && start_members; }

# Only node3, or one pod, has its data, and it knows no leader.
survivor() {
  running
  cp node3.env node4.env
  touch "$STATE/no-quorum"
}

# The alarm CORRUPT is on, and a majority agrees again.
differing() {
  running
  touch "$STATE/differs"
}

# The reader has kept the files of one repair, and the member has been repaired again.
repaired_twice() {
  running
  data {node1.former-data,"$ROOT/var/lib/quorate/former-data"}/1.log
}

# A procedure is half done: the move from etcd before the exchange of the directories, and the restore or the force in Kubernetes.
moving() {
  stopped
  mv "$ROOT"/etc/kubernetes/manifests/*.yaml .
  mv node1/former-data node1.former-data
  mv "$ROOT"/var/lib/quorate/{member/,}former-data
  touch "$STATE/no-pods" "$ROOT/kubernetes/pod/quorate-restore"
  printf '%s\n' pvc/data-quorate-{0,1,2} pod/quorate-restore > "$STATE/labels/replace"
  echo "pvc/data-$SURVIVOR" > "$STATE/labels/survivor"
}

moved() {
  moving
  # The data directory of the systemd unit is out of the way of a restore.
  rm -r "$ROOT/var/lib/quorate/member"
  for directory in "$DATA" "$ROOT/var/lib/etcd"; do mv "$directory" "$directory.before-quorate" && mv "$directory.new-$LAST" "$directory"; done
}

# The way back to etcd, before systemd starts it.
moved_back() {
  moved
  data "$ROOT/etc/systemd/system/etcd.service.d/quorate.conf"
}
