#!/bin/bash
# Runs in the guest, as root. For each line on the second serial port, it runs /host/step.sh, and sends back the output and the exit code.
export HOME=/root PATH=/usr/local/bin:/usr/sbin:/usr/bin SYSTEMD_PAGER=
exec <> /dev/ttyS1 >&0 2>&0
stty raw -echo clocal
cd /root || exit
echo 'agent: exit 0'
while read -r; do
  bash -e -o pipefail /host/step.sh < /dev/null 2>&1 | cat
  printf '\nagent: exit %s\n' "${PIPESTATUS[0]}"
done
