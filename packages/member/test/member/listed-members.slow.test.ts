/** Tests the guards of `open({ cluster })` and of `cluster.join()`. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { it, type TestContext } from 'node:test';
import { STEADY_ELECTION_MS, waitUntil } from '@quorate/testkit/common/waiting';
import { freePorts } from '@quorate/testkit/processes/free-ports';
import { type JoinRequest, type MemberStore, open } from '../../src/index.js';

type Options = Partial<Parameters<typeof open>[0]>;

function machines(t: TestContext) {
  const root = mkdtempSync(path.join(tmpdir(), 'quorate-listed-'));
  const stop = new AbortController();
  const opened: Promise<MemberStore>[] = [];
  const reasons: string[] = [];
  t.after(async () => {
    stop.abort();
    await Promise.allSettled(opened.map(async (one) => (await one).close({ timeoutMs: 200 })));
    rmSync(root, { recursive: true });
  });
  const start = (dir: string, options: Options): Promise<MemberStore> => {
    const trace = { event: (_: string, { reason }: Readonly<Record<string, unknown>>) => reasons.push(String(reason)) };
    const times = { electionMs: STEADY_ELECTION_MS, requestTimeoutMs: 4 * STEADY_ELECTION_MS };
    const opening = open({ dir: path.join(root, dir), signal: stop.signal, trace, ...times, ...options });
    opening.catch(() => {});
    opened.push(opening);
    return opening;
  };
  const saw = (pattern: RegExp) =>
    waitUntil(() => reasons.some((reason) => pattern.test(reason)), String(pattern), {
      evidence: () => String(reasons),
    });
  return { start, saw, reasons, wipe: (dir: string) => rmSync(path.join(root, dir), { recursive: true }) };
}

/** Starts a listed cluster that has given out 25 invoices. */
async function listed(t: TestContext, size: number) {
  const site = machines(t);
  const cluster = (await freePorts(size)).map((port) => `127.0.0.1:${port}`);
  const start = (at: number) => site.start(`m${at}`, { cluster, peer: { listen: cluster[at] ?? '' } });
  const stores = (await Promise.all(cluster.map((_, at) => start(at)))) as [MemberStore, MemberStore, MemberStore];
  for (const store of stores) await store.kv.put('invoices', '25');
  return { ...site, start, stores, cluster };
}

it('two empty members start no second cluster while the third, which has the data, is down', async (t) => {
  const { start, saw, reasons, wipe, stores } = await listed(t, 3);
  await Promise.all(stores.map((store) => store.close()));
  for (const dir of ['m1', 'm2']) wipe(dir);
  reasons.length = 0;
  let isOpen = false;
  void Promise.any([start(1), start(2)]).then(
    () => (isOpen = true),
    () => {},
  );
  // The reminder comes long after a majority would have been enough.
  await waitUntil(() => reasons.filter((reason) => /2 of 3 members are up.*needs all/.test(reason)).length > 2);

  const survivor = await start(0);
  await saw(/has lost its data, and cannot rejoin its cluster/);
  assert.equal(String((await survivor.kv.get('invoices', { consistency: 'serializable' }))?.value), '25');
  assert.equal(isOpen, false);
});

it('a member returns from a lost disk under a new id, as often as it loses one', async (t) => {
  const { start, wipe, stores } = await listed(t, 3);
  let member = stores[2];
  const ids = new Set([member.cluster.status().id]);
  for (const next of [26, 27]) {
    await member.close();
    wipe('m2');
    member = await start(2);
    await member.ready();
    assert.equal(await member.kv.increment('invoices'), next);
    ids.add(member.cluster.status().id);
    await waitUntil(async () => (await stores[0].cluster.members()).filter(({ voter }) => voter).length === 3);
  }
  assert.equal(ids.size, 3);
  assert.equal((await member.cluster.members()).length, 3);
});

it('a removed member names the call that lets it return', async (t) => {
  const { start, wipe, stores, cluster } = await listed(t, 3);
  const { id } = stores[2].cluster.status();
  await stores[2].close();
  await stores[0].cluster.remove(id);
  await stores[1].cluster.members();
  wipe('m2');
  await assert.rejects(start(2), /permanently removed.*cluster\.add\(/);
  const address = cluster[2] ?? '';
  await stores[0].cluster.add({ name: address, peerAddress: address, promoteWhenCaughtUp: true });
  assert.equal(await (await start(2)).kv.increment('invoices'), 26);
});

it('a join request without the proof of peer.token changes nothing', async (t) => {
  const { start } = machines(t);
  const peer = { listen: '127.0.0.1:0', token: 'a token of sixteen characters' };
  const first = await start('a', { name: 'a', peer });
  let sent: JoinRequest | undefined;
  const join = (request: JoinRequest) => first.cluster.join((sent = JSON.parse(JSON.stringify(request))));

  for (const token of [undefined, 'another token of sixteen characters']) {
    await assert.rejects(start('b', { name: 'b', peer: { ...peer, token }, join }), /does not prove peer\.token/);
  }
  assert.equal((await first.cluster.members()).length, 1);
  await (await start('b', { name: 'b', peer, join })).ready();
  assert.doesNotMatch(JSON.stringify(sent), /sixteen/);
  await assert.rejects(first.cluster.join({ ...(sent as JoinRequest), name: 'c' }), /does not prove/);
  assert.equal((await first.cluster.members()).length, 2);
});
