# shellcheck shell=bash
set -E
trap 'echo "failed: $BASH_COMMAND" >&2; ((BASH_SUBSHELL)) || evidence' ERR

# A part replaces this function with one that prints its logs.
evidence() { :; }

# prints PATTERN COMMAND...: the command succeeds, and its output matches.
prints() {
  local output code=0
  output=$("${@:2}" 2>&1) || code=$?
  [[ $code = 0 && $output =~ $1 ]] && return
  echo "expected '$1' from '${*:2}', which exited with $code: $output"
  return 1
}

fails() { ! "$@"; }

# Repeats a command until it succeeds, for 40 seconds of the guest's time.
eventually() {
  local end=$((SECONDS + 40))
  while ((SECONDS < end)); do
    "$@" > /dev/null 2>&1 && return
    # An attempt costs the host more time than this pause.
    sleep 4
  done
  "$@"
}

unpack_quorate() {
  tar -xf /host/installed.tar -C /usr/local
  cp -r /host/deploy .
}
