/** Tests that StateMachine.applyPlainPut() does exactly what decodeCommand() and StateMachine.apply() do. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { rounds } from '@quorate/testkit/common/rounds';
import { del, platform, put } from '@quorate/testkit/common/store';
import * as fc from 'fast-check';
import {
  type ApplyResult,
  type Command,
  encodeCommand,
  PlainPutReader,
  StateMachine,
  SYSTEM,
  tryDecodeCommand,
} from '../../src/index.js';

const NOW_MS = 1_800_000_000_000;
const key = fc.constantFrom('a', 'b', 'c', 'd', 'k'.repeat(200), '');
const lease = fc.bigInt(1n, 12n);
const requestId = fc
  .record({
    session: fc.nat(1),
    sinceMs: fc.constantFrom(NOW_MS, NOW_MS, NOW_MS, 0),
    lowest: fc.nat(2),
    ahead: fc.nat(12),
    nonce: fc.nat(1),
  })
  .map(({ ahead, ...fields }) => ({ ...fields, number: fields.lowest + ahead }));
const author = fc.constantFrom<Command['author']>(
  undefined,
  SYSTEM,
  { user: 'root', revision: 99 },
  { user: 'nobody', revision: 99 },
);

const plainPut: fc.Arbitrary<Command> = fc
  .record({
    name: key,
    value: fc.constantFrom('', '1', '22', 'v'.repeat(130), 'v'.repeat(66_000)),
    returnPrevious: fc.boolean(),
    ttlMs: fc.constantFrom(0, 0, 0, 5, 60_000, 2 ** 53 - 1),
    id: lease,
    timeMs: fc.nat(100),
    requestId: fc.option(requestId, { nil: undefined, freq: 3 }),
    author,
  })
  .map(({ name, value, returnPrevious, ttlMs, id, timeMs, ...rest }) => {
    const lasting = ttlMs === 0 ? {} : { lease: id, update: { computation: undefined, ttlMs } };
    return { operation: put(name, value, { returnPrevious, ...lasting }), limits: undefined, timeMs, ...rest };
  });

/** Commands that change what a put finds: shared leases, keys that are deleted lazily, alarms and users. */
const other: fc.Arbitrary<Command> = fc
  .oneof(
    fc.tuple(key, lease).map(([name, id]): Command['operation'] => put(name, 'x', { lease: id })),
    lease.map((id): Command['operation'] => ({ kind: 'lease-grant', lease: id, ttlSeconds: 9, timeMs: 0 })),
    lease.map((id): Command['operation'] => ({ kind: 'lease-revoke', lease: id })),
    fc.constantFrom<Command['operation']>(
      del('a'),
      { kind: 'delete', key: 'b', rangeEnd: 'z', returnPrevious: false },
      { kind: 'alarm', action: 'activate', alarm: 'no-space', member: 1 },
      { kind: 'alarm', action: 'deactivate', alarm: 'no-space', member: 1 },
      { kind: 'auth', change: 'enable', tokenKey: new Uint8Array(32) },
    ),
  )
  .map((operation) => ({ operation, limits: undefined, author: SYSTEM }));

function newStore(collectEvents: boolean): StateMachine {
  const store = new StateMachine(platform, { collectEvents, markedKeysMin: 2 });
  store.raiseClusterVersion(7);
  store.dates.record(NOW_MS / 1000, store);
  store.deduplicator.expire();
  for (const operation of [
    { kind: 'auth', change: 'add-role', role: 'root' },
    { kind: 'auth', change: 'add-user', user: 'root', passwordHash: '' },
    { kind: 'auth', change: 'grant-role', user: 'root', role: 'root' },
  ] as const) {
    store.apply({ operation, limits: undefined });
  }
  return store;
}

/** Drops the fields that are undefined, and makes every array of bytes comparable. */
function comparable(value: unknown): string | undefined {
  return JSON.stringify(value, (_, field: unknown) => {
    if (field instanceof Uint8Array) return Buffer.from(field).toString('latin1');
    return typeof field === 'bigint' ? String(field) : field;
  });
}

const outcomeOf = ({ response, events }: ApplyResult): string | undefined => comparable([response, events]);

test('the fast path and the general path give the same results, events and state', () => {
  const taken = new Set<string>();
  const commands = fc.array(fc.oneof(plainPut, plainPut, other), { maxLength: 40, size: 'max' });
  const property = fc.property(commands, fc.boolean(), (all, hasEvents) => {
    const [general, leader, follower] = [newStore(hasEvents), newStore(hasEvents), newStore(false)];
    for (const sent of all) {
      const bytes = encodeCommand(platform, sent);
      const command = tryDecodeCommand(platform, bytes) as Command;
      const fast = leader.applyPlainPut(bytes, 0, bytes.length);
      if (fast !== undefined) taken.add(`${bytes[1]} ${bytes[command.timeMs === undefined ? 3 : 11]}`);
      assert.equal(outcomeOf(fast ?? leader.apply(command)), outcomeOf(general.apply(command)));
      if (follower.applyPlainPut(bytes, 0, bytes.length, false) === undefined) follower.apply(command, 0);
    }
    for (const store of [leader, follower]) {
      store.checkInvariants();
      assert.deepEqual([store.stateHash(), store.timeMs], [general.stateHash(), general.timeMs]);
    }
  });
  fc.assert(property, { numRuns: 200, seed: 47 });
  assert.equal(
    taken.size,
    3 * 2 * 2 * 2,
    'each kind of author, with and without a request id, a TTL and the previous pair',
  );
  fc.assert(property, { numRuns: rounds(150) });
});

test('PlainPutReader agrees with the general decoder on both valid and corrupted puts', () => {
  const reader = new PlainPutReader(platform);
  const damage = fc.array(
    fc.tuple(fc.integer({ min: -30, max: 14 }), fc.constantFrom(0, 1, 2, 3, 6, 7, 8, 24, 32, 0x80, 0xff)),
    { maxLength: 2 },
  );
  const property = fc.property(plainPut, damage, fc.constantFrom(0, 0, 1, 9), (command, damages, cut) => {
    const bytes = encodeCommand(platform, command);
    assert.notEqual(reader.read(bytes, 0, bytes.length), undefined);
    for (const [at, byte] of damages) bytes[at < 0 ? bytes.length + at : at] = byte;
    const end = Math.max(0, bytes.length - cut);
    const read = reader.read(bytes, 0, end);
    if (read !== undefined) {
      assert.equal(comparable(read), comparable(tryDecodeCommand(platform, bytes.subarray(0, end))));
    }
  });
  fc.assert(property, { numRuns: rounds(3_000) });
});
