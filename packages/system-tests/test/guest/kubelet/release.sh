# shellcheck shell=bash
# The functions of all parts. A part starts from three members and the writer, and leaves them so. The checks call the members from the
# host, because each start of Node.js in the guest takes many seconds.
members=(--selector app.kubernetes.io/component=member)

evidence() {
  kubectl get events --field-selector type=Warning | tail -n 8
  kubectl logs "${members[@]}" --prefix --tail 12 --ignore-errors | cut -c -400
  kubectl get pods --output wide
}

report() { echo "  $*" >&3; }

# The step's time limit ends this wait.
await() {
  echo "waiting for: $*"
  until "$@" &> /dev/null; do sleep 3; done
}

# Helm's own time limit is too short for an emulator. `chart` replaces the chart in a command of the manual.
helm() { command helm "${@/#deploy\/helm\/quorate/${chart:-deploy/helm/quorate}}" --timeout 1h; }

field() { kubectl get "$1" --output "jsonpath={$2}"; }
secret() { field "secret/$1" ".data.${2/./\\.}" | base64 --decode; }
probe() { curl -fsS "http://$(field "pod/$1" .status.podIP):2379$2"; }

# call PATH [OPTION...]: a request as root, through the Service.
call() {
  curl -sS --fail-with-body --cacert client-ca.crt --cert client-tls.crt --key client-tls.key --user "root:$(secret quorate-auth root-password)" \
    --resolve "quorate:2379:$(field service/quorate .spec.clusterIP)" "https://quorate:2379$1" "${@:2}"
}

# The ids of the containers of these pods, which change with every restart.
containers() { kubectl get pods "$@" --no-headers --output 'custom-columns=:.status.containerStatuses[0].containerID'; }

leader() {
  for pod in quorate-{0,1,2}; do
    if [[ $(probe "$pod" /metrics) = *'etcd_server_is_leader 1'* ]]; then echo "$pod"; fi
  done
}

has_pods() { [ "$(kubectl get pods "${members[@]}" --no-headers | awk '{ print $2, $3 }' | uniq -c | xargs)" = "$1 1/1 Running" ]; }

# Waits for this number of ready pods, and checks that the cluster has no further member.
settles_at() {
  await has_pods "$1"
  [ "$(probe quorate-0 /metrics | grep -c '^etcd_network_known_peers')" = $(($1 - 1)) ]
}

# Reports how long a member took to follow the leader, by the guest's clock.
report_start() {
  local start
  start=$(date --date "$(field "pod/$1" '.status.containerStatuses[0].state.running.startedAt')" +%s)
  logged() { date --date "$(kubectl logs --timestamps "$1" | grep -E "$2" | sed -n '1s/ .*//p')" +%s%3N; }
  local listens follows
  listens=$(logged "$1" '"listening"')
  follows=$(logged "$1" '"leader":"?0*[1-9a-f]')
  # Kubernetes rounds a container's start down to the second.
  report "$1 followed the leader $((follows - listens)) ms after it began to listen, and at most $((follows - start * 1000)) ms after its start"
}

count() { kubectl logs writer --tail 1; }
has_written() { [ "$(kubectl logs writer | wc -l)" -ge "$1" ] || [ "$(field pod/writer .status.phase)" = Failed ]; }

# The writer still writes, and its whole output is a sequence of numbers without a gap or a repetition.
writer_is_exact() {
  await has_written $(($(kubectl logs writer | wc -l) + 2))
  kubectl logs writer > counts
  seq "$(head -n 1 counts)" "$(tail -n 1 counts)" | diff - counts
  report "the writer has counted from $(head -n 1 counts) to $(tail -n 1 counts), without a failure, and holds its lock"
}

start_writer() {
  sed "s/:VERSION/:$VERSION/" kubelet/writer.yaml | kubectl create -f -
  await has_written 1
  writer_is_exact
}

install_release() {
  if ! kubectl get namespace quorate; then
    kubectl create namespace quorate
    kubectl label namespace quorate pod-security.kubernetes.io/enforce=restricted
    kubectl create configmap writer --from-file kubelet/writer.mjs
  fi
  manual 'Install' 2
  settles_at 3
  for file in ca.crt tls.crt tls.key; do secret quorate-client $file > client-$file; done
  await call /readyz
  call /v3/auth/user/add --data '{"name":"writer","password":"the password of the writer"}'
  call /v3/auth/user/grant --data '{"user":"writer","role":"root"}'
  start_writer
}

is_installed() { kubectl get statefulset quorate; }
