/** Starts etcd and Quorate clusters with the same flags. */
import { readFileSync } from 'node:fs';
import { SERVICES, type StatusResponse } from '@quorate/proto';
import { type EtcdFlags, EtcdServers, type ProcessMember, QUORATE_ETCD, waitUntil } from '@quorate/testkit';
import { GrpcClient } from './grpc-client.js';

export type SystemName = 'etcd' | 'quorate';

const COMMANDS: Readonly<Record<SystemName, readonly string[]>> = {
  etcd: ['etcd'],
  quorate: QUORATE_ETCD,
};
const READY_TIMEOUT_MS = 60_000;
const LOG_LINES = 20;

export class ForeignMember {
  readonly name: string;
  /** The member's client address, as host:port. */
  readonly endpoint: string;
  readonly peerUrl: string;
  readonly #process: ProcessMember;

  constructor(member: ProcessMember) {
    this.name = member.name;
    this.endpoint = member.address;
    this.peerUrl = `http://${member.peerAddress}`;
    this.#process = member;
  }

  get pid(): number | undefined {
    return this.#process.pid;
  }

  start(): void {
    this.#process.start();
  }

  async stop(signal: NodeJS.Signals = 'SIGTERM'): Promise<void> {
    await this.#process.kill(signal);
  }

  /** The member's response to Status; undefined if it does not answer. */
  async status(): Promise<StatusResponse | undefined> {
    const client = new GrpcClient(this.endpoint);
    try {
      const outcome = await client.call(SERVICES['etcdserverpb.Maintenance'].Status, {});
      return outcome.reply;
    } catch {
      return undefined;
    } finally {
      client.close();
    }
  }

  /** Waits until the member has applied every committed entry, as it must for a linearizable read. */
  async caughtUp(): Promise<void> {
    const client = new GrpcClient(this.endpoint);
    const read = () => client.call(SERVICES['etcdserverpb.KV'].Range, { key: Uint8Array.of(0) });
    try {
      await waitUntil(async () => (await read()).reply, `${this.name} serves a read`);
    } finally {
      client.close();
    }
  }

  /** Resident memory in bytes, or undefined if /proc is unavailable. */
  residentBytes(): number | undefined {
    try {
      const [, kibibytes] = /VmRSS:\s+(\d+) kB/.exec(readFileSync(`/proc/${this.pid}/status`, 'latin1')) ?? [];
      return Number(kibibytes) * 1024;
    } catch {
      return undefined;
    }
  }

  logTail(): string {
    return this.#process.logText(LOG_LINES);
  }
}

export interface SystemOptions {
  readonly size?: number;
  /** Extra command-line flags, the same for etcd and Quorate. */
  readonly flags?: EtcdFlags;
}

export class ForeignSystem {
  readonly name: SystemName;
  readonly members: readonly ForeignMember[];
  readonly #servers: EtcdServers;

  private constructor(name: SystemName, servers: EtcdServers) {
    this.name = name;
    this.members = servers.members.map((member) => new ForeignMember(member));
    this.#servers = servers;
  }

  /** Starts the members and waits until all of them follow one leader. */
  static async start(name: SystemName, { size = 1, flags = {} }: SystemOptions = {}): Promise<ForeignSystem> {
    const servers = await EtcdServers.start({ command: COMMANDS[name], members: size, flags });
    const system = new ForeignSystem(name, servers);
    try {
      await system.leader();
    } catch (error) {
      await system.stop();
      throw error;
    }
    return system;
  }

  /** A temporary directory for the members' data and the files of a test. */
  get folder(): string {
    return this.#servers.folder;
  }

  get endpoints(): string {
    return this.members.map(({ endpoint }) => endpoint).join(',');
  }

  /** The leader, once every running member follows it. */
  leader(): Promise<ForeignMember> {
    const running = this.members.filter(({ pid }) => pid !== undefined);
    return waitUntil(
      async () => {
        const statuses = await Promise.all(running.map((member) => member.status()));
        const leaders = new Set(statuses.map((status) => status?.leader ?? 0n));
        const [leader = 0n] = leaders;
        if (leaders.size !== 1 || leader === 0n) return undefined;
        return running[statuses.findIndex((status) => status?.header?.memberId === leader)];
      },
      `${this.name} has a leader`,
      { timeoutMs: READY_TIMEOUT_MS, evidence: () => running.map((member) => member.logTail()).join('\n') },
    );
  }

  async caughtUp(): Promise<void> {
    await Promise.all(this.members.map((member) => member.caughtUp()));
  }

  async stop(): Promise<void> {
    await this.#servers.stop();
  }
}
