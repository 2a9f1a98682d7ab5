/**
 * One member as a real process, controlled only through its command line, signals, HTTP interface and data directory.
 */

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { rmSync } from 'node:fs';
import { createInterface } from 'node:readline';
import type { Readable } from 'node:stream';
import type { MemberStatus } from '@quorate/member';
import { waitUntil } from '../common/waiting.js';
import { type HttpCall, type HttpResult, httpCall } from './http-call.js';

export interface ProcessMemberOptions {
  readonly name: string;
  /** host:port of the HTTP interface. */
  readonly address: string;
  /** host:port for other members. */
  readonly peerAddress: string;
  readonly dataDirectory: string;
  /** Program and arguments. */
  readonly command: readonly string[];
  readonly workingFolder: string;
  /** Environment variables. */
  readonly env?: Readonly<Record<string, string>>;
  /** Whether the process gets the IPC channel that ask() needs. */
  readonly hasIpc?: boolean;
}

export interface ProcessExit {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
}

/** Number of log lines that are kept. */
const LOG_LINES_MAX = 2000;
const STATUS_TIMEOUT_MS = 5000;

/** Child processes to kill and directories to remove when this process exits. */
const running = new Set<ChildProcess>();
const temporaryFolders = new Set<string>();
let hasExitHandlers = false;

export class ProcessMember {
  readonly name: string;
  readonly address: string;
  readonly peerAddress: string;
  readonly dataDirectory: string;
  readonly #options: ProcessMemberOptions;
  #process: ChildProcess | undefined;
  #exited: Promise<ProcessExit> = Promise.resolve({ code: null, signal: null });
  #isPaused = false;
  #lines: string[] = [];
  /** Number of lines dropped from the start of #lines. */
  #linesDropped = 0;
  /** The value of logPosition when the process was last started. */
  #startPosition = 0;

  constructor(options: ProcessMemberOptions) {
    this.name = options.name;
    this.address = options.address;
    this.peerAddress = options.peerAddress;
    this.dataDirectory = options.dataDirectory;
    this.#options = options;
  }

  get pid(): number | undefined {
    return this.#process?.pid;
  }

  /** True if the process exists, even if paused. */
  get isRunning(): boolean {
    return this.#process !== undefined;
  }

  /** True if the process exists and is not paused. It may still be starting. */
  get isUp(): boolean {
    return this.#process !== undefined && !this.#isPaused;
  }

  /** Resolves when the last started process has ended. */
  get exited(): Promise<ProcessExit> {
    return this.#exited;
  }

  /** Starts the process without waiting until it is ready. `more` are further arguments, for this start only. */
  start(...more: readonly string[]): void {
    if (this.#process !== undefined) throw new Error(`${this.name} is running already`);
    installExitHandlers();

    const [program = '', ...words] = this.#options.command;
    const child = spawn(program, [...words, ...more], {
      cwd: this.#options.workingFolder,
      env: { ...cleanEnvironment(), ...this.#options.env },
      stdio: ['ignore', 'pipe', 'pipe', ...(this.#options.hasIpc === true ? (['ipc'] as const) : [])],
    });
    this.#process = child;
    this.#isPaused = false;
    running.add(child);

    this.#startPosition = this.logPosition;
    this.#appendLog(`--- started, process ${child.pid ?? '?'}`);
    for (const stream of [child.stdout, child.stderr] as Readable[]) {
      createInterface({ input: stream }).on('line', (line) => this.#appendLog(line));
    }

    this.#exited = new Promise((resolve) => {
      const end = (exit: ProcessExit, how: string): void => {
        running.delete(child);
        if (this.#process === child) this.#process = undefined;
        this.#appendLog(`--- ended: ${how}`);
        resolve(exit);
      };
      child.once('error', (error) => end({ code: null, signal: null }, String(error)));
      // Wait for 'close' rather than 'exit', because only 'close' comes after the process's last line of output.
      child.once('close', (code, signal) => end({ code, signal }, signal ?? `exit code ${code}`));
    });
  }

  /** Sends a signal and resolves when the process has ended, or at once if there is none. */
  async kill(signal: NodeJS.Signals = 'SIGKILL'): Promise<ProcessExit> {
    if (this.#process === undefined) return this.#exited;
    this.#appendLog(`--- sending ${signal}`);
    this.#process.kill(signal);
    if (this.#isPaused && signal !== 'SIGKILL') this.resume();
    return this.#exited;
  }

  /** Stops the process with SIGSTOP, as on a machine that hangs. */
  pause(): void {
    if (this.#process === undefined) throw new Error(`${this.name} is not running`);
    this.#appendLog('--- sending SIGSTOP');
    this.#process.kill('SIGSTOP');
    this.#isPaused = true;
  }

  resume(): void {
    if (this.#process === undefined) throw new Error(`${this.name} is not running`);
    this.#appendLog('--- sending SIGCONT');
    this.#process.kill('SIGCONT');
    this.#isPaused = false;
  }

  /** Removes the data directory. */
  wipe(): void {
    if (this.#process !== undefined) throw new Error(`${this.name} is running: its directory cannot be wiped`);
    rmSync(this.dataDirectory, { recursive: true, force: true });
  }

  call(call: Omit<HttpCall, 'address'>): Promise<HttpResult> {
    return httpCall({ ...call, address: this.address });
  }

  /** Sends a message to a module that the process has preloaded, and resolves with its response. */
  async ask(message: string): Promise<unknown> {
    if (this.#process === undefined) throw new Error(`${this.name} is not running`);
    const response = once(this.#process, 'message');
    this.#process.send(message);
    return (await response)[0];
  }

  /** Status of this member; undefined if it does not respond. */
  async status(): Promise<MemberStatus | undefined> {
    if (!this.isUp) return undefined;
    const result = await this.call({ method: 'GET', path: '/cluster/status', timeoutMs: STATUS_TIMEOUT_MS });
    return result.kind === 'answer' && result.status === 200 ? (JSON.parse(result.body) as MemberStatus) : undefined;
  }

  /** Resolves when the member serves linearizable reads. Rejects at once if the process ends. */
  async waitReady(timeoutMs?: number): Promise<void> {
    const isReady = await waitUntil(
      async () => {
        if (!this.isRunning) return 'ended';
        // Query only the linearizable_read check. The full /readyz fails on a learner, although a learner can serve
        // linearizable reads.
        const result = await this.call({
          method: 'GET',
          path: '/readyz/linearizable_read',
          timeoutMs: STATUS_TIMEOUT_MS,
        });
        return result.kind === 'answer' && result.status === 200 && 'ready';
      },
      `${this.name} is ready`,
      { ...(timeoutMs === undefined ? {} : { timeoutMs }), evidence: () => this.logText(40) },
    );

    if (isReady === 'ended') throw new Error(`${this.name} ended before it was ready\n${this.logText(40)}`);
  }

  /** Resolves when the process has ended by itself. */
  async waitExit(timeoutMs?: number): Promise<ProcessExit> {
    await waitUntil(() => !this.isRunning, `the process of ${this.name} ends`, {
      ...(timeoutMs === undefined ? {} : { timeoutMs }),
      evidence: () => this.logText(40),
    });
    return this.#exited;
  }

  /** Number of log lines so far. Pass it to logLines() or waitLog() to skip earlier lines. */
  get logPosition(): number {
    return this.#linesDropped + this.#lines.length;
  }

  /** Returns the buffered log lines starting at `sincePosition`. */
  logLines(sincePosition = 0): readonly string[] {
    return this.#lines.slice(Math.max(0, sincePosition - this.#linesDropped));
  }

  /**
   * Resolves with the first matching log line from `sincePosition` on. By default, searches the output since the last
   * start.
   */
  waitLog(pattern: RegExp, sincePosition: number = this.#startPosition): Promise<string> {
    return waitUntil(
      () => this.logLines(sincePosition).find((line) => pattern.test(line)),
      `${this.name} logs ${String(pattern)}`,
      { evidence: () => this.logText(40) },
    );
  }

  /** Returns the last log lines, each prefixed with the member's name. */
  logText(lines: number): string {
    return this.#lines
      .slice(-lines)
      .map((line) => `${this.name} | ${line}`)
      .join('\n');
  }

  #appendLog(line: string): void {
    this.#lines.push(line);
    if (this.#lines.length <= LOG_LINES_MAX) return;
    this.#linesDropped += 1;
    this.#lines.shift();
  }
}

/**
 * Returns this process's environment without the variables that would configure a member or connect it to the test
 * runner.
 */
function cleanEnvironment(): NodeJS.ProcessEnv {
  return Object.fromEntries(
    Object.entries(process.env).filter(
      ([name]) => !/^(SERVER_|SERVICE_|ROUTER_|QUORATE_|ETCD_|NODE_TEST_|NODE_CHANNEL)/.test(name),
    ),
  );
}

function cleanUp(): void {
  for (const child of running) child.kill('SIGKILL');
  for (const folder of temporaryFolders) removeTemporaryFolder(folder);
}

/** Removes the directory when this process ends. */
export function removeFolderOnExit(folder: string): void {
  installExitHandlers();
  temporaryFolders.add(folder);
}

export function removeTemporaryFolder(folder: string): void {
  temporaryFolders.delete(folder);
  // Retry the removal, because a process that was just killed may still be writing a file.
  rmSync(folder, { recursive: true, force: true, maxRetries: 5, retryDelay: 20 });
}

/** Installs handlers that kill the members when this process exits. The handlers cannot run on SIGKILL. */
function installExitHandlers(): void {
  if (hasExitHandlers) return;
  hasExitHandlers = true;
  process.once('exit', cleanUp);
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
    process.once(signal, () => {
      cleanUp();
      // Re-raise the signal. The handler is gone now, so the default action terminates this process.
      process.kill(process.pid, signal);
    });
  }
}
