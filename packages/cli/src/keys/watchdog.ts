/**
 * Kills the command of `quorate lock` if this process dies without running any handler, as after SIGKILL. The command
 * would otherwise run beside the lock's next holder.
 *
 * The watchdog is a shell, which takes far less memory than a second Node.js. It acts when the system closes its
 * standard input, a pipe from this process. Windows needs no watchdog for the command itself: a child that is
 * not detached ends with its parent there.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { operatingSystem } from '@quorate/io/node';

/** Shell functions that list the children of a process, and the processes that have the variable `$marker`. */
const LISTS_FROM_PROC = `
children() { grep -ls "^PPid:.$1$" /proc/[0-9]*/status | cut -d/ -f3; }
marked() { grep -las "$marker=" /proc/[0-9]*/environ | cut -d/ -f3; }`;
const LISTS_FROM_PS = `
children() { /bin/ps -A -o pid= -o ppid= | awk -v parent="$1" '$2 == parent { print $1 }'; }
marked() { /bin/ps -Aww "$option" -o pid= -o command= | awk "/$marker"'[=]/ { print $1 }'; }`;

/** Each process is stopped first, so that it can neither fork nor go on to its next step when its child dies. */
const SCRIPT = `
command= marker=$1 option=$2
end() { kill -STOP "$1" && for child in $(children "$1"); do end "$child"; done; kill -KILL "$1"; }
trap '' HUP INT TERM
while read -r line; do command=$line; done
for pid in $command; do end "$pid"; done
for pid in $(marked); do end "$pid"; done`;

export interface WatchedCommand {
  readonly child: ChildProcess;
  /** Ends the watchdog without touching the command. */
  readonly dismissWatchdog: () => void;
}

/**
 * Starts the watchdog, and only then the command, so that this process cannot die between the two. `marker` names the
 * environment variable that the command's processes inherit.
 */
export function startWatched(marker: string, start: () => ChildProcess): WatchedCommand {
  const { hasSignals, psEnvironmentOption: option } = operatingSystem();
  if (!hasSignals) return { child: start(), dismissWatchdog: () => undefined };

  const script = `${option === undefined ? LISTS_FROM_PROC : LISTS_FROM_PS}${SCRIPT}`;
  // The shell gets its own session, so that it survives a signal to this process's group.
  const shell = spawn('/bin/sh', ['-c', script, 'quorate-watchdog', marker, option ?? ''], {
    stdio: ['pipe', 'ignore', 'ignore'],
    detached: true,
  });
  // An image without a shell can still run commands. There, quorate is usually the first process, with which
  // all others end.
  shell.on('error', () => undefined).stdin.on('error', () => undefined);

  const dismissWatchdog = (): void => void shell.kill('SIGKILL');
  try {
    const child = start();
    shell.stdin.write(`${child.pid ?? ''}\n`);
    // The empty line makes the shell forget the command's id, which may soon belong to another process.
    child.once('exit', () => shell.stdin.write('\n'));
    return { child, dismissWatchdog };
  } catch (error) {
    dismissWatchdog();
    throw error;
  }
}
