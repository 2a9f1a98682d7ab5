# shellcheck shell=bash
# Defines the command `example`, which creates, starts and stops the members of the manual's example cluster
# (docs/operating/deploying.md#the-example-cluster). Load this file with `.`, so that the members are jobs of your shell.
#
#     example create NAME...               writes the settings of node1, node2 or node3, unless the member has some
#     example start NAME... [FLAG...]      starts each member that does not run yet, with the flags of `quorate serve`
#     example stop NAME...                 stops the members, and fails unless all have stopped within five minutes
#     example restart NAME... [FLAG...]    stops the members, and starts them again
#     example stopped NAME                 succeeds if `example` has started the member, and its process has ended
#
# A member has its settings in NAME.env, its log in NAME.log, and its process id in NAME.pid, all in the current directory.
example_runs() { [ -e "$1.pid" ] && kill -0 "$(cat "$1.pid")" 2> /dev/null; }

example() {
  local action=$1 name n second failed=0 names=()
  shift
  while [[ $# -gt 0 && $1 != -* ]]; do names+=("$1") && shift; done
  [[ ${#names[@]} -gt 0 ]] || action=help

  case $action in
    create)
      for name in "${names[@]}"; do
        [[ $name = node[123] ]] || { echo "the example cluster has no member $name" >&2 && return 2; }
        n=${name#node}
        [ -e "$name.env" ] || printf '%s\n' "QUORATE_NAME=$name" "QUORATE_DATA_DIR=$name" \
          "QUORATE_LISTEN=localhost:$((8887 + n))" "QUORATE_PEER_LISTEN=localhost:$((21000 + n))" \
          QUORATE_BOOTSTRAP_EXPECT=3 QUORATE_JOIN=localhost:8888,localhost:8889,localhost:8890 > "$name.env" || return
      done
      ;;
    start)
      command -v quorate > /dev/null || { echo 'quorate is not on the PATH' >&2 && return 2; }
      for name in "${names[@]}"; do
        [ -e "$name.env" ] || { echo "there is no $name.env in this directory" >&2 && return 2; }
        # A second start would fail, but only after it has replaced the id of the member that runs.
        example_runs "$name" || { quorate serve --env-file "$name.env" "$@" 2>> "$name.log" & echo $! > "$name.pid"; }
      done
      ;;
    stop)
      for name in "${names[@]}"; do if example_runs "$name"; then kill "$(cat "$name.pid")"; fi; done
      for name in "${names[@]}"; do
        # Somebody else may have started such a member, and the caller may move its directory next.
        [ -e "$name.pid" ] || { echo "there is no $name.pid, so $name may still run" >&2; failed=1; continue; }
        for second in {1..300}; do example_runs "$name" || continue 2; sleep 1; done
        echo "$name still runs after $second s" >&2
        failed=1
      done
      return $failed
      ;;
    restart) example stop "${names[@]}" && example start "${names[@]}" "$@" ;;
    stopped) [ -e "${names[*]}.pid" ] && ! example_runs "${names[*]}" ;;
    *) echo 'usage: example create|start|stop|restart|stopped NAME... [FLAG...]' >&2 && return 2 ;;
  esac
}
