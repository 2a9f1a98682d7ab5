/** Tests the shares of the room that rate limits may take. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type AuthChange, type Author, StateMachine, SYSTEM } from '@quorate/state-machine';
import { platform, put } from '@quorate/testkit/common/store';
import { hasSpaceForRateLimits } from '../../src/admission/rate-limit-memory.js';

let lease = 0n;

function newStore(): StateMachine {
  const store = new StateMachine(platform);
  store.raiseClusterVersion(7);
  return store;
}

/** Checks new names that begin with `name` until the room is used up. Returns the number of checks that fitted. */
function fill(store: StateMachine, name: string, kind: 'slots' | 'tokens', author: Author = SYSTEM): number {
  for (let count = 0; ; count++) {
    const key = `quorate/limits/${name}/${++lease}/${kind === 'tokens' ? 'bucket' : ''}`;
    const operation = put(key, '', { lease, update: { computation: undefined, ttlMs: 1_000, [kind]: 5 } });
    if (!hasSpaceForRateLimits(store, [operation], { bytes: 1e9, heapBytes: 100_000 - store.heapBytes }, author)) {
      return count;
    }
    assert.equal(store.apply({ operation, limits: undefined, timeMs: 0, author }).response.kind, 'put');
  }
}

test('window-based rate limiters may use 50% of the heap limit, and token buckets may use 55%', () => {
  for (const length of [10, 900]) {
    const store = newStore();
    fill(store, 'x'.repeat(length), 'slots');
    assert.ok(store.heapBytes > 48_000 && store.heapBytes < 52_000, `${store.heapBytes} bytes`);
    fill(store, 'x'.repeat(length), 'tokens');
    assert.ok(store.heapBytes > 53_000 && store.heapBytes < 57_000, `${store.heapBytes} bytes`);
  }
});

test('other users can still create rate limiters after one user exhausts the rate limiter memory', () => {
  const store = newStore();
  const change = (one: AuthChange): void =>
    assert.notEqual(store.apply({ operation: { kind: 'auth', ...one }, limits: undefined }).response.kind, 'error');
  for (const user of ['root', 'anna', 'bert', 'cleo', 'dora']) {
    change({ change: 'add-user', user, passwordHash: '' });
    change({ change: 'add-role', role: user });
    change({ change: 'grant-role', user, role: user });
    change({
      change: 'grant-permission',
      role: user,
      type: 'readwrite',
      key: `${user}/`,
      rangeEnd: `${user}0`,
    });
  }
  change({ change: 'enable', tokenKey: new Uint8Array(32) });
  const fillAs = (user: string, kind: 'slots' | 'tokens'): number =>
    fill(store, user, kind, { user, revision: store.auth.revision });
  fillAs('anna', 'slots');
  fillAs('anna', 'tokens');
  assert.ok(fillAs('bert', 'slots') > 10);
  assert.ok(fillAs('cleo', 'tokens') > 10);
  fillAs('dora', 'tokens');
  assert.ok(store.heapBytes < 66_000, `${store.heapBytes} bytes`);
});
