/** Tests counting the keys at an earlier revision. Paginated range responses include this count. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { apply, del, platform, put, range, sweepAll, txn } from '@quorate/testkit/common/store';
import { StateMachine } from '../../src/index.js';

const KEYS = 3000;

/** Returns a deterministic pseudo-random generator. */
function draws(): (below: number) => number {
  let state = 1;
  return (below) => {
    state = (state * 48_271) % 2_147_483_647;
    return state % below;
  };
}

test('a paginated read at a past revision reports the key count as of that revision', () => {
  const store = new StateMachine(platform);
  const draw = draws();
  const key = (): string => `k${draw(KEYS)}`;
  const change = (): void => {
    const kind = draw(3);
    if (kind === 0) apply(store, del(key()));
    else if (kind === 1) apply(store, put(key(), 'v'));
    else apply(store, txn([], [put(`a${key()}`, 'v'), del(key()), del(key())]));
  };
  for (let i = 0; i < KEYS; i++) change();
  // Take the expected counts from frozen (read-only) views of the store. A view counts its keys one by one, which makes
  // it a reliable reference.
  const views = [0, 1, 2].map(() => {
    for (let i = 0; i < 700; i++) change();
    return store.freeze();
  });
  const expectCounts = (): void => {
    for (const view of views) {
      for (const from of ['a', `k${draw(KEYS)}`, 'k5']) {
        const page = range(from, 'l', { revision: view.revision, limit: 10 });
        const [answer, expected] = [store.range(page), view.range(page)];
        assert.ok(answer.kind === 'range' && expected.kind === 'range');
        assert.deepEqual([answer.count, answer.more], [expected.count, expected.more]);
        const all = store.range({ ...page, countOnly: true });
        assert.equal(all.kind === 'range' && all.count, expected.count);
      }
    }
  };
  // The first rounds test a limit: so many keys have changed since the requested revision that a single read cannot
  // examine all changes.
  for (let round = 0; round < 20; round++) {
    expectCounts();
    for (let i = 0; i < 50; i++) change();
    if (round === 5) apply(store, del('k1', 'k3'));
    if (round === 10) {
      views.shift()?.release();
      apply(store, { kind: 'compact', revision: views[0]?.revision ?? 0 });
      sweepAll(store);
    }
  }
  for (const view of views) view.release();
});

test('paginating over deleted keys at a past revision does not rescan all keys for each page', () => {
  const store = new StateMachine(platform);
  const keys = 20_000;
  for (let i = 0; i < keys; i++) apply(store, put(`k${i}`, ''));
  const { revision } = store;
  apply(store, del('k', 'l'));
  let [from, work] = ['k', 0];
  for (let remaining = keys; remaining > 0; remaining -= 1000) {
    const walk = store.walkRange(range(from, 'l', { revision, limit: 1000 }));
    assert.ok(!('kind' in walk));
    while (!walk.isDone) if (walk.step()) from = `${walk.key}\0`;
    assert.deepEqual([walk.count, walk.more], [remaining, remaining > 1000]);
    work += walk.work;
  }
  assert.ok(work < 5 * keys, `${work} steps`);
});
