/** A static cluster of members in this process, with a join token, for the tests of repairs. */
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import type { TestContext } from 'node:test';
import { SINCE } from '@quorate/state-machine/model/features';
import { STEADY_ELECTION_MS, waitUntil } from '@quorate/testkit/common/waiting';
import { freePorts } from '@quorate/testkit/processes/free-ports';
import { type MemberStore, type OpenOptions, open } from '../../../src/index.js';

export const TOKEN = 'the join token of these tests';
/** A value that the tests look for in the members' files. */
export const VALUE = 'a value that is easy to find';

export class Members {
  /** The trace events of all members, as `position event reason`. */
  readonly events: string[] = [];
  readonly #root = mkdtempSync(path.join(tmpdir(), 'quorate-repair-'));
  readonly #addresses: readonly string[];
  readonly #common: Partial<OpenOptions>;
  readonly #open = new Map<number, MemberStore>();

  private constructor(ports: readonly number[], common: Partial<OpenOptions>) {
    this.#addresses = ports.map((port) => `127.0.0.1:${port}`);
    this.#common = common;
  }

  /** Resolves once every member has the key `key` with VALUE, and one more write after it. The first member leads. */
  static async start(t: TestContext, size: number, common: Partial<OpenOptions> = {}): Promise<Members> {
    const members = new Members(await freePorts(size), common);
    t.after(async () => {
      await Promise.all([...members.#open.values()].map((member) => member.close({ timeoutMs: 0 })));
      rmSync(members.#root, { recursive: true, force: true });
    });
    const all = await Promise.all(members.#addresses.map((_, position) => members.open(position)));
    const first = members.at(0);
    const version = SINCE.memberChecks;
    await waitUntil(() => all.every(({ cluster }) => (cluster.status().clusterVersion ?? 0) >= version));
    await waitUntil(() => first.cluster.status().members.every(({ clientAddress }) => clientAddress !== ''));
    await waitUntil(() => first.cluster.transferLeadership(first.cluster.status().id).then(() => true));
    await first.kv.put('key', VALUE);
    await first.kv.put('later', 'value');
    // A follower serves a value before its own disk has it.
    const { appliedIndex } = first.cluster.status();
    await waitUntil(() => all.every(({ cluster }) => cluster.status().persistedIndex >= appliedIndex));
    await Promise.all(all.map(({ kv }) => kv.get('key')));
    return members;
  }

  at(position: number): MemberStore {
    return this.#open.get(position) as MemberStore;
  }

  dirOf(position: number): string {
    return path.join(this.#root, `node${position}`);
  }

  optionsOf(position: number): OpenOptions {
    const members = this.#addresses.map((address, at) => ({ name: `node${at}`, peerUrls: [`http://${address}`] }));
    return {
      dir: this.dirOf(position),
      name: `node${position}`,
      peer: { listen: this.#addresses[position] as string, token: TOKEN },
      clientAddress: `node${position}:2379`,
      cluster: { token: 'a token', members, state: 'new' },
      heartbeatMs: 50,
      electionMs: STEADY_ELECTION_MS,
      segmentBytes: 64 * 1024,
      trace: { event: (name, { reason = '' }) => void this.events.push(`${position} ${name} ${String(reason)}`) },
      ...this.#common,
    };
  }

  async open(position: number, options: Partial<OpenOptions> = {}): Promise<MemberStore> {
    const member = await open({ ...this.optionsOf(position), ...options });
    this.#open.set(position, member);
    return member;
  }

  /** Resolves once the member is a voter with another id than `formerId`. */
  async returned(position: number, formerId: number): Promise<void> {
    const isBack = (): boolean => {
      const { id, members } = this.at(position).cluster.status();
      return id !== formerId && members.some((member) => member.id === id && member.voter);
    };
    await waitUntil(isBack, `node${position} is a voter again`, { evidence: () => this.events.slice(-40).join('\n') });
  }

  async traced(pattern: RegExp): Promise<void> {
    await waitUntil(() => this.events.some((event) => pattern.test(event)), `an event ${String(pattern)}`);
  }
}

/** The contents of every file below a folder, by its path. It leaves out the guards, which are no data. */
export function contentsOf(dir: string): Map<string, string> {
  const files = readdirSync(dir, { recursive: true, withFileTypes: true }).filter(
    (entry) => entry.isFile() && !['member', 'last-start'].includes(entry.name),
  );
  const paths = files.map(({ parentPath, name }) => path.join(parentPath, name));
  return new Map(paths.map((file) => [path.relative(dir, file), readFileSync(file, 'latin1')]));
}
