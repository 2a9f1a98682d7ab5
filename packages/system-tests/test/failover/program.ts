/** The user's program, in a process of its own. It makes the calls, and checks the contract from the caller's side. */
import assert from 'node:assert/strict';
import { setTimeout as delay } from 'node:timers/promises';
import { inspect } from 'node:util';
import type { ClientStore } from '@quorate/client';
import type { MemberStore } from '@quorate/member';
import { waitUntil } from '@quorate/testkit/common/waiting';
import { type Change, DATA, enter, type Plan } from './ways-in.js';

const CALLERS = 4;
/**
 * Callers pause between calls, so that several cells fit on a machine. Around a failure they do not, so that it hits
 * writes in flight.
 */
const PAUSE_MS = 200;
const RUSH_MS = 300;

const { store, put, get, hold } = await enter(JSON.parse(process.argv[2] ?? '') as Plan);
/** The number of writes to each key. Each write has its number as its value. */
const counts = new Map<string, number>();
const changes: Change[] = [];
const callers: Promise<void>[] = [];
const unloading = new AbortController();
let checkHeld: () => Promise<void>;
let [longestMs, rushUntilMs] = [0, 0];

async function timed<Result>(call: () => Promise<Result>): Promise<Result> {
  const startMs = performance.now();
  const result = await call();
  longestMs = Math.max(longestMs, performance.now() - startMs);
  return result;
}

async function write(name: string): Promise<string> {
  const count = (counts.get(name) ?? 0) + 1;
  counts.set(name, count);
  await timed(() => put(DATA + name, String(count)));
  return String(count);
}

const positionOf = (name: string): number => changes.findIndex(({ key }) => key === DATA + name);

async function writeAndWatch(name: string): Promise<void> {
  await write(name);
  await waitUntil(() => positionOf(name) >= 0, `the watch reports the ${name} write`);
}

async function keepCalling(name: string): Promise<void> {
  while (!unloading.signal.aborted) {
    const value = await write(name);
    assert.equal(await timed(() => get(DATA + name)), value);
    if (performance.now() > rushUntilMs) await delay(PAUSE_MS);
  }
}

const orders = {
  async begin(): Promise<void> {
    checkHeld = await hold((change) => changes.push(change));
    await writeAndWatch('first');
    longestMs = 0;
  },
  async load(): Promise<void> {
    rushUntilMs = performance.now() + RUSH_MS;
    while (callers.length < CALLERS) callers.push(keepCalling(`caller${callers.length}`));
    await delay(PAUSE_MS);
  },
  call: (): Promise<string> => write('lone'),
  /** Resolves with the milliseconds of the longest call. */
  async check(): Promise<number> {
    unloading.abort();
    await Promise.all(callers);
    await writeAndWatch('last');
    for (const [name, count] of counts) {
      const watched = changes.filter(({ key }) => key === DATA + name).map(({ value }) => value);
      const written = Array.from({ length: count }, (_, index) => String(index + 1));
      assert.deepEqual(watched, written);
    }
    await checkHeld();
    // A write of a recipe could rescue a lone call that hangs.
    const others = changes.slice(positionOf('first'), positionOf('last')).filter(({ key }) => !key.startsWith(DATA));
    assert.deepEqual(others, []);
    return longestMs;
  },

  // The test finds its victim with these orders.
  ready: async (): Promise<void> => void (await get(`${DATA}none`)),
  serverId: async (): Promise<number> => Number((await (store as ClientStore).client.maintenance.status()).memberId),
  isHost: (): boolean => store !== undefined && 'isHost' in store && store.isHost === true,
  async lead(): Promise<boolean> {
    const { cluster } = store as MemberStore;
    if (cluster.status().role !== 'leader') await cluster.transferLeadership(cluster.status().id);
    return cluster.status().role === 'leader';
  },
};
export type Orders = typeof orders;

// A caller or a recipe that rejects ends the process, and so fails the cell.
process.on('unhandledRejection', (error) => {
  process.stderr.write(`${inspect(error).replaceAll(/\s+/g, ' ')}\n`, () => process.exit(1));
});
process.on('message', (name: keyof Orders) => {
  void Promise.resolve(orders[name]()).then(
    (result) => process.send?.({ result }),
    (error: unknown) => process.send?.({ error: `${inspect(error)}\nlongest call: ${Math.round(longestMs)} ms` }),
  );
});
process.on('SIGTERM', () => void Promise.resolve(store?.close()).then(() => process.exit(0)));
process.on('disconnect', () => process.exit(1));
