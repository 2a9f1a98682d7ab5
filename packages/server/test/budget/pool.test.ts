/** Tests the rules by which callers share a pool. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Budget, budgetForHeap } from '../../src/budget/budget.js';
import { type Allocation, type AllocationState, type CallerIdentity, Pool, STALLED_MS } from '../../src/budget/pool.js';
import { Reservation } from '../../src/budget/reservation.js';
import { UnreadResponses } from '../../src/budget/unread.js';

/** Suffix of a name that asks for a watch. */
const WATCH = ' watches';
const whoIs = (name: string): CallerIdentity => ({
  name: name.replace(WATCH, ''),
  isUnauthenticated: name.startsWith('?'),
});

const refusal = (limit: number): string => `allows ${limit}`;

function scene(headroom = 0) {
  const pool = new Pool(100, { headroom, unauthenticatedMax: () => 20, refusal });
  const evicted: Allocation[] = [];
  /** Returns the hold, or the refusal. */
  const take = (
    name: string,
    amount: number,
    state: AllocationState = 'standing',
    verified = (): string => name,
  ): Allocation | string => {
    const evict = (): void => {
      evicted.push(hold);
      pool.release(hold);
    };
    const hold: Allocation = pool.open(whoIs(name), { isShared: false, identify: () => whoIs(verified()), evict });
    if (name.endsWith(WATCH)) pool.markForWatch(hold);
    const reason = pool.resize(hold, amount);
    if (reason === undefined) hold.enter(state);
    else pool.release(hold);
    return reason ?? hold;
  };
  const fill = (name: string, state?: AllocationState): Allocation[] => {
    const holds: Allocation[] = [];
    for (let hold = take(name, 10, state); typeof hold !== 'string'; hold = take(name, 10, state)) holds.push(hold);
    return holds;
  };
  return { pool, evicted, take, fill };
}

test('[G1] releasing an allocation twice frees its memory only once', () => {
  const { pool, take } = scene();
  const hold = take('a', 30) as Allocation;
  take('b', 10);
  pool.move(hold, whoIs('b'));
  assert.equal(pool.used, 40);
  pool.release(hold);
  pool.release(hold);
  assert.equal(pool.used, 10);
});

test('[G2] a caller that has filled the pool must give up half of it when a second caller needs memory', () => {
  const { evicted, fill, take } = scene();
  const annas = fill('anna');
  assert.equal(annas.length, 10);
  assert.equal(take('anna', 1), 'allows 100');
  assert.equal(fill('bert').length, 5);
  assert.deepEqual(evicted, annas.slice(5).toReversed());
});

test('[G2] a caller that uses little memory can slightly exceed the pool limit when nothing can be evicted', () => {
  const { evicted, fill } = scene(1 / 4);
  fill('anna', 'working');
  assert.equal(fill('bert').length, 2);
  assert.deepEqual(evicted, []);
});

test('a full pool evicts stalled requests rather than exceeding its limit', () => {
  const { evicted, fill, take, pool } = scene(1 / 4);
  const [first, second] = fill('anna', 'waiting') as [Allocation, Allocation];
  for (const hold of [first, second]) hold.sinceMs -= STALLED_MS;
  take('bert', 10);
  take('anna', 10);
  assert.deepEqual([evicted, pool.used], [[first, second], 100]);
});

test('when unauthenticated callers reach their memory limit, their oldest allocation is evicted', () => {
  const { evicted, take, pool } = scene();
  const [first] = [take('?a', 10), take('?a', 10)];
  assert.equal(take('?b', 21), 'allows 20');
  take('?a', 10);
  assert.deepEqual([evicted, pool.used], [[first], 20]);
});

test('memory allocated before a login is charged to the user after the login', () => {
  const { evicted, take } = scene();
  let name = '?a';
  const stream = take('?a', 20, 'standing', () => name) as Allocation;
  name = 'anna';
  take('?a', 20);
  assert.deepEqual([evicted, stream.account?.identity.name], [[], 'anna']);
});

test('a burst of requests does not evict the watches of a caller that uses little memory', () => {
  for (const first of ['anna', 'carl']) {
    const { evicted, fill, take } = scene(1 / 4);
    take('anna watches', 5);
    fill(first, 'working');
    fill('bert', 'working');
    take('dora', 10, 'working');
    for (const name of ['anna', 'emil', 'emil watches']) assert.equal(take(name, 1), 'allows 100');
    assert.deepEqual(evicted, []);
  }
});

test('[G3] requests are still accepted when watches fill the memory pool, and no watch is evicted', () => {
  const { evicted, fill } = scene(1 / 4);
  fill('anna watches');
  assert.equal(fill('bert watches').length, 5);
  evicted.length = 0;
  assert.equal(fill('anna', 'working').length, 2);
  assert.deepEqual([fill('carl', 'working'), evicted], [[], []]);
});

test('an exhausted memory budget is reported once rather than for every rejected request', () => {
  const reasons: string[] = [];
  const budget = new Budget({
    requestsMax: 1,
    connectionsMax: 1,
    receiveTimeoutMs: 1,
    bytesMax: 10,
    onFull: (reason) => reasons.push(reason),
  });
  const refusals = [11, 12].map((bytes) =>
    Reservation.open(budget.reservationOptionsOf({ host: 'a' }), bytes, { evict: assert.fail }),
  );
  assert.deepEqual(reasons, refusals.slice(1));
});

test('the memory budget scales with the heap limit', () => {
  const MIB = 1024 * 1024;
  assert.deepEqual(
    [64, 176, 4160, Infinity].map((heap) => budgetForHeap(heap * MIB) / MIB),
    [16, 28, 1024, 4096],
  );
});

test('a flood of unauthenticated requests leaves enough memory for a small login request', () => {
  const { fill, take } = scene(1 / 4);
  fill('?flood', 'working');
  assert.notEqual(typeof take('?login', 5, 'working'), 'string');
  assert.equal(take('?another', 1), 'allows 20');
});

test("[G4] a disconnected client's request counts against the memory budget until the handler finishes", () => {
  const pool = new Pool(100, { headroom: 0, unauthenticatedMax: () => 0, refusal: () => 'full' });
  const ledgers = { requests: pool, unread: new UnreadResponses(100), scheduleTimeoutCheck: () => {} };
  const claim = Reservation.empty(
    { budget: ledgers, pool, identity: { name: 'a', isUnauthenticated: false } },
    { evict: () => {} },
  );
  claim.keep(40);
  const endHandler = claim.pin();
  claim.release();
  assert.equal(pool.used, 40);
  endHandler();
  assert.equal(pool.used, 0);
});
