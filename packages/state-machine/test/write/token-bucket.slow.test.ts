/** Tests the put that checks a token bucket. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { rounds } from '@quorate/testkit/common/rounds';
import { load, platform, put, serialise, text } from '@quorate/testkit/common/store';
import * as fc from 'fast-check';
import { type Command, costOf, decodeCommand, encodeCommand, type Response, StateMachine } from '../../src/index.js';
import { precheckRateLimits } from '../../src/write/limit-check.js';

const KEY = 'quorate/limits/a/bucket';
let lastLease = 0n;

function take(tokens: number, ttlMs: number, timeMs = 0): Command {
  lastLease += 1n;
  const operation = put(KEY, '', { lease: lastLease, update: { computation: undefined, ttlMs, tokens } });
  return { operation, limits: undefined, timeMs };
}

function newStore(): StateMachine {
  const store = new StateMachine(platform);
  store.raiseClusterVersion(7);
  return store;
}

function answerIn(response: Response): number {
  assert.ok(response.kind === 'put' && response.value !== undefined);
  return Number(text(response.value));
}

test('a token bucket matches a reference model for randomly timed requests', () => {
  const pauses = fc.array(fc.oneof(fc.constant(0), fc.nat(20), fc.nat(400)), { size: 'large' });
  const property = fc.property(
    fc.integer({ min: 1, max: 12 }),
    fc.integer({ min: 1, max: 500 }),
    pauses,
    (count, perMs, all) => {
      let store = newStore();
      // A token has `perMs` parts, and each millisecond adds `count` parts.
      let [parts, timeMs] = [count * perMs, 0];
      for (const [at, pauseMs] of all.entries()) {
        timeMs += pauseMs;
        parts = Math.min(count * perMs, parts + pauseMs * count);
        const isAllowed = parts >= perMs;
        if (isAllowed) parts -= perMs;
        const command = decodeCommand(platform, encodeCommand(platform, take(count, perMs, timeMs)));
        const [early, revision] = [precheckRateLimits(store, command, timeMs), store.revision];
        const { response } = store.apply(command);
        assert.equal(answerIn(response), isAllowed ? Math.floor(parts / perMs) : -Math.ceil((perMs - parts) / count));
        assert.deepEqual(early, isAllowed ? undefined : response);
        assert.deepEqual([store.revision - revision, store.keyCount, store.leaseCount], [isAllowed ? 1 : 0, 1, 1]);
        if (at % 16 === 15) store = load(serialise(store.freeze()));
      }
    },
  );
  fc.assert(property, { numRuns: rounds(150) });
});

test('a token bucket with the maximum capacity counts tokens without rounding errors', () => {
  const store = newStore();
  const { bytes } = store;
  assert.equal(answerIn(store.apply(take(Number.MAX_SAFE_INTEGER, 9e12)).response), Number.MAX_SAFE_INTEGER - 1);
  const data = encodeCommand(platform, take(Number.MAX_SAFE_INTEGER, 9e12));
  assert.ok(store.bytes - bytes <= costOf(platform, data, () => 0).bytes);
  assert.equal(answerIn(store.apply(take(Number.MAX_SAFE_INTEGER, 9e12)).response), Number.MAX_SAFE_INTEGER - 2);
  assert.equal(data[0], 7);
});

test('a token bucket is treated as full if its stored value is invalid', () => {
  for (const value of ['', 'text', '0/0/0', '1/1000/0']) {
    const store = newStore();
    store.apply({ operation: put(KEY, value), limits: undefined });
    assert.deepEqual(
      [0, 0, 0].map(() => answerIn(store.apply(take(2, 1_000)).response)),
      [1, 0, -500],
    );
  }
});
