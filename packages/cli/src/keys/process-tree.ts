/**
 * Finds and terminates the processes of a command that runs under a lock.
 *
 * Putting the command in its own process group would be simpler, but Node.js can create a group only by starting a new
 * session. That would detach the command from its terminal, and break password prompts, Ctrl-C and Ctrl-Z. Instead,
 * this module finds the command's descendants by their parent process ids. It recognizes orphaned descendants by an
 * environment variable that they inherited.
 */
import { type ChildProcess, spawnSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { operatingSystem } from '@quorate/io/node';
import { windowsProgram } from './start-command.js';

/** Time between SIGTERM and SIGKILL. */
const GRACE_MS = 5_000;
const POLL_MS = 25;

interface ListedProcess {
  readonly pid: number;
  readonly parent: number;
  /** Process start time, used to detect reuse of a process id. */
  readonly started: number;
  readonly hasVariable: (name: string) => boolean;
}

export interface CommandProcesses {
  /** Ends the command and its descendants. Resolves with false if only the command itself could be ended. */
  end(): Promise<boolean>;
  /** Kills the command and its descendants without a grace period. */
  kill(): void;
}

/**
 * `marker` names an environment variable that is set only for `child`. The child's descendants can be recognized by
 * inheriting it.
 */
export function processesOf(child: ChildProcess, marker: string): CommandProcesses {
  if (operatingSystem().hasSignals) return new SignalledProcesses(child, marker);
  return { end: () => Promise.resolve(killTree(child)), kill: () => void killTree(child) };
}

/** Ends a process tree on Windows, and returns whether that succeeded. */
function killTree(child: ChildProcess): boolean {
  // The id of a process that has ended may already belong to another one.
  if (child.exitCode !== null || child.signalCode !== null) return false;
  const { status } = spawnSync(windowsProgram('taskkill'), ['/pid', String(child.pid), '/t', '/f'], {
    stdio: 'ignore',
  });
  if (status !== 0) child.kill();
  return status === 0;
}

class SignalledProcesses implements CommandProcesses {
  readonly #child: ChildProcess;
  readonly #marker: string;
  /** Start times of the processes found so far, by process id. */
  readonly #startTimes = new Map<number, number>();
  /** Whether the last scan could list the system's processes. */
  #couldListProcesses = false;

  constructor(child: ChildProcess, marker: string) {
    this.#child = child;
    this.#marker = marker;
  }

  /**
   * Sends SIGTERM to the processes, and SIGKILL to any that outlast the grace period. Resolves when no process is left.
   */
  async end(): Promise<boolean> {
    const found = this.#findPids();
    // Send SIGTERM only once. A process may react by starting cleanup commands, and a second SIGTERM would interrupt
    // those.
    sendSignal(found, 'SIGTERM');

    const killAtMs = performance.now() + GRACE_MS;
    // Wait until two consecutive scans find no process. A single scan can miss a process that is in the middle of fork
    // or exec.
    for (let emptyScans = found.length === 0 ? 1 : 0; emptyScans < 2; ) {
      await sleep(POLL_MS);
      const left = this.#findPids();
      if (performance.now() >= killAtMs) sendSignal(left, 'SIGKILL');
      emptyScans = left.length === 0 ? emptyScans + 1 : 0;
    }
    return this.#couldListProcesses;
  }

  kill(): void {
    sendSignal(this.#findPids(), 'SIGKILL');
  }

  /**
   * Returns the process ids of the command and its descendants. The command comes first, so that it is signalled before
   * its children. Otherwise a shell script could see its child die and go on to its next step.
   */
  #findPids(): readonly number[] {
    const { psEnvironmentOption } = operatingSystem();
    const all = psEnvironmentOption === undefined ? listFromProc() : listFromPs(psEnvironmentOption);
    const self = all.find(({ pid }) => pid === process.pid);
    this.#couldListProcesses = self !== undefined;

    const candidates = all
      .filter(({ started }) => self && started >= self.started)
      .toSorted((one, other) => one.started - other.started || one.pid - other.pid);

    const { pid: root, exitCode, signalCode } = this.#child;
    const found = new Set(root !== undefined && exitCode === null && signalCode === null ? [root] : []);
    for (let before = -1; before !== found.size; ) {
      before = found.size;
      for (const { pid, parent, started, hasVariable } of candidates) {
        if (!found.has(parent) && this.#startTimes.get(pid) !== started && !hasVariable(this.#marker)) continue;
        found.add(pid);
        this.#startTimes.set(pid, started);
      }
    }
    return [...found];
  }
}

function sendSignal(pids: readonly number[], signal: NodeJS.Signals): void {
  for (const pid of pids) {
    try {
      process.kill(pid, signal);
    } catch {
      // The process has already exited, or belongs to another user and cannot be signalled.
    }
  }
}

/** Lists the processes on Linux, except zombies. Reads /proc, because container images often have no `ps`. */
function listFromProc(): readonly ListedProcess[] {
  const names = tryOrUndefined(() => readdirSync('/proc')) ?? [];
  return names.flatMap((name) => {
    const read = (file: string): string => tryOrUndefined(() => readFileSync(`/proc/${name}/${file}`, 'latin1')) ?? '';
    const stat = /^\d+$/.test(name) ? read('stat') : '';

    // Skip past the program's name in /proc/PID/stat. The name is in parentheses and may contain any character, so
    // search for the last `)`.
    const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
    if (stat === '' || fields[0] === 'Z') return [];
    return {
      pid: Number(name),
      parent: Number(fields[1]),
      started: Number(fields[19]),
      hasVariable: (variable: string) => read('environ').includes(`${variable}=`),
    };
  });
}

/** Lists the processes on macOS and BSD, except zombies. */
function listFromPs(environmentOption: string): readonly ListedProcess[] {
  const columns = ['pid', 'ppid', 'stat', 'lstart', 'command'].flatMap((name) => ['-o', `${name}=`]);
  const options = { encoding: 'latin1', env: { LC_ALL: 'C', TZ: 'UTC' }, maxBuffer: Infinity } as const;
  const { stdout } = spawnSync('/bin/ps', ['-Aww', environmentOption, ...columns], options);
  const rows = (stdout ?? '').matchAll(/^ *(\d+) +(\d+) +[^Z\s]\S* +(.{24}).*$/gm);
  return Array.from(rows, ([row, pid, parent, started]) => ({
    pid: Number(pid),
    parent: Number(parent),
    started: Date.parse(`${started} UTC`),
    hasVariable: (variable: string) => row.includes(`${variable}=`),
  }));
}

function tryOrUndefined<Result>(read: () => Result): Result | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}
