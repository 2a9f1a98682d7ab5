/**
 * The tests of a frozen release's data directories and continuous backups. tools/freeze/data.ts describes their
 * contents.
 */
import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { describe, it, type TestContext } from 'node:test';
import { pathToFileURL } from 'node:url';
import { type ClientStore, connect, type Queue } from '@quorate/client';
import { systemWallClock } from '@quorate/io/node';
import { type MemberStore, open } from '@quorate/member';
import { ProcessCluster, waitUntil } from '@quorate/testkit';
import { type ReleaseVersion, unpack } from '@quorate/testkit/releases/frozen';
import { APP_USER, CENTURY_MS, type Expected, momentOf } from '@quorate/testkit/releases/state';
import { quorate } from '@quorate/testkit/servers/command-line';
import { VERSIONS } from '@quorate/transport/wire';
import { shortLivedCommand } from '../common/support.js';

const KINDS = ['plain', 'encrypted'] as const;
const PREFIXES = ['app/snapshot/', 'app/log/'];

interface Listing {
  readonly timelines: readonly { readonly id: string }[];
}

/** An unpacked data directory with its backup. */
class Site {
  readonly expected: Expected;
  readonly backup: { readonly url: string; readonly keyFile: string };
  readonly #folder: string;

  constructor(t: TestContext, version: ReleaseVersion, kind: (typeof KINDS)[number]) {
    const root = mkdtempSync(path.join(tmpdir(), 'quorate-released-'));
    t.after(() => rmSync(root, { recursive: true }));
    unpack('data', version, root);
    this.#folder = path.join(root, kind);
    this.expected = JSON.parse(readFileSync(this.at('expected.json'), 'utf8')) as Expected;
    this.backup = { url: pathToFileURL(this.at('backup')).href, keyFile: kind === 'plain' ? 'none' : this.at('key') };
  }

  at(name: string): string {
    return path.join(this.#folder, name);
  }

  /** Runs `work` on the member of a data directory, at the present cluster version. */
  async member<T>(dir: string, work: (store: MemberStore) => Promise<T>, backup?: Site['backup']): Promise<T> {
    // The history would otherwise be compacted as the files age.
    const options = { dir: this.at(dir), name: 'node1', historyMode: 'off', segmentBytes: 65_536 } as const;
    const store = await open({ ...options, backup: backup ? { ...backup, intervalMs: 100 } : 'none' });
    try {
      await waitUntil(() => store.cluster.status().clusterVersion === VERSIONS.highest, 'the version rises');
      if (backup) await waitUntil(() => store.cluster.status().backup?.state === 'ok', 'the backup goes on');
      return await work(store);
    } finally {
      await store.close({ timeoutMs: 30_000 });
    }
  }

  async command<T>(...words: readonly string[]): Promise<T> {
    const { url, keyFile } = this.backup;
    const { code, out, err } = await quorate(['backup', ...words, '--url', url, '--key-file', keyFile, '--json']);
    assert.equal(code, 0, err);
    return JSON.parse(out) as T;
  }

  async restore(dir: string, ...moment: readonly string[]): Promise<number> {
    const words = ['restore', ...moment, '--data-dir', this.at(dir), '--name', 'node1'];
    return (await this.command<{ revision: number }>(...words)).revision;
  }
}

export function describeFilesOf(version: ReleaseVersion): void {
  describe(`files written by release ${version}`, () => {
    it('the data directory opens with all its data and history', async (t) => {
      const site = new Site(t, version, 'plain');
      await site.member('data', async (store) => {
        assert.deepEqual(await momentOf(store), site.expected.latest);
        for (const at of PREFIXES) {
          const { createRevision: revision = 0 } = (await store.kv.get(`${at}key`)) ?? {};
          assert.equal((await store.kv.get(`${at}key`, { revision }))?.value.toString(), 'first');
        }
      });
    });

    // A key's TTL runs while the files lie in the repository, so a short one would fail these tests only after the
    // freeze.
    it('the data directory opens intact when the clock is set twenty years ahead', async (t) => {
      const site = new Site(t, version, 'plain');
      t.mock.method(systemWallClock, 'dateMs', () => Date.now() + CENTURY_MS / 5);
      assert.deepEqual(await site.member('data', momentOf), site.expected.latest);
    });

    it('stored passwords, locks, rate limits, schedules and queues still work on the current server', async (t) => {
      const site = new Site(t, version, 'plain');
      const env = {
        SERVICE_RAFT_STORE_DIR: site.at('data'),
        QUORATE_SEGMENT_BYTES: '65536',
        QUORATE_BACKUP_URL: 'none',
      };
      const cluster = await ProcessCluster.create({ size: 1, command: shortLivedCommand, env });
      const member = cluster.member('node1');
      let app: ClientStore | undefined;
      try {
        member.start();
        await member.waitReady();
        const endpoints = [member.address];
        await assert.rejects(connect({ endpoints, auth: { ...APP_USER, password: 'wrong' } }), /authentication failed/);
        app = await connect({ endpoints, auth: APP_USER });
        await assert.rejects(app.kv.get('other'), /permission denied/);
        for (const at of PREFIXES) {
          await assert.rejects(app.lock(`${at}lock`, { waitMs: 0 }), { kind: 'conflict' });
          await app.semaphore(`${at}semaphore`, { count: 2, waitMs: 0 });
          await assert.rejects(app.semaphore(`${at}semaphore`, { count: 2, waitMs: 0 }), { kind: 'conflict' });
          assert.equal((await app.rateLimit(`${at}limit`, { count: 3, perMs: CENTURY_MS })).remaining, 1);
          assert.equal((await app.scheduled(`${at}schedule`).status())?.paused, true);
          const jobs: Queue<unknown> = app.queue(`${at}jobs`);
          assert.equal((await jobs.get('delayed'))?.state, 'delayed');
          const done = new AbortController();
          await jobs.work(({ value }) => done.abort(value), { signal: done.signal });
          assert.equal(done.signal.reason, 'waiting');
        }
      } finally {
        await app?.close();
        await cluster.stop();
      }
    });

    if (version.localeCompare('0.8.0', 'en', { numeric: true }) >= 0) {
      it('job results, rate limit counters and the order of grouped jobs are preserved', async (t) => {
        await new Site(t, version, 'plain').member('data', async (store) => {
          for (const at of PREFIXES) {
            const limit = (count: number, perMs: number) => store.rateLimit(`${at}two-limits`, { count, perMs });
            assert.equal((await limit(5, CENTURY_MS)).remaining, 3);
            assert.equal((await limit(4, CENTURY_MS / 2)).remaining, 1);

            const queue = store.queue(`${at}groups`);
            assert.equal((await queue.finished('kept'))?.result, 'the result');
            const ran: string[] = [];
            const done = new AbortController();
            await queue.work(({ id }) => ran.push(id) === 5 && done.abort(), { parallel: 4, signal: done.signal });
            const orders = ['a', 'b'].map((group) => ran.filter((id) => id.startsWith(group)).join());
            assert.deepEqual(orders, ['a3,a1,a2', 'b2,b1']);
          }
        });
      });
    }

    for (const kind of KINDS) {
      it(`the ${kind} backup passes verification and supports point-in-time restore`, async (t) => {
        const site = new Site(t, version, kind);
        const { earlier, latest } = site.expected;
        await site.command('verify', '--all');
        assert.equal(await site.restore('latest', '--latest'), latest.revision);
        assert.deepEqual((await site.member('latest', momentOf)).state, latest.state);
        assert.equal(await site.restore('earlier', '--revision', String(earlier.revision)), earlier.revision);
        assert.deepEqual((await site.member('earlier', momentOf)).state, earlier.state);
      });

      it(`the current release can append to the existing ${kind} backup`, async (t) => {
        const site = new Site(t, version, kind);
        const idsOf = async (): Promise<readonly string[]> =>
          (await site.command<Listing>('list')).timelines.map(({ id }) => id);
        const ids = await idsOf();
        const write = async (store: MemberStore) => {
          assert.deepEqual(await momentOf(store), site.expected.latest);
          await store.kv.put('app/moment', 'today');
          assert.equal(store.cluster.status().backup?.gaps, 0);
          return momentOf(store);
        };
        const today = await site.member('data', write, site.backup);
        assert.deepEqual(await idsOf(), ids);
        await site.command('verify', '--all');
        assert.equal(await site.restore('today', '--latest'), today.revision);
        assert.deepEqual((await site.member('today', momentOf)).state, today.state);
      });
    }
  });
}
