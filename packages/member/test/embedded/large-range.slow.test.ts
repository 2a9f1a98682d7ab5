/** Tests that a read of many keys does not block the member's host program. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { test } from 'node:test';
import { setImmediate as setImmediatePromise } from 'node:timers/promises';
import { promisify } from 'node:util';
import { nodePlatform } from '@quorate/io/node';
import { putOf, rangeOf, StateMachine } from '@quorate/state-machine';
import { longResultOf } from '../../src/embedded/long-results.js';
import { openStandalone } from '../../src/index.js';

/** Enough keys to split the read into at least ten time slices, even on a fast CPU. */
const KEYS = 30_000;

test('a large range read neither blocks nor sees concurrent writes', async () => {
  const member = openStandalone();
  const { kv } = member;
  await Promise.all(Array.from({ length: KEYS }, (_, index) => kv.put(`k${index}`, `${index}`)));
  const { revision } = await kv.range({ limit: 1 });
  let turns = 0;
  let writes = Promise.resolve<unknown>(undefined);
  let timer = setImmediate(function next() {
    turns += 1;
    writes = kv.delete('k9999');
    timer = setImmediate(next);
  });
  const answer = await kv.range({ prefix: 'k' });
  clearImmediate(timer);
  await writes;
  assert.ok(turns > 1, `${turns} turns of the event loop`);
  assert.deepEqual([answer.revision, answer.count, answer.keyValues.length], [revision, KEYS, KEYS]);
  assert.deepEqual(answer.keyValues.at(-1)?.value.toString(), '9999');
  await assert.rejects(kv.range({ revision: revision + 1e6 }), { code: 'future-revision' });
  await assert.rejects(kv.range({ signal: AbortSignal.timeout(0), prefix: 'k', revision: revision - 1 }), {
    code: 'cancelled',
  });
  await member.close();
});

test('a rangeInSlices() reader throws if next() is called after release()', async () => {
  const member = openStandalone();
  await member.kv.put('a', '1');
  const slices = member.executor.store().rangeInSlices(rangeOf('a', 'b'));
  assert.ok(!('kind' in slices));
  slices.release();
  assert.throws(() => slices.next(), /has been released/);
  await member.close();
});

test('a deletion that returns many previous values does not block other work', async () => {
  const member = openStandalone();
  const { kv } = member;
  await Promise.all(Array.from({ length: KEYS }, (_, index) => kv.put(`k${index}`, `${index}`)));
  const deletion = kv.deleteRange({ prefix: 'k', previous: true }).then((result) => ({ result }));
  let turns = 0;
  let ended;
  for (; ended === undefined; turns += 1) {
    ended = await Promise.race([deletion, setImmediatePromise()]);
    await kv.put('k9999', 'later');
  }
  const { deleted, previous } = ended.result;
  assert.ok(turns > 5, `${turns} turns of the event loop`);
  assert.deepEqual([deleted, previous.length, previous.at(-1)?.value.toString()], [KEYS, KEYS, '9999']);
  await member.close();
});

test('a delete reports `answer-too-large` if the previous values that it returns do not fit in the heap', async () => {
  const store = new StateMachine(nodePlatform);
  for (let index = 0; index < KEYS; index++) {
    store.apply({ operation: putOf(`k${index}`, new Uint8Array(1)), limits: undefined });
  }
  const operation = { kind: 'delete', key: 'k', rangeEnd: 'l', returnPrevious: true } as const;
  const { response, walks = new Map() } = store.apply({ operation, limits: undefined }, KEYS - 1, true);
  await assert.rejects(longResultOf({ response, walks }, KEYS - 1), { code: 'answer-too-large' });
  assert.deepEqual([store.keyCount, store.viewCount], [0, 0]);
});

test('a read-only transaction is refused if its results do not fit in the heap', async () => {
  const program = `
    import { op, openStandalone } from '${new URL('../../src/index.js', import.meta.url).href}';
    const store = openStandalone();
    await store.txn().do(...Array.from({ length: 5_000 }, (_, at) => op.put('k' + at, ''))).commit();
    const reads = Array.from({ length: 500 }, () => op.range({ prefix: 'k' }));
    await store.txn().do(...reads).commit().catch(({ code }) => console.log(code));
  `;
  const flags = ['--max-old-space-size=128', '--input-type=module', '--eval', program];
  assert.equal((await promisify(execFile)(process.execPath, flags)).stdout, 'answer-too-large\n');
});
