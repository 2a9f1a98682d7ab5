/**
 * The compared systems: Quorate and etcd, each with three processes on this machine. Both get the same etcd flags, keep the default
 * durability, and have their directories on the same file system.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, mkdtempSync, openSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { freePorts } from '@quorate/testkit';
import { tlsFlags } from './certificates.js';

export type SystemName = 'quorate' | 'etcd';
export const SYSTEMS: readonly SystemName[] = ['etcd', 'quorate'];

export const ROOT: string = path.join(path.dirname(fileURLToPath(import.meta.url)), '..', '..', '..');
const QUORATE_ETCD = path.join('packages', 'server', 'dist', 'programs', 'quorate-etcd.js');
/**
 * Path of Quorate's unbundled server program. Profiling uses this program, because a bundle would hide which package each function is from.
 */
const QUORATE_ETCD_MODULES = path.join('packages', 'cli', 'dist', 'src', 'etcd-bin.js');
/** The etcd program: the one that the variable ETCD names, or else the one that requireTools() builds. */
export const ETCD: string = process.env['ETCD'] || path.join(ROOT, '.tools', 'benchmarks', 'etcd');
const PRELOAD_FLAG = '--import';
const STATE_FLAG = '--initial-cluster-state=';
const MEMBERS = 3;
const STOP_TIMEOUT_MS = 10_000;
const LOG_LINES_SHOWN = 12;
/** Storage quota, large enough for 8 GB of keys and values (large-data.ts). */
const QUOTA_BYTES = 16 * 1024 ** 3;

/** CPU time and memory use of one process, read from /proc. */
export interface Usage {
  readonly cpuSeconds: number;
  readonly residentBytes: number;
}

/** Resident memory of a process, read from /proc. */
export function residentBytes(pid: number): number {
  const [, kibibytes = '0'] = /VmRSS:\s+(\d+) kB/.exec(readFileSync(`/proc/${pid}/status`, 'latin1')) ?? [];
  return Number(kibibytes) * 1024;
}

/** How clients reach the members of one system. */
interface Access {
  readonly scheme: 'http' | 'https';
  /** Auth token of the user who makes the calls. Empty if authentication is disabled. */
  token: string;
}

export class SystemMember {
  readonly name: string;
  readonly clientPort: number;
  readonly peerPort: number;
  readonly folder: string;
  readonly #command: readonly string[];
  readonly #access: Access;
  #process: ChildProcess | undefined;

  constructor(
    name: string,
    ports: readonly [number, number],
    folder: string,
    command: readonly string[],
    access: Access,
  ) {
    this.name = name;
    [this.clientPort, this.peerPort] = ports;
    this.folder = folder;
    this.#command = command;
    this.#access = access;
  }

  get #log(): string {
    return `${this.folder}.log`;
  }

  /** The member's client URL. The auth token, if any, is carried in the URL's username field. */
  get origin(): string {
    const { scheme, token } = this.#access;
    return `${scheme}://${token === '' ? '' : `${encodeURIComponent(token)}@`}127.0.0.1:${this.clientPort}`;
  }

  get peerUrl(): string {
    return `${this.#access.scheme}://127.0.0.1:${this.peerPort}`;
  }

  get isRunning(): boolean {
    return this.#process?.exitCode === null && this.#process.signalCode === null;
  }

  get pid(): number {
    const pid = this.#process?.pid;
    if (pid === undefined) throw new Error(`${this.name} does not run`);
    return pid;
  }

  /** Starts the member with `--initial-cluster-state` set to `state`. Pass `existing` for a member that joins a running cluster. */
  start(state: 'new' | 'existing' = 'new'): void {
    const [program = '', ...given] = this.#command;
    const args = given.map((arg) => (arg.startsWith(STATE_FLAG) ? `${STATE_FLAG}${state}` : arg));
    const log = openSync(this.#log, 'a');
    this.#process = spawn(program, args, {
      // Open an IPC channel if the member preloads a module. ask() uses the channel to send messages to that module.
      stdio: ['ignore', log, log, ...(args.includes(PRELOAD_FLAG) ? (['ipc'] as const) : [])],
      env: { ...process.env, ETCD_UNSUPPORTED_ARCH: os.arch() },
    });
    closeSync(log);
  }

  async stop(signal: NodeJS.Signals = 'SIGTERM'): Promise<void> {
    const child = this.#process;
    this.#process = undefined;
    if (child === undefined || child.exitCode !== null || child.signalCode !== null) return;
    const ended = new Promise<void>((resolve) => {
      child.once('exit', () => resolve());
    });
    child.kill(signal);
    const timer = setTimeout(() => child.kill('SIGKILL'), STOP_TIMEOUT_MS);
    await ended;
    clearTimeout(timer);
  }

  /** Sends a message to the preloaded module (see System.create()), and resolves with its response. */
  async ask(message: string): Promise<unknown> {
    const child = this.#process;
    if (child === undefined) throw new Error(`${this.name} does not run`);
    const answer = once(child, 'message');
    child.send(message);
    return (await answer)[0];
  }

  usage(): Usage {
    const { pid } = this;
    const threads = `/proc/${pid}/task`;
    const nanoseconds = readdirSync(threads).reduce(
      (sum, thread) => sum + Number(readFileSync(`${threads}/${thread}/schedstat`, 'latin1').split(' ')[0]),
      0,
    );
    return { cpuSeconds: nanoseconds / 1e9, residentBytes: residentBytes(pid) };
  }

  diskBytes(): number {
    return folderBytes(this.folder);
  }

  /** The last lines of the member's log. */
  logEnd(): string {
    return readFileSync(this.#log, 'utf8').split('\n').slice(-LOG_LINES_SHOWN).join('\n');
  }

  wipe(): void {
    rmSync(this.folder, { recursive: true, force: true });
  }
}

function folderBytes(folder: string): number {
  let bytes = 0;
  for (const entry of readdirSync(folder, { withFileTypes: true })) {
    const at = path.join(folder, entry.name);
    // Count allocated blocks. Quorate and etcd both extend files in advance, so a file's length may overstate its disk usage.
    bytes += entry.isDirectory() ? folderBytes(at) : statSync(at).blocks * 512;
  }
  return bytes;
}

export interface SystemOptions {
  /** Module to preload into Quorate's processes; see ask(). */
  readonly preload?: string | undefined;
  /** Whether clients and members connect over TLS. */
  readonly tls?: boolean;
  /** Directory of the built Quorate checkout to run. Default: this checkout. */
  readonly clone?: string | undefined;
  /** Number of members. Default: 3. */
  readonly size?: number;
  /** Further flags for every member, without the dashes. */
  readonly flags?: Readonly<Record<string, string>>;
}

// A signal would end this process without an `exit` event, which System needs to stop its members.
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => process.exit(1));

export class System {
  readonly name: SystemName;
  readonly members: readonly SystemMember[];
  readonly #folder: string;
  readonly #access: Access;

  private constructor(name: SystemName, members: readonly SystemMember[], folder: string, access: Access) {
    this.name = name;
    this.members = members;
    this.#folder = folder;
    this.#access = access;
    process.once('exit', this.#abandon);
  }

  /** Leaves no processes and no data behind if the program exits before destroy(). */
  readonly #abandon = (): void => {
    for (const member of this.members) if (member.isRunning) process.kill(member.pid, 'SIGKILL');
    rmSync(this.#folder, { recursive: true, force: true, maxRetries: 3 });
  };

  /** Prepares the members without starting them. */
  static async create(name: SystemName, options: SystemOptions = {}): Promise<System> {
    const { preload, tls = false, clone = ROOT, size = MEMBERS } = options;
    const folder = mkdtempSync(path.join(os.tmpdir(), `bench-${name}-`));
    const ports = await freePorts(2 * size);
    const access: Access = { scheme: tls ? 'https' : 'http', token: '' };
    const { scheme } = access;
    const security = tls ? tlsFlags(folder) : {};
    const peers = Array.from({ length: size }, (_, i) => `m${i + 1}=${scheme}://127.0.0.1:${ports[2 * i + 1]}`).join(
      ',',
    );
    const quorate =
      preload === undefined
        ? [path.join(clone, QUORATE_ETCD)]
        : [PRELOAD_FLAG, preload, path.join(clone, QUORATE_ETCD_MODULES)];
    const program = name === 'etcd' ? [ETCD] : [process.execPath, ...quorate];
    const members = Array.from({ length: size }, (_, i) => {
      const [client = 0, peer = 0] = ports.slice(2 * i);
      const data = path.join(folder, `m${i + 1}`);
      const clientUrl = `${scheme}://127.0.0.1:${client}`;
      const peerUrl = `${scheme}://127.0.0.1:${peer}`;
      const flags = {
        name: `m${i + 1}`,
        'data-dir': data,
        'listen-client-urls': clientUrl,
        'advertise-client-urls': clientUrl,
        'listen-peer-urls': peerUrl,
        'initial-advertise-peer-urls': peerUrl,
        'initial-cluster': peers,
        'initial-cluster-token': path.basename(folder),
        'initial-cluster-state': 'new',
        'quota-backend-bytes': String(QUOTA_BYTES),
        ...security,
        ...options.flags,
      };
      const command = [...program, ...Object.entries(flags).map(([flag, value]) => `--${flag}=${value}`)];
      return new SystemMember(`m${i + 1}`, [client, peer], data, command, access);
    });
    return new System(name, members, folder, access);
  }

  /** Authenticates all later calls with this token. */
  useToken(token: string): void {
    this.#access.token = token;
  }

  start(): void {
    for (const member of this.members) member.start();
  }

  usage(): Usage {
    const all = this.members.map((member) => member.usage());
    return {
      cpuSeconds: all.reduce((sum, usage) => sum + usage.cpuSeconds, 0),
      residentBytes: Math.max(...all.map((usage) => usage.residentBytes)),
    };
  }

  /** Kills the members and removes their directories. Uses SIGKILL, because etcd takes five seconds to stop gracefully. */
  async destroy(): Promise<void> {
    await Promise.all(this.members.map((member) => member.stop('SIGKILL')));
    process.off('exit', this.#abandon);
    rmSync(this.#folder, { recursive: true, force: true });
  }
}
