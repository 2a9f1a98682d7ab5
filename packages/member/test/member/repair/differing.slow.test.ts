/** Tests embedded members whose memory differs: what the program sees during the repair, and when there is none. */
import assert from 'node:assert/strict';
import { EventEmitter, once } from 'node:events';
import { existsSync } from 'node:fs';
import path from 'node:path';
import { describe, it } from 'node:test';
import { flipBitInMemory, flipBitOf } from '@quorate/testkit/common/damage';
import { waitUntil } from '@quorate/testkit/common/waiting';
import type { MemberStore } from '../../../src/index.js';
import { Members, VALUE } from './support.js';

/** Resolves with the first check that every member has taken part in. */
function checkAt({ cluster }: MemberStore) {
  return waitUntil(async () => {
    const check = await cluster.check();
    return check.result !== 'not-checked' && check;
  });
}

/** A repair calls `locate` before it asks for a new id, so this callback can hold the repair up. */
function heldUp(): { readonly locate: () => Promise<[]>; readonly goOn: () => void } {
  const gate = new EventEmitter();
  const located = once(gate, 'open').then((): [] => []);
  return { locate: () => located, goOn: () => void gate.emit('open') };
}

describe('[D6] an embedded member whose data has diverged', () => {
  it('is repaired transparently: calls wait, watches miss nothing, and locks are kept', async (t) => {
    const { locate, goOn } = heldUp();
    const members = await Members.start(t, 3, { locate, auth: { rootPassword: 'the password of root' } });
    const [sound, store] = [members.at(0), members.at(2)];
    const { id: formerId } = store.cluster.status();
    store.configure({ quotaBytes: 2 ** 25 + 1 });
    const seen: string[] = [];
    const follow = async (startRevision: number): Promise<void> => {
      for await (const { keyValue } of store.watch({ prefix: 'w/', startRevision })) seen.push(String(keyValue.key));
    };
    const { revision } = await store.kv.put('w/before', '');
    const following = assert.rejects(follow(revision), { code: 'stopped' });
    const held = await store.lock('held', { ttlMs: 600_000 });
    const wanted = await sound.lock('wanted', { ttlMs: 600_000 });
    const waiter = store.lock('wanted', { ttlMs: 600_000 });
    await waitUntil(() => store.metrics().watchers >= 3);

    flipBitInMemory(store, 'key');
    assert.deepEqual((await checkAt(sound)).differing, [formerId]);
    await members.traced(/^2 halted/);
    await sound.kv.put('w/meanwhile', '');
    await wanted.release();
    const calls = Promise.all([store.kv.get('key', { consistency: 'serializable' }), store.kv.put('w/waited', '')]);
    const ready = store.ready();
    await assert.rejects(store.kv.get('key', { deadlineMs: 1 }), { kind: 'unavailable' });
    assert.throws(() => store.executor.snapshot(), { code: 'busy' });
    goOn();

    assert.equal(String((await calls)[0]?.value), VALUE);
    await ready;
    await members.returned(2, formerId);
    assert.equal(store.executor.header.memberId, store.cluster.status().id);
    assert.equal(store.cluster.status().quotaBytes, 2 ** 25 + 1);
    await (await waiter).release();
    assert.equal(held.signal.aborted, false);
    await assert.rejects(sound.lock('held', { waitMs: 0 }), { kind: 'conflict' });
    await store.kv.put('w/after', '');
    await waitUntil(() => seen.includes('w/after'));
    assert.deepEqual(seen, ['w/before', 'w/meanwhile', 'w/waited', 'w/after']);
    assert.equal((await checkAt(store)).result, 'equal');

    // The second time within a day, the store ends, and stays closed.
    flipBitInMemory(store, 'key');
    await checkAt(sound);
    const message =
      /differs from that of the majority: .*; it is not repaired, because it was repaired at .*less than a day/;
    assert.match(String(await store.stopped), message);
    await following;
    await assert.rejects(store.kv.get('key'), { code: 'stopped' });
    await assert.rejects(members.open(2), { code: 'corrupt', message });
  });

  it('can be closed during its repair, and completes the repair on the next open()', async (t) => {
    const { locate, goOn } = heldUp();
    const members = await Members.start(t, 3, { locate });
    const [sound, store] = [members.at(0), members.at(2)];
    const { id: formerId } = store.cluster.status();
    flipBitInMemory(store, 'key');
    await checkAt(sound);
    await members.traced(/^2 halted/);
    const refused = assert.rejects(store.kv.put('a', 'b'), { code: 'stopped', outcome: 'rejected' });
    await store.close();
    await refused;
    assert.equal(await store.stopped, undefined);
    goOn();
    await members.open(2);
    await members.returned(2, formerId);
  });

  it('stops if `repair` is false, and is repaired when reopened with `repair: true`', async (t) => {
    const members = await Members.start(t, 3, { repair: false });
    const { id: formerId } = members.at(2).cluster.status();
    flipBitInMemory(members.at(2), 'key');
    await checkAt(members.at(0));
    assert.match(String(await members.at(2).stopped), /differs from that of the majority: check at index \d+$/);
    assert.ok(!existsSync(path.join(members.dirOf(2), 'repair.json')));
    await members.open(2, { repair: true });
    await members.returned(2, formerId);
  });

  it('is not repaired if no majority of members agrees on the data', async (t) => {
    const members = await Members.start(t, 3);
    const ids = (await members.at(0).cluster.members()).map(({ id }) => id);
    flipBitInMemory(members.at(1), 'key', 1);
    flipBitInMemory(members.at(2), 'key', 2);
    const { result, differing, stopped } = await checkAt(members.at(0));
    assert.deepEqual({ result, differing, stopped }, { result: 'different', differing: [], stopped: undefined });
    await waitUntil(() => members.at(0).cluster.status().alarms.length > 0);
    await assert.rejects(members.at(0).kv.put('a', 'b'), { code: 'corrupt' });
    // A damaged start is not repaired either, because the member would copy a state that is in doubt.
    await members.at(2).close();
    flipBitOf(VALUE, members.dirOf(2), 'wal');
    const aborted = new AbortController();
    const opening = assert.rejects(members.open(2, { signal: aborted.signal }), { code: 'stopped' });
    await members.traced(/^2 repair-waits the alarm CORRUPT is on/);
    aborted.abort();
    await opening;
    assert.deepEqual(
      (await members.at(0).cluster.members()).map(({ id }) => id),
      ids,
    );
    assert.ok(!members.events.some((event) => /halted|repair-set-aside/.test(event)));
  });
});
