/** Tests that the store applies each number of a client's session once, and that all members keep the same results. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { rounds } from '@quorate/testkit/common/rounds';
import { apply, bytes, del, load, platform, put, range, serialise, text, txn } from '@quorate/testkit/common/store';
import * as fc from 'fast-check';
import {
  type Command,
  decodeCommand,
  decodeResponse,
  encodeCommand,
  encodeResponse,
  hasTimestamp,
  type RequestId,
  type Response,
  StateMachine,
  stampTime,
  withAuthor,
  withRequestId,
} from '../../src/index.js';
import { CACHED_RESULT_BYTES_MAX, CACHED_RESULT_KEYS_MAX } from '../../src/write/cached-results.js';
import { SESSION_BYTES_MAX, SESSION_IDLE_TIMEOUT_MS, SESSIONS_BYTES_MAX } from '../../src/write/sessions.js';
import { anyCommand, atTime } from '../arbitraries.js';

const NOW_MS = 1_800_000_000_000;
const INCREMENT = put('count', '1', { update: { computation: 'increment', ttlMs: 0 } });
const LOST = { kind: 'error', code: 'session-lost' };

function date(store: StateMachine, second: number): void {
  store.dates.record(second, store);
  store.deduplicator.expire();
}

function newStore(): StateMachine {
  const store = new StateMachine(platform, { markedKeysMin: 3 });
  store.raiseClusterVersion(7);
  date(store, NOW_MS / 1000);
  return store;
}

function requestIdOf(fields: Partial<RequestId> = {}): RequestId {
  return { session: 1, sinceMs: NOW_MS, number: 0, lowest: 0, nonce: 7, ...fields };
}

function send(
  store: StateMachine,
  operation: Command['operation'],
  fields?: Partial<RequestId>,
  user?: string,
): Response {
  const author = user === undefined ? undefined : { user, revision: store.auth.revision };
  return store.apply({ operation, limits: undefined, requestId: requestIdOf(fields), author }).response;
}

const countOf = (store: StateMachine): string => text(store.get('count')?.value ?? bytes('0'));
const copyOf = (store: StateMachine): StateMachine => load(serialise(store.freeze()), 37);
const encoded = (response: Response): number[] => [...encodeResponse(platform, response)];

function enableAuth(store: StateMachine): void {
  apply(store, { kind: 'auth', change: 'add-role', role: 'root' });
  for (const user of ['root', 'other']) {
    apply(store, { kind: 'auth', change: 'add-user', user, passwordHash: '' });
    apply(store, { kind: 'auth', change: 'grant-role', user, role: 'root' });
  }
  assert.equal(apply(store, { kind: 'auth', change: 'enable', tokenKey: new Uint8Array(32) }).kind, 'auth');
}

test('a retried write returns the original result and is not applied again', () => {
  const store = newStore();
  const first = send(store, INCREMENT);
  send(store, INCREMENT, { number: 1 });
  for (const member of [store, copyOf(store)]) {
    const { response, events } = member.apply({ operation: INCREMENT, limits: undefined, requestId: requestIdOf() });
    assert.deepEqual([encoded(response), events], [encoded(first), []]);
    assert.deepEqual([countOf(member), member.revision, member.keyCount], ['2', 3, 1]);
  }
});

test('a retry returns the original error, even if the write could now succeed', () => {
  const store = newStore();
  const leased = put('key', 'value', { lease: 5n });
  const final = { kind: 'error', code: 'lease-not-found', isFinal: true };
  assert.deepEqual(decodeResponse(platform, encodeResponse(platform, send(store, leased))), final);
  apply(store, { kind: 'lease-grant', lease: 5n, ttlSeconds: 10, timeMs: 0 });
  assert.deepEqual([send(store, leased), store.keyCount], [final, 0]);
});

test("a request is rejected if its number is below the client's lowest pending request number", () => {
  const store = newStore();
  send(store, INCREMENT);
  send(store, INCREMENT, { number: 2, lowest: 2 });
  assert.deepEqual([send(store, INCREMENT), send(store, INCREMENT, { number: 1 }), countOf(store)], [LOST, LOST, '2']);
});

test('an idle session expires and cannot be revived', () => {
  const store = newStore();
  send(store, INCREMENT);
  date(store, (NOW_MS + SESSION_IDLE_TIMEOUT_MS) / 1000 - 1);
  assert.equal(store.deduplicator.sessions.count, 1);
  for (const laterMs of [SESSION_IDLE_TIMEOUT_MS, 100 * SESSION_IDLE_TIMEOUT_MS]) {
    date(store, (NOW_MS + laterMs) / 1000);
    assert.deepEqual([store.deduplicator.sessions.bytes, send(copyOf(store), INCREMENT)], [0, LOST]);
  }
  assert.equal(
    send(store, INCREMENT, { session: 2, sinceMs: store.deduplicator.newSessionStartMs(undefined) }).kind,
    'put',
  );
});

test('a session whose start time is too far in the future is rejected', () => {
  assert.deepEqual(send(newStore(), INCREMENT, { sinceMs: NOW_MS + 61_000 }), LOST);
});

test('a different write that reuses a request number is rejected, not silently dropped', () => {
  const store = newStore();
  send(store, INCREMENT);
  assert.deepEqual(
    [send(store, INCREMENT, { nonce: 8 }), send(store, del('count')), countOf(store)],
    [LOST, LOST, '1'],
  );
});

test('a retried write is applied only once even if its result was too large to cache', () => {
  const store = newStore();
  for (let at = 0; at <= CACHED_RESULT_KEYS_MAX; at++) apply(store, put(`many/${at}`, ''));
  apply(store, put('large', 'x'.repeat(CACHED_RESULT_BYTES_MAX)));
  for (const [number, read] of [
    range('many/', 'many0'),
    range('large'),
    range('a', 'd', { sortTarget: 'value' }),
  ].entries()) {
    const write = txn([], [INCREMENT, read]);
    assert.equal(send(store, write, { number }).kind, 'txn');
    assert.deepEqual(send(store, write, { number }), { kind: 'error', code: 'result-not-kept' });
  }
  assert.equal(countOf(store), '3');
});

test('the oldest cached results are evicted if a client never acknowledges them', () => {
  const store = newStore();
  const write = put('key', 'x'.repeat(50_000), { returnPrevious: true });
  for (let number = 0; number < 100; number++) send(store, write, { number });
  assert.ok(store.deduplicator.sessions.bytes <= SESSION_BYTES_MAX);
  assert.deepEqual([send(store, write).kind, send(store, write, { number: 99 }).kind], ['error', 'put']);
  assert.equal(store.revision, 101);
});

test("a user who opens too many sessions does not evict other users' sessions", () => {
  const store = newStore();
  enableAuth(store);
  const first = send(store, INCREMENT, {}, 'other');
  const write = put('key', 'x'.repeat(50_000), { returnPrevious: true });
  for (let session = 1; session < 400; session++) send(store, write, { session, sinceMs: NOW_MS + session }, 'root');
  assert.ok(store.deduplicator.sessions.bytes <= SESSIONS_BYTES_MAX);
  assert.deepEqual(send(store, write, { session: 1, sinceMs: NOW_MS + 1 }, 'root'), LOST);
  assert.deepEqual(encoded(send(store, INCREMENT, {}, 'other')), encoded(first));
  assert.equal(send(store, INCREMENT, { session: 2 }, 'other').kind, 'put');
  assert.equal(copyOf(store).stateHash(), store.stateHash());
});

test('an anonymous write is not applied twice if authentication is enabled before its retry', () => {
  const store = newStore();
  send(store, INCREMENT);
  enableAuth(store);
  assert.deepEqual([send(store, INCREMENT, {}, 'root'), countOf(store)], [LOST, '1']);
});

test("deleting and recreating a user discards only that user's cached results", () => {
  const store = newStore();
  enableAuth(store);
  const asRoot = (operation: Command['operation']): Response =>
    store.apply({ operation, limits: undefined, author: { user: 'root', revision: store.auth.revision } }).response;
  const first = send(store, INCREMENT, {}, 'root');
  send(store, INCREMENT, {}, 'other');
  assert.equal(asRoot({ kind: 'auth', change: 'delete-user', user: 'root' }).kind, 'error');
  asRoot({ kind: 'auth', change: 'delete-user', user: 'other' });
  asRoot({ kind: 'auth', change: 'add-user', user: 'other', passwordHash: '' });
  asRoot({ kind: 'auth', change: 'grant-role', user: 'other', role: 'root' });
  for (const member of [copyOf(store), store]) {
    assert.deepEqual([send(member, INCREMENT, {}, 'other'), countOf(member)], [LOST, '2']);
    assert.deepEqual(encoded(send(member, INCREMENT, {}, 'root')), encoded(first));
    send(member, INCREMENT, { sinceMs: member.deduplicator.newSessionStartMs('other') }, 'other');
    assert.equal(countOf(member), '3');
  }
});

test('no result is cached when a user deletes their own account', () => {
  const store = newStore();
  enableAuth(store);
  assert.equal(send(store, { kind: 'auth', change: 'delete-user', user: 'other' }, {}, 'other').kind, 'auth');
  assert.deepEqual([store.deduplicator.sessions.count, store.deduplicator.sessions.bytes], [0, 0]);
});

test('a delete with a request id succeeds when the store is full', () => {
  const store = newStore();
  apply(store, put('key', 'value'));
  apply(store, { kind: 'alarm', action: 'activate', alarm: 'no-space', member: 1 });
  const deleted = { kind: 'delete', revision: 3, deleted: 1, previous: [] };
  assert.deepEqual([send(store, del('key')), send(store, del('key'))], [deleted, deleted]);
});

test('cluster version 6 uses the snapshot format that release 0.6.0 can read', () => {
  const store = new StateMachine(platform);
  store.raiseClusterVersion(6);
  assert.deepEqual([serialise(store.freeze())[4], serialise(newStore().freeze())[4]], [7, 8]);
});

test('an encoded command can still be timestamped after a request id is added', () => {
  const property = fc.property(anyCommand, (command) => {
    const [requestId, author] = [requestIdOf({ number: 300, lowest: 2 }), { user: 'name', revision: 3 }];
    const plain = encodeCommand(platform, command);
    const numbered = withAuthor(platform, withRequestId(platform, plain, requestId), author);
    assert.deepEqual([...numbered], [...encodeCommand(platform, { ...command, requestId, author })]);
    assert.equal(hasTimestamp(numbered), hasTimestamp(plain));
    stampTime(numbered, 99);
    const stamped = encodeCommand(platform, { ...(atTime(command, 99) ?? command), requestId, author });
    assert.deepEqual(decodeCommand(platform, numbered), decodeCommand(platform, stamped));
  });
  fc.assert(property, { numRuns: rounds(300) });
});

test('request ids do not change results, and all members keep identical session state', () => {
  const property = fc.property(fc.array(fc.tuple(anyCommand, fc.nat(5)), { maxLength: 40, size: 'max' }), (steps) => {
    const [plain, asked] = [newStore(), newStore()];
    let follower = newStore();
    for (const [number, [command, event]] of steps.entries()) {
      const numbered = { ...command, requestId: requestIdOf({ number }) };
      const expected = plain.apply(command).response;
      const first = asked.apply(numbered, 1000, true).response;
      assert.deepEqual(encoded(first), encoded(expected.kind === 'error' ? { ...expected, isFinal: true } : expected));
      follower.apply(numbered, 0);
      if (event === 0) follower = copyOf(follower);
      if (event === 1) follower.sweep(100);
      assert.equal(follower.stateHash(), asked.stateHash());
      const again = follower.apply(numbered, 0).response;
      if (again.kind !== 'error' || again.code !== 'result-not-kept') assert.deepEqual(encoded(again), encoded(first));
      assert.deepEqual(follower.hash(), plain.hash());
    }
  });
  fc.assert(property, { numRuns: rounds(200) });
});
