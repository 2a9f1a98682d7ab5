/**
 * A cluster of real processes on this machine, for tests and measurements. Each member gets a temporary directory and
 * free ports, and is configured through an env file, as in a real deployment. Members can be killed, paused, wiped and
 * restarted.
 *
 *     const cluster = await ProcessCluster.start({ size: 3, command: () => [process.execPath, bin, 'serve'] });
 *     try {
 *       await (await cluster.leader()).kill('SIGKILL');
 *       await cluster.leader();
 *     } finally {
 *       await cluster.stop();
 *     }
 *
 * The methods wait for conditions rather than for fixed times. If a wait times out, the error names the condition and
 * ends with the members' last log lines. The timeouts are generous.
 */
import { mkdirSync, mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import type { MemberStatus } from '@quorate/member';
import { CONDITION_TIMEOUT_MS, STEADY_ELECTION_MS, waitUntil } from '../common/waiting.js';
import { freePorts } from './free-ports.js';
import { ProcessMember, removeFolderOnExit, removeTemporaryFolder } from './process-member.js';

export interface ProcessClusterOptions {
  readonly size: number;
  /** Command that starts a member; `--env-file <file>` is added. */
  readonly command: () => readonly string[];
  /** Directory for env files and data directories. Default: a temporary one that stop() removes. */
  readonly folder?: string;
  /** Environment variables for all members. They override the harness's defaults. */
  readonly env?: Readonly<Record<string, string>>;
  /**
   * HTTP port and Raft port of the first member. Further members use the following port numbers. By default, any free
   * ports are used.
   */
  readonly basePorts?: { readonly http: number; readonly peer: number };
}

/** Options of a member that is added later. */
export interface AddMemberOptions {
  readonly name?: string;
  readonly env?: Readonly<Record<string, string>>;
}

/** Timeout of a graceful stop in milliseconds, after which the process gets SIGKILL. */
const STOP_TIMEOUT_MS = 10_000;
const LOG_LINES_IN_ERRORS = 25;

/** Settings that the harness gives every member by default: an effectively unlimited map size, and plain-text logs. */
const HARNESS_ENV: Readonly<Record<string, string>> = {
  SERVICE_MAX_MAP_SIZE: '10000000',
  QUORATE_LOG_FORMAT: 'text',
};

/** Settings for a cluster whose leader must not change: a long election timeout. */
export const STEADY_ENV: Readonly<Record<string, string>> = { QUORATE_ELECTION_TIMEOUT: `${STEADY_ELECTION_MS}ms` };

export class ProcessCluster {
  readonly members: ProcessMember[] = [];
  readonly folder: string;
  readonly #options: ProcessClusterOptions;
  readonly #isTemporary: boolean;

  private constructor(options: ProcessClusterOptions) {
    this.#options = options;
    this.#isTemporary = options.folder === undefined;
    this.folder = options.folder ?? mkdtempSync(path.join(tmpdir(), 'quorate-cluster-'));
    if (this.#isTemporary) removeFolderOnExit(this.folder);
  }

  /** Writes the env files of all members without starting any member. */
  static async create(options: ProcessClusterOptions): Promise<ProcessCluster> {
    const cluster = new ProcessCluster(options);
    const { size, basePorts } = options;
    const ports = basePorts === undefined ? await freePorts(2 * size) : [];
    const specs = Array.from({ length: size }, (_, index) => ({
      name: `node${index + 1}`,
      httpPort: basePorts === undefined ? (ports[2 * index] ?? 0) : basePorts.http + index,
      peerPort: basePorts === undefined ? (ports[2 * index + 1] ?? 0) : basePorts.peer + index,
    }));

    const addresses = specs.map(({ httpPort }) => `127.0.0.1:${httpPort}`);
    for (const [index, spec] of specs.entries()) {
      cluster.#addMember({
        ...spec,
        isInitialMember: index === 0,
        join: addresses.filter((_, other) => other !== index),
        env: {},
      });
    }
    return cluster;
  }

  /** Starts a cluster, and resolves when all members are ready voters that follow one leader. */
  static async start(options: ProcessClusterOptions): Promise<ProcessCluster> {
    const cluster = await ProcessCluster.create(options);
    try {
      for (const member of cluster.members) member.start();
      await cluster.waitReady();
    } catch (error) {
      await cluster.stop();
      throw error;
    }
    return cluster;
  }

  member(name: string): ProcessMember {
    const member = this.members.find((one) => one.name === name);
    if (member === undefined) throw new Error(`there is no member ${name}`);
    return member;
  }

  /** HTTP addresses of the running members. */
  addresses(): string[] {
    return this.#upMembers().map((member) => member.address);
  }

  /** Adds a member that is configured to join the cluster. The member is not started. */
  async addMember(options: AddMemberOptions = {}): Promise<ProcessMember> {
    const [httpPort = 0, peerPort = 0] = await freePorts(2);
    return this.#addMember({
      name: options.name ?? `node${this.members.length + 1}`,
      httpPort,
      peerPort,
      isInitialMember: false,
      join: this.members.map((member) => member.address),
      env: options.env ?? {},
    });
  }

  /** Resolves with the leader, once all running members agree on which member leads. */
  async leader(timeoutMs: number = CONDITION_TIMEOUT_MS): Promise<ProcessMember> {
    return await this.waitFor(
      async () => {
        const statuses = await this.statuses();
        const [first] = statuses.values();
        if (first === undefined || first.leaderId === 0) return undefined;

        let leader: ProcessMember | undefined;
        for (const [member, status] of statuses) {
          if (status?.leaderId !== first.leaderId || status.term !== first.term) return undefined;
          if (status.role === 'leader') leader = member;
        }
        return leader;
      },
      'all members that are up agree on a leader that is one of them',
      timeoutMs,
    );
  }

  /** Returns a running member that is not the leader. */
  async follower(): Promise<ProcessMember> {
    const leader = await this.leader();
    const follower = this.#upMembers().find((member) => member !== leader);
    if (follower === undefined) throw new Error('no follower is up');
    return follower;
  }

  /** Resolves when all running members are ready voters that follow one leader. */
  async waitReady(timeoutMs: number = CONDITION_TIMEOUT_MS): Promise<void> {
    await Promise.all(this.#upMembers().map((member) => member.waitReady(timeoutMs)));
    await this.leader(timeoutMs);
    await this.waitFor(
      async () => {
        const statuses = [...(await this.statuses()).values()];
        return statuses.every((status) => status?.role === 'leader' || status?.role === 'follower');
      },
      'every member is a voter',
      timeoutMs,
    );
  }

  /**
   * Resolves when all running members have applied the same log, and throws if their states differ. No client may write
   * meanwhile.
   */
  async waitConverged(timeoutMs: number = CONDITION_TIMEOUT_MS): Promise<void> {
    const statuses = await this.waitFor(
      async () => {
        const all = [...(await this.statuses()).values()];
        const applied = new Set(all.map((status) => status?.appliedIndex));
        const isAllApplied = all.every((status) => status?.appliedIndex === status?.lastIndex);
        return applied.size === 1 && !applied.has(undefined) && isAllApplied && (all as MemberStatus[]);
      },
      'every member has applied the same log',
      timeoutMs,
    );

    const contents = new Set(
      statuses.map(({ revision, keys, compactRevision }) => `${revision} ${keys} ${compactRevision}`),
    );
    if (contents.size === 1) return;
    const rows = statuses.map(({ name, revision, keys }) => `${name}: revision ${revision}, ${keys} keys`);
    throw new Error(`members that applied the same log hold different states: ${rows.join('; ')}`);
  }

  /** Status of each running member; undefined if it does not respond. */
  async statuses(): Promise<Map<ProcessMember, MemberStatus | undefined>> {
    const up = this.#upMembers();
    const statuses = await Promise.all(up.map((member) => member.status()));
    return new Map(up.map((member, index) => [member, statuses[index]]));
  }

  /** Like waitUntil(), but the timeout error includes each member's status and last log lines. */
  waitFor<T>(
    condition: () => Promise<T | undefined | false> | T | undefined | false,
    what: string,
    timeoutMs: number = CONDITION_TIMEOUT_MS,
  ): Promise<T> {
    return waitUntil(condition, what, { timeoutMs, evidence: () => this.describe() });
  }

  /** Status and last log lines of each member. */
  async describe(): Promise<string> {
    const statuses = await this.statuses();
    const rows = this.members.map((member) => {
      const status = statuses.get(member);
      if (status === undefined) return `${member.name}: ${member.isRunning ? 'does not answer' : 'not running'}`;
      const { id, role, term, leaderId, commitIndex, appliedIndex, lastIndex, firstIndex } = status;
      const indexes = `commit ${commitIndex}, applied ${appliedIndex}, log ${firstIndex}..${lastIndex}`;
      const names = status.members.map((one) => `${one.name}${one.voter ? '' : ' (learner)'}`).join(', ');
      return `${member.name}: id ${id}, ${role}, term ${term}, leader ${leaderId}, ${indexes}, members ${names}`;
    });
    return [...rows, ...this.members.map((member) => member.logText(LOG_LINES_IN_ERRORS))].join('\n');
  }

  /** Stops all processes and removes the temporary directory. Safe to call twice. */
  async stop(): Promise<void> {
    await Promise.all(
      this.members.map(async (member) => {
        if (!member.isRunning) return;
        const timer = setTimeout(() => void member.kill('SIGKILL'), STOP_TIMEOUT_MS);
        await member.kill('SIGTERM');
        clearTimeout(timer);
      }),
    );
    if (this.#isTemporary) removeTemporaryFolder(this.folder);
  }

  #upMembers(): ProcessMember[] {
    return this.members.filter((member) => member.isUp);
  }

  #addMember(spec: {
    readonly name: string;
    readonly httpPort: number;
    readonly peerPort: number;
    readonly isInitialMember: boolean;
    readonly join: readonly string[];
    readonly env: Readonly<Record<string, string>>;
  }): ProcessMember {
    const { name, isInitialMember, join } = spec;
    const address = `127.0.0.1:${spec.httpPort}`;
    const peerAddress = `127.0.0.1:${spec.peerPort}`;
    const dataDirectory = path.join(this.folder, name);
    const envFile = path.join(this.folder, `${name}.env`);
    mkdirSync(this.folder, { recursive: true });

    const env: Record<string, string> = {
      ...HARNESS_ENV,
      SERVER_ADDRESS: address,
      SERVICE_RAFT_LEADER: String(isInitialMember),
      SERVICE_RAFT_STORE_DIR: dataDirectory,
      SERVICE_RAFT_ADDR: peerAddress,
      SERVICE_RAFT_NODE_ID: name,
      SERVICE_RAFT_JOIN_ADDR: join.join(','),
      ...this.#options.env,
      ...spec.env,
    };
    writeFileSync(
      envFile,
      Object.entries(env)
        // A Windows path needs single quotes, because its backslashes would be escapes.
        .map(([key, value]) => (value.includes('\\') ? `${key}='${value}'\n` : `${key}="${value}"\n`))
        .join(''),
    );

    const command = [...this.#options.command(), '--env-file', envFile];
    const member = new ProcessMember({
      name,
      address,
      peerAddress,
      dataDirectory,
      command,
      workingFolder: this.folder,
    });
    this.members.push(member);
    return member;
  }
}
