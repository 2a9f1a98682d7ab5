/** Repeats each public call, and compares the memory after N rounds with that after 10 N. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, before, describe, test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { getHeapSpaceStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import type { Store } from '@quorate/api';
import { connect } from '@quorate/client';
import { type MemberStore, open } from '@quorate/member';
import { EtcdServers, QUORATE_ETCD, shareOf, waitUntil } from '@quorate/testkit';
import { ROUNDS } from './leak-rounds.js';

setFlagsFromString('--expose-gc');
const collect = runInNewContext('gc') as () => void;

// A member keeps megabytes of its latest log in memory, whose filling would look like a leak.
const { LogWindow } = await import(new URL('compaction/log-window.js', import.meta.resolve('@quorate/replica')).href);
LogWindow.prototype.compactTo = () => Infinity;

const PARALLEL = 20;
/** A leaked promise with its callbacks takes about 300 bytes. */
const ROUND_BYTES_MAX = 200;
/**
 * Compiled code and pools grow for a while, and a leak never stops. So a call fails only if it grows in each attempt.
 */
const ATTEMPTS = 10;

/** Returns the bytes of the heap and the buffers, without compiled code. */
async function liveBytes(): Promise<number> {
  for (let pass = 0; pass < 2; pass++) await setImmediate(collect());
  const spaces = getHeapSpaceStatistics().filter(({ space_name: name }) => !/code|trusted/.test(name));
  return spaces.reduce((sum, space) => sum + space.space_used_size, process.memoryUsage().arrayBuffers);
}

async function assertNoGrowth(count: number, bytesMax: number, repeat: (count: number) => Promise<void>) {
  await repeat(count);
  const growth: number[] = [];
  for (let earlier = await liveBytes(); growth.length < ATTEMPTS; ) {
    await repeat(9 * count);
    const bytes = await liveBytes();
    growth.push(Math.round((bytes - earlier) / (9 * count)));
    if (bytes - earlier < 9 * count * bytesMax) return;
    earlier = bytes;
  }
  assert.fail(`each round kept ${growth.join(', then ')} bytes`);
}

async function inLanes(count: number, round: (lane: number) => Promise<unknown>): Promise<void> {
  const lanes = Array.from({ length: PARALLEL }, async (_, lane) => {
    for (let done = 0; done < count; done += PARALLEL) await round(lane);
  });
  await Promise.all(lanes);
}

for (const [turn, kind] of ['an embedded store', 'a client'].entries()) {
  describe(`memory usage of ${kind}`, () => {
    let root: string;
    let servers: EtcdServers | undefined;
    let store: Store;
    const another = (name: string): Promise<Store> =>
      servers ? connect(servers.endpoints) : open({ dir: path.join(root, name) });
    const dropHistory = async () => {
      await store.kv.compact((await store.kv.put('last', '')).revision);
      if (servers !== undefined) return;
      const { cluster } = store as MemberStore;
      await waitUntil(() => cluster.status().firstIndex >= cluster.status().appliedIndex, 'the log is dropped');
    };

    before(async () => {
      root = mkdtempSync(path.join(tmpdir(), 'quorate-leaks-'));
      if (kind === 'a client') servers = await EtcdServers.start({ command: QUORATE_ETCD });
      store = await another('data');
      await store.channel('lasting/').subscribe(() => {}, { prefix: true });
      void store.queue('lasting-queue', { rememberMs: 0 }).work(() => {}, { parallel: PARALLEL });
    });
    after(async () => {
      await store.close();
      await servers?.stop();
      rmSync(root, { recursive: true });
    });

    for (const [name, round] of shareOf(Object.entries(ROUNDS), turn)) {
      test(`repeated use of ${name} does not leak memory`, () =>
        assertNoGrowth(60, ROUND_BYTES_MAX, async (count) => {
          await inLanes(count, (lane) => round(store, `${name}/${100 + lane}`));
          await dropHistory();
        }));
    }

    if (kind !== 'a client') {
      test('repeated calls to ready(), status() and metrics() do not leak memory', () => {
        const member = store as MemberStore;
        const probe = () => member.ready().then(() => [member.cluster.status(), member.metrics()]);
        return assertNoGrowth(1_000, ROUND_BYTES_MAX, (count) => inLanes(count, probe));
      });
    }

    // The lease of `once` outlives its store, and keeps a signal and two timers.
    test("close() releases the store's memory, even after a write with a `once` id", () =>
      assertNoGrowth(3, 15_000, async (count) => {
        for (let done = 0; done < count; done++) {
          const brief = await another('brief');
          await brief.lock('brief', () => brief.kv.increment('brief-count', { once: 'one' }));
          await brief.close();
        }
      }));

    test('a long-lived cache uses less than twice as much memory as a new cache', async () => {
      const caches = [await store.cache({ prefix: 'users/' })];
      let id = 0;
      await inLanes(3_000, async () => {
        await store.kv.put(`users/${id++}`, 'x'.repeat(50));
        // The rest of the program uses the Buffer pool too.
        for (let used = 0; used < Buffer.poolSize; used += 2_000) Buffer.allocUnsafe(2_000);
      });
      await caches[0]?.current();
      caches.push(await store.cache({ prefix: 'users/' }));

      const bytesOfLast = async () => {
        const held = await liveBytes();
        await caches.pop()?.close();
        return held - (await liveBytes());
      };
      const [fresh, aged] = [await bytesOfLast(), await bytesOfLast()];
      assert.ok(aged > 0 && aged < 2 * fresh, `${aged} bytes against ${fresh}`);
    });
  });
}
