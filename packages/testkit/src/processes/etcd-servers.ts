/**
 * Runs a cluster of etcd processes, or of any program that accepts etcd's flags. The processes listen on free ports and
 * keep their data in a temporary directory, which stop() removes.
 */

import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { STEADY_ELECTION_MS, waitUntil } from '../common/waiting.js';
import { freePorts } from './free-ports.js';
import { sendRequest } from './http-call.js';
import { ProcessMember, removeFolderOnExit, removeTemporaryFolder } from './process-member.js';

const HEALTH_TIMEOUT_MS = 2_000;
const LOG_LINES = 40;
/** etcd needs this environment variable to start on architectures other than x64. */
const ANY_ARCH_ENV = { ETCD_UNSUPPORTED_ARCH: process.arch };

/** Flag values by flag name, without the leading dashes. */
export type EtcdFlags = Readonly<Record<string, string>>;

/** Flags for a cluster whose leader must not change: a long election timeout. */
export const STEADY_FLAGS: EtcdFlags = { 'election-timeout': String(STEADY_ELECTION_MS) };

export interface EtcdServersOptions {
  /** The program and any arguments that precede etcd's flags. */
  readonly command: readonly string[];
  /** Number of members; default 1. */
  readonly members?: number;
  /**
   * Extra flags, which may override the generated names and addresses. An array is appended to the command line as is.
   */
  readonly flags?: EtcdFlags | readonly string[];
  /** Returns the flags that only this member gets. */
  readonly ownFlags?: (index: number) => EtcdFlags;
  /** Scheme of the client URLs; default http. */
  readonly scheme?: 'http' | 'https';
  /** Scheme of the peer URLs; default http. */
  readonly peerScheme?: 'http' | 'https';
  /** See ProcessMemberOptions. */
  readonly hasIpc?: boolean;
  /** Called for each member before the cluster starts, for example to populate its data directory. */
  readonly prepare?: (name: string, dir: string, initialCluster: string) => Promise<void>;
}

function isList(flags: EtcdFlags | readonly string[]): flags is readonly string[] {
  return Array.isArray(flags);
}

export class EtcdServers {
  readonly folder: string;
  readonly members: readonly ProcessMember[];
  /** Each member's client endpoint: host:port for http, or scheme://host:port for any other scheme. */
  readonly endpoints: readonly string[];
  readonly #flags: readonly EtcdFlags[];

  private constructor(
    {
      command,
      flags = {},
      ownFlags,
      scheme = 'http',
      peerScheme = 'http',
      members = 1,
      hasIpc = false,
    }: EtcdServersOptions,
    ports: readonly number[],
  ) {
    this.folder = mkdtempSync(path.join(tmpdir(), 'quorate-etcd-'));
    removeFolderOnExit(this.folder);

    const specs = Array.from({ length: members }, (_, index) => ({
      name: `m${index}`,
      address: `127.0.0.1:${ports[2 * index]}`,
      peerAddress: `127.0.0.1:${ports[2 * index + 1]}`,
      dataDirectory: path.join(this.folder, `m${index}`),
    }));

    const initialCluster = specs.map(({ name, peerAddress }) => `${name}=${peerScheme}://${peerAddress}`).join(',');
    this.#flags = specs.map(({ name, address, peerAddress, dataDirectory }, index) => ({
      name,
      'data-dir': dataDirectory,
      // Without the optimizing compiler, a hash at the default cost takes seconds.
      'bcrypt-cost': '4',
      'initial-cluster': initialCluster,
      'listen-client-urls': `${scheme}://${address}`,
      'advertise-client-urls': `${scheme}://${address}`,
      'listen-peer-urls': `${peerScheme}://${peerAddress}`,
      'initial-advertise-peer-urls': `${peerScheme}://${peerAddress}`,
      ...(isList(flags) ? {} : flags),
      ...ownFlags?.(index),
    }));

    this.members = specs.map((spec, index) => {
      const words = Object.entries(this.flagsOf(index)).map(([flag, value]) => `--${flag}=${value}`);
      const all = [...command, ...words, ...(isList(flags) ? flags : [])];
      return new ProcessMember({ ...spec, command: all, workingFolder: this.folder, env: ANY_ARCH_ENV, hasIpc });
    });
    this.endpoints = specs.map(({ address }) => (scheme === 'http' ? address : `${scheme}://${address}`));
  }

  /** Assigns ports and directories to the members without starting them. */
  static async create(options: EtcdServersOptions): Promise<EtcdServers> {
    return new EtcdServers(options, await freePorts(2 * (options.members ?? 1)));
  }

  /** Starts the members and waits until they are healthy. The caller must call stop(). */
  static async start(options: EtcdServersOptions): Promise<EtcdServers> {
    const servers = await EtcdServers.create(options);
    try {
      for (const { 'initial-cluster': list = '', 'data-dir': dir = '', name = '' } of servers.#flags) {
        await options.prepare?.(name, dir, list);
      }
      for (const member of servers.members) member.start();
      for (const [index, endpoint] of servers.endpoints.entries()) await servers.#waitHealthy(endpoint, index);
    } catch (error) {
      await servers.stop();
      throw error;
    }
    return servers;
  }

  member(index: number): ProcessMember {
    const member = this.members[index];
    if (member === undefined) throw new RangeError(`there is no member ${index}`);
    return member;
  }

  /** Starts a member that is not running. The same as member(index).start(). */
  run(index: number): void {
    this.member(index).start();
  }

  signal(index: number, signal: NodeJS.Signals): void {
    const { pid } = this.member(index);
    if (pid !== undefined) process.kill(pid, signal);
  }

  /** Kills a member and waits for its process to exit. Shorthand for member(index).kill(). */
  async kill(index: number): Promise<void> {
    await this.member(index).kill();
  }

  /** Arguments with which the member is started. */
  flagsOf(index: number): EtcdFlags {
    return this.#flags[index] ?? {};
  }

  async stop(): Promise<void> {
    await Promise.all(this.members.map((member) => member.kill('SIGKILL')));
    removeTemporaryFolder(this.folder);
  }

  async #waitHealthy(endpoint: string, index: number): Promise<void> {
    const url = `${endpoint.startsWith('https') ? '' : 'http://'}${endpoint}/health`;
    await waitUntil(() => isOk(url), `${endpoint} is healthy`, {
      evidence: () => this.member(index).logText(LOG_LINES),
    });
  }
}

async function isOk(url: string): Promise<boolean> {
  const signal = AbortSignal.timeout(HEALTH_TIMEOUT_MS);
  const response = await sendRequest(url, { agent: false, signal, rejectUnauthorized: false });
  return response.resume().statusCode === 200;
}
