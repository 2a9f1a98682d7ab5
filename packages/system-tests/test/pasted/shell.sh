# shellcheck shell=bash disable=SC2317,SC2329
# The reader's shell. Its PATH is empty, and every program is a function that records its call, and fails if it is $FAILING.
# $ROOT is the machine's file system. $STATE has the records, and a file in running/ with the data directory of each member that runs.
#
# etcdctl and quorate are real, and work on files or at the test's cluster. These are stand-ins:
# - `quorate serve`, `quorate member remove`, and kill, wait and sleep for their members, because three real members for each of
#   hundreds of pastes are too slow. ExampleCluster.paste() pastes such blocks twice at real members, for
#   operators-year.slow.test.ts and member-differs.slow.test.ts.
# - `quorate status` while $STATE has the file no-quorum, because the test's cluster keeps its leader. Those tests cover it too.
# - `quorate check` and `quorate disarm` while $STATE has the file differs, because the test's members are equal.
# - helm and kubectl, because so is a new release for each paste. Namespace.follow() pastes twice with the real ones, for
#   chart-kubernetes.slow.test.ts.
# - systemctl, docker, crictl, npm, quorate-etcd as a service, and the programs for users, groups and mounts, because they would change
#   the machine that runs the test. No test pastes twice with the real ones.
# - date and hostname, so that each run is the same. mv and install are real behind a wrapper.
REAL='awk cat cd chmod cmp cp cut diff etcdctl grep gzip head ln ls mkdir openssl rm rmdir sed sort tail tar tee touch truncate wc'
STAND_INS='chgrp chown crictl date docker groupadd helm hostname install journalctl kill kubectl mountpoint mv npm quorate quorate-etcd sleep systemctl systemd-sysusers wait'
HARMFUL='^(mv|rm|cp|ln|install|tee|truncate|sed -i|systemctl (stop|restart)|helm (upgrade|rollback|uninstall)|kubectl .*delete'
HARMFUL+='|docker .*(rm|down|prune|up)|quorate (del|import|compact|undo|[a-z]+ (remove|prune|delete))) '

real() { PATH=$REAL_PATH command "$@"; }
fault() { echo "$*" >> "$STATE/faults"; }
command_not_found_handle() { fault "shell.sh does not know the program $1"; return 127; }

attempt() {
  local word
  echo "$*" >> "$STATE/calls"
  if [[ $* = "$FAILING" ]]; then : > "$STATE/failed"; return 1; fi
  # The file with --force-new-cluster must go after a failure too.
  if [[ -e $STATE/failed && $* =~ $HARMFUL && $* != rm*/force.conf ]]; then fault "it goes on with: $*"; fi
  # Patterns, keys and paths in containers also begin with a slash.
  if [[ ! $* =~ ^(awk|sed|grep|etcdctl|kubectl|docker|quorate\ undo)\  ]]; then
    for word; do
      word=${word#file://}
      if [[ $word = /* && $word != /dev/fd/* && $word != "$ROOT"/* || $word = *../* ]]; then fault "$word is outside the sandbox"; return 1; fi
    done
  fi
  if declare -F "fake_$1" > /dev/null; then "fake_$1" "${@:2}"; elif [[ " $REAL " = *" $1 "* ]]; then real "$@"; fi &&
    echo "$*" >> "$STATE/succeeded" && return
  echo "$1" >> "$STATE/errors"
  return 1
}
for program in $REAL $STAND_INS; do eval "$program() { attempt $program \"\$@\"; }"; done

# option NAME WORD...: prints the word after NAME.
option() {
  local name=$1
  while shift; do if [[ $1 = "$name" ]]; then echo "$2"; return; fi; done
  return 1
}

is_in_use() {
  [[ $1 = "$ROOT/var/lib/etcd" && -e $ROOT/etc/kubernetes/manifests/etcd.yaml ]] || real grep -qsxF "$1" "$STATE"/running/*
}

fake_date() { echo "$NOW"; }
fake_hostname() { echo node3; }
fake_crictl() { if [[ $1 = ps && -e $ROOT/etc/kubernetes/manifests/${4//[$^]/}.yaml ]]; then echo 1f2e; fi; }
fake_docker() { echo "output $RANDOM$RANDOM"; }

# Only root may give a file to another user or group.
fake_install() {
  local words=()
  while (($#)); do if [[ $1 = -[go] ]]; then shift; else words+=("$1"); fi; shift; done
  real install "${words[@]}"
}

fake_mv() {
  local source=${*: -2:1} target=${*: -1}
  if [[ -d $source && -d $target && $1 != -T* ]]; then fault "it moves $source into the directory $target"; fi
  real mv "$@" || return
  if is_in_use "$source"; then fault "it moves $source while its member runs"; fi
}

fake_systemctl() {
  case $* in
    'stop etcd' | 'stop quorate') real rm -f "$STATE/running/$2" ;;
    'start quorate' | 'restart quorate') echo "$ROOT/var/lib/quorate/member" >| "$STATE/running/quorate" ;;
    'is-active quorate') if [[ -e $STATE/running/quorate ]]; then echo active; else echo inactive; fi ;;
  esac
}

# A member takes a while to exit. The reader has opened a new shell, in which `wait` does not know the members.
fake_kill() {
  local pid status=1
  for pid; do
    [[ -e $STATE/running/$pid ]] || continue
    status=0
    if [[ $1 != -0 && $1 != -HUP ]]; then echo "$STATE/running/$pid" >> "$STATE/stopping"; fi
  done
  return $status
}

fake_sleep() {
  if ((++sleeps > 50)); then fault 'it waits without a limit'; exit 1; fi
  if [[ -e $STATE/stopping ]]; then real xargs rm -f < "$STATE/stopping" && real rm "$STATE/stopping"; fi
}

fake_quorate() {
  local directory
  directory=$(option --data-dir "$@" || option --env-file "$@")
  directory=${directory%.env}
  if [[ -e $STATE/differs && $1 = check ]]; then echo "node1 has data that differs from the majority's" >&2; return 1; fi
  if [[ -e $STATE/differs && $1 = disarm ]]; then real rm "$STATE/differs"; return; fi
  case "$1 $2" in
    serve*) is_in_use "$directory" || echo "$directory" > "$STATE/running/$BASHPID" ;;
    'member remove') ;;
    status*) if [[ -e $STATE/no-quorum ]]; then echo 'keep node3: it has the newest log'; else eval "real $QUORATE \"\$@\""; fi ;;
    *) eval "real $QUORATE \"\$@\"" ;;
  esac
}

# The release's values are a file of the machine, so a second paste that changes them loses a line.
fake_helm() {
  local values=$*
  if [[ $1 = rollback ]]; then values=$(< "$STATE/values"); fi
  real cp "$ROOT/kubernetes/values" "$STATE/values"
  echo "$values" > "$ROOT/kubernetes/values"
  case $* in
    *replicaCount=0*) : > "$STATE/no-pods" ;;
    *replicaCount=*) real rm -f "$STATE/no-pods" ;;
  esac
}

# An object is the file kubernetes/KIND/NAME. The file labels/LABEL in $STATE lists the objects that have that label.
fake_kubectl() {
  if [[ $1 = --namespace ]]; then shift 2; fi
  local word kind object objects=() label fields
  for word in "${@:2}"; do
    case $word in
      quorate/*) word=${word#*/} && label=$STATE/labels/${word%%[=-]*} ;;
      metadata.name*) fields=$word ;;
      -* | *=*) ;;
      */*) objects+=("$word") ;;
      pvc | pod | job) kind=$word ;;
      *) objects+=("$kind/$word") ;;
    esac
  done

  if [[ $* = *--selector\ quorate/* ]]; then
    objects=()
    if [[ -e $label ]]; then mapfile -t objects < "$label"; fi
  elif [[ $* = *pvc*--selector\ app.* ]]; then
    objects=(pvc/data-quorate-{0,1,2})
  fi
  case $fields in
    *!=*) mapfile -t objects < <(printf '%s\n' "${objects[@]}" | real grep -vx "pvc/${fields##*=}") ;;
    *=*) mapfile -t objects < <(printf '%s\n' "${objects[@]}" | real grep -x "pvc/${fields##*=}") ;;
  esac

  # kubectl may wait for the new pod of the same name, which the StatefulSet creates at once.
  if [[ $* = delete\ *pod* && $* != *--wait=false* && $* != *--timeout=* ]]; then fault 'it waits without a limit'; fi

  case "$*" in
    exec*'snapshot save'*' -') real cat "$BACKUP" ;;
    exec*' tar '*) real tar -c -C "$DATA" wal ;;
    'create -f -') real grep -q . && (set -C; echo "restored $NOW" > "$ROOT/kubernetes/pvc/data-quorate-0") ;;
    'create -f deploy/restore.yaml') : > "$ROOT/kubernetes/pod/quorate-restore" && echo pod/quorate-restore >> "$STATE/labels/replace" ;;
    create\ job*) real mkdir "$STATE/${*: -1}" ;;
    wait*quorate-restore) [[ -e $ROOT/kubernetes/pod/quorate-restore ]] ;;
    wait*.status.replicas*) [[ -e $STATE/no-pods ]] ;;
    wait*availableReplicas* | wait*Ready=false*) [[ -e $STATE/no-pods || -e $STATE/no-quorum ]] ;;
    get*--output\ name) printf '%s\n' "${objects[@]}" ;;
    label*quorate/*=true*) printf '%s\n' "${objects[@]}" >> "$label" ;;
    label*quorate/*-) : > "$label" ;;
    delete*) for object in "${objects[@]}"; do delete_object "$object"; done ;;
    *) echo "output $RANDOM$RANDOM" ;;
  esac
}

# A selector may match nothing, so each deletion gets a record of its own.
delete_object() {
  real rm -f "$ROOT/kubernetes/$1"
  real sed -i "\|^$1$|d" "$STATE"/labels/*
  echo "deleted $1" >> "$STATE/succeeded"
}
