/**
 * Tests that clients and members of release 0.7.0, the first with client sessions, fail over together with those of
 * this release.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type ClientStore, connect } from '@quorate/client';
import { waitUntil } from '@quorate/testkit';
import { Counters } from '../processes/counters.js';
import { Programs } from '../processes/programs.js';

const PAUSE_MS = 50;

/** Starts writes, a cache of them, a lock and a worker. */
async function use(store: ClientStore, prefix: string) {
  const cache = await store.cache({ prefix: `${prefix}/sums/` });
  const lock = await store.lock(`${prefix}/lock`);
  const [queue, runs] = [store.queue(`${prefix}/queue`), [] as unknown[]];
  void queue.work(({ value }) => runs.push(value));
  return { store, cache, lock, queue, runs, counters: new Counters(store.kv, `${prefix}/sums/`, 1, PAUSE_MS) };
}

test('old and new clients are unaffected while 0.7.0 members are killed and replaced one by one', async (t) => {
  const programs = new Programs();
  const cluster = await programs.cluster(['0.7.0', '0.7.0', '0.7.0']);
  const users: Awaited<ReturnType<typeof use>>[] = [];
  t.after(async () => {
    await Promise.all(users.map(({ store, counters }) => counters.stop().then(() => store.close())));
    await Promise.all(cluster.members.map((member) => member.kill()));
    await cluster.stop();
    programs.remove();
  });
  for (const member of cluster.members) member.start();
  await cluster.waitReady();
  const endpoints = cluster.addresses();
  users.push(await use(await (await programs.connectOf('0.7.0'))(endpoints), 'old'));
  users.push(await use(await connect(endpoints), 'new'));

  for (const member of cluster.members) {
    await member.kill('SIGKILL');
    programs.use(member, 'present');
    member.start();
    await cluster.waitReady();
    await Promise.all(users.map(({ counters }) => counters.goOn()));
    for (const { queue } of users) await queue.add(member.name);
    await waitUntil(() => users.every(({ runs }) => runs.includes(member.name)), 'both workers run a job');
  }

  for (const { store, cache, lock, counters } of users) {
    const sums = await counters.stop();
    assert.deepEqual([counters.rejections, counters.wrongSums], [[], []]);
    await waitUntil(() => [...cache.values()].join() === sums.join(), 'the cache has the last sum');
    await store.kv.put('fenced', '', { fence: lock });
  }
});
