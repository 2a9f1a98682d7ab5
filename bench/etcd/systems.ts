/**
 * The compared systems: Quorate and etcd, each with three processes on this machine. Both get the same etcd flags, keep
 * the default durability, and have their directories on the same file system.
 */
import { readdirSync, readFileSync, statSync } from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { EtcdServers, type ProcessMember } from '@quorate/testkit';
import { tlsFlags } from './certificates.js';

export type SystemName = 'quorate' | 'etcd';
export const SYSTEMS: readonly SystemName[] = ['etcd', 'quorate'];

export const ROOT: string = path.join(path.dirname(fileURLToPath(import.meta.url)), '..', '..', '..');
const QUORATE_ETCD = path.join('packages', 'server', 'dist', 'programs', 'quorate-etcd.js');
/**
 * Path of Quorate's unbundled server program. Profiling uses this program, because a bundle would hide which package
 * each function is from.
 */
const QUORATE_ETCD_MODULES = path.join('packages', 'cli', 'dist', 'src', 'etcd-bin.js');
const NAMED_ETCD = process.env['ETCD'] || path.join(ROOT, '.tools', 'benchmarks', 'etcd');
/**
 * The etcd program: the one that the variable ETCD names, or else the one that requireTools() builds. A path is
 * absolute, because members run in their own directory. A bare name is looked up in PATH.
 */
export const ETCD: string = NAMED_ETCD.includes(path.sep) ? path.resolve(NAMED_ETCD) : NAMED_ETCD;
export const ETCDCTL: string = path.join(path.dirname(ETCD), 'etcdctl');
export const ETCDUTL: string = path.join(path.dirname(ETCD), 'etcdutl');
/** etcd's default, in place of the low cost that the tests use. */
const DEFAULT_BCRYPT_COST = '10';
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

/**
 * Reads one of a process's figures of memory from /proc: all that is resident, its peak, or the part that no file
 * backs.
 */
export function residentBytes(pid: number, field: 'VmRSS' | 'VmHWM' | 'RssAnon' = 'VmRSS'): number {
  const status = readFileSync(`/proc/${pid}/status`, 'latin1');
  return Number(new RegExp(`${field}:\\s+(\\d+) kB`).exec(status)?.[1] ?? 0) * 1024;
}

function threadSeconds(pid: number, thread: string): number {
  return Number(readFileSync(`/proc/${pid}/task/${thread}/schedstat`, 'latin1').split(' ')[0]) / 1e9;
}

/** How clients reach the members of one system. */
interface Access {
  readonly scheme: 'http' | 'https';
  /** Auth token of the user who makes the calls. Empty if authentication is disabled. */
  token: string;
}

export class SystemMember {
  readonly name: string;
  /** host:port for clients. */
  readonly address: string;
  readonly folder: string;
  readonly #process: ProcessMember;
  /** The arguments that name files in the cluster's directory, and so are known only after the members are. */
  readonly #words: readonly string[];
  readonly #access: Access;

  constructor(process: ProcessMember, words: readonly string[], access: Access) {
    this.name = process.name;
    this.address = process.address;
    this.folder = process.dataDirectory;
    this.#process = process;
    this.#words = words;
    this.#access = access;
  }

  /** The member's client URL. The auth token, if any, is carried in the URL's username field. */
  get origin(): string {
    const { scheme, token } = this.#access;
    return `${scheme}://${token === '' ? '' : `${encodeURIComponent(token)}@`}${this.address}`;
  }

  get peerUrl(): string {
    return `${this.#access.scheme}://${this.#process.peerAddress}`;
  }

  get isRunning(): boolean {
    return this.#process.isRunning;
  }

  get pid(): number {
    const { pid } = this.#process;
    if (pid === undefined) throw new Error(`${this.name} does not run`);
    return pid;
  }

  /**
   * Starts the member with `--initial-cluster-state` set to `state`. Pass `existing` for a member that joins a running
   * cluster.
   */
  start(state: 'new' | 'existing' = 'new'): void {
    this.#process.start(...this.#words, `--initial-cluster-state=${state}`);
  }

  async stop(signal: NodeJS.Signals = 'SIGTERM'): Promise<void> {
    const timer = setTimeout(() => void this.#process.kill('SIGKILL'), STOP_TIMEOUT_MS);
    await this.#process.kill(signal);
    clearTimeout(timer);
  }

  /** Sends a message to the preloaded module (see System.create()), and resolves with its response. */
  ask(message: string): Promise<unknown> {
    return this.#process.ask(message);
  }

  usage(): Usage {
    const { pid } = this;
    const cpuSeconds = readdirSync(`/proc/${pid}/task`).reduce((sum, thread) => sum + threadSeconds(pid, thread), 0);
    return { cpuSeconds, residentBytes: residentBytes(pid) };
  }

  /** CPU time of the thread that runs a Node.js process's event loop. Linux gives it the id of the process. */
  mainThreadSeconds(): number {
    return threadSeconds(this.pid, String(this.pid));
  }

  diskBytes(): number {
    return folderBytes(this.folder);
  }

  /** The last lines of the member's log. */
  logEnd(): string {
    return this.#process.logText(LOG_LINES_SHOWN);
  }

  wipe(): void {
    this.#process.wipe();
  }
}

function folderBytes(folder: string): number {
  let bytes = 0;
  for (const entry of readdirSync(folder, { withFileTypes: true })) {
    const at = path.join(folder, entry.name);
    // Count allocated blocks. Quorate and etcd both extend files in advance, so a file's length may overstate its disk
    // usage.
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

// A signal would end this process without an `exit` event, at which the benchmarks clean up.
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => process.exit(1));

export class System {
  readonly name: SystemName;
  readonly members: readonly SystemMember[];
  readonly #servers: EtcdServers;
  readonly #access: Access;

  private constructor(name: SystemName, servers: EtcdServers, scheme: Access['scheme']) {
    this.name = name;
    this.#servers = servers;
    this.#access = { scheme, token: '' };
    const flags = {
      'initial-cluster-token': path.basename(servers.folder),
      ...(scheme === 'https' && tlsFlags(servers.folder)),
    };
    const words = Object.entries(flags).map(([flag, value]) => `--${flag}=${value}`);
    this.members = servers.members.map((member) => new SystemMember(member, words, this.#access));
  }

  /** Prepares the members without starting them. */
  static async create(name: SystemName, options: SystemOptions = {}): Promise<System> {
    const { preload, tls = false, clone = ROOT, size = MEMBERS } = options;
    const scheme = tls ? 'https' : 'http';
    const quorate =
      preload === undefined
        ? [path.join(clone, QUORATE_ETCD)]
        : ['--import', preload, path.join(clone, QUORATE_ETCD_MODULES)];

    const servers = await EtcdServers.create({
      command: name === 'etcd' ? [ETCD] : [process.execPath, ...quorate],
      members: size,
      scheme,
      peerScheme: scheme,
      hasIpc: name === 'quorate' && preload !== undefined,
      flags: { 'bcrypt-cost': DEFAULT_BCRYPT_COST, 'quota-backend-bytes': String(QUOTA_BYTES), ...options.flags },
    });
    return new System(name, servers, scheme);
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

  /**
   * Kills the members and removes their directories. Uses SIGKILL, because etcd takes five seconds to stop gracefully.
   */
  destroy(): Promise<void> {
    return this.#servers.stop();
  }
}
