/** Members in this process, with a backup in a directory. */
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import type { TestContext } from 'node:test';
import { pathToFileURL } from 'node:url';
import { type MemberStore, type OpenOptions, open } from '@quorate/member';
import { STEADY_ELECTION_MS, waitUntil } from '@quorate/testkit/common/waiting';
import { freePorts } from '@quorate/testkit/processes/free-ports';
import { openArchive } from '../../src/open.js';
import { History, put } from './history.js';

const NAMES = ['a', 'b', 'c'] as const;

/** A directory for members and their bucket. Members that are still open or opening end with the test. */
export class Site {
  readonly root = mkdtempSync(path.join(tmpdir(), 'quorate-if-empty-'));
  readonly bucket = path.join(this.root, 'bucket');
  readonly url = pathToFileURL(this.bucket).href;
  /** The members' trace events, as `name event reason`. */
  readonly events: string[] = [];
  readonly #stop = new AbortController();
  readonly #opened: Promise<MemberStore>[] = [];

  constructor(t: TestContext) {
    mkdirSync(this.bucket);
    t.after(async () => {
      this.#stop.abort();
      await Promise.allSettled(this.#opened.map(async (opened) => (await opened).close({ timeoutMs: 200 })));
      rmSync(this.root, { recursive: true });
    });
  }

  /** Fills the bucket with a backup in which `saved` is `yes`. */
  async save(options?: Parameters<typeof History.begin>[1]): Promise<History> {
    const history = await History.begin(await openArchive({ url: this.url }), options);
    await history.log(put('saved', 'yes'));
    return history;
  }

  open(name: string, options: Partial<OpenOptions> = {}): Promise<MemberStore> {
    const opened = open({
      dir: path.join(this.root, name),
      name,
      backup: { url: this.url, keyFile: 'none', intervalMs: 100 },
      restore: 'if-empty',
      electionMs: STEADY_ELECTION_MS,
      segmentBytes: 65_536,
      signal: this.#stop.signal,
      trace: { event: (event, { reason = '' }) => void this.events.push(`${name} ${event} ${String(reason)}`) },
      ...options,
    });
    opened.catch(() => {});
    this.#opened.push(opened);
    return opened;
  }

  /** Returns a function that opens a member of a static cluster of three. */
  async list(
    options: Partial<OpenOptions> = {},
    isLikeEtcd = false,
  ): Promise<(name: (typeof NAMES)[number]) => Promise<MemberStore>> {
    const addresses = (await freePorts(3)).map((port) => `127.0.0.1:${port}`);
    const members = NAMES.map((name, at) => ({ name, peerUrls: [`http://${addresses[at]}`] }));
    const cluster = { token: 'the same', members, state: 'new' } as const;
    return (name) =>
      this.open(name, {
        ...options,
        cluster,
        clientAddress: `${name}:2379`,
        peer: { listen: addresses[NAMES.indexOf(name)] as string, isLikeEtcd },
      });
  }

  async saw(pattern: RegExp): Promise<void> {
    const evidence = (): string => this.events.join('\n');
    await waitUntil(() => this.events.some((event) => pattern.test(event)), String(pattern), { evidence });
  }

  get restorers(): string[] {
    return this.events.filter((event) => event.endsWith(' restored ')).map((event) => event.split(' ')[0] as string);
  }
}

export async function saved(store: MemberStore): Promise<string | undefined> {
  return (await store.kv.get('saved'))?.value.toString();
}
