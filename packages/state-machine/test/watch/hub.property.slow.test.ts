/**
 * Checks the watch hub against a simple rule. A watcher receives every event in its key range that passes its filters,
 * from its start revision on, in order and exactly once. All events of one revision arrive in one call. The only
 * exception is compaction: the watcher may instead be told that the next revision it needs has been compacted.
 *
 * The test mixes random commands, watchers, compactions, sweeps and snapshots. Some sinks (the receivers of events) are
 * slow, and some call the hub from inside their callbacks. The hub's work limits are so small that it has to split
 * every task into several steps.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { rounds } from '@quorate/testkit/common/rounds';
import { del, load, platform, put, serialise, txn } from '@quorate/testkit/common/store';
import * as fc from 'fast-check';
import {
  type Command,
  type KeyRange,
  StateMachine,
  type StoreEvent,
  type StoreOptions,
  type WatchEvent,
  type Watcher,
  WatchHub,
  type WatchLimits,
  type WatchOptions,
  type WatchSink,
} from '../../src/index.js';
import { anyCommand, anyRange } from '../arbitraries.js';
import { showEvent } from './support.js';

/**
 * These options make the store treat even two keys as a bulk deletion, for which it produces events only for watched
 * keys.
 */
const STORE_OPTIONS: StoreOptions = { slabBytes: 256, collectEvents: false, markedKeysMin: 2 };

type Act = 'open' | 'close-self' | 'close-other' | 'resume-other' | 'poll';

type Step =
  | { readonly do: 'apply'; readonly commands: readonly Command[] }
  /** A group of test steps. The watch hub buffers the events from all these steps and delivers them together. */
  | { readonly do: 'turn'; readonly steps: readonly Step[] }
  | {
      readonly do: 'watch';
      readonly options: WatchOptions;
      readonly back: number;
      readonly capacity: number;
      readonly acts: readonly Act[];
    }
  | { readonly do: 'resume'; readonly pick: number; readonly capacity: number }
  | { readonly do: 'close'; readonly pick: number }
  | { readonly do: 'poll'; readonly budget: number }
  | { readonly do: 'compact'; readonly back: number }
  | { readonly do: 'sweep'; readonly keysMax: number }
  | { readonly do: 'install'; readonly commands: readonly Command[]; readonly compactBack: number };

const isCovering = ({ key, rangeEnd }: KeyRange): boolean =>
  rangeEnd === undefined || rangeEnd === '\0' || key < rangeEnd;

const anyWatch: fc.Arbitrary<Step> = fc
  .record({
    keys: fc.oneof(
      { weight: 3, arbitrary: anyRange.filter(isCovering) },
      { weight: 1, arbitrary: fc.constant({ key: '', rangeEnd: '\0' }) },
    ),
    flags: fc.tuple(fc.boolean(), fc.integer({ min: 0, max: 6 })),
    back: fc.integer({ min: -4, max: 20 }),
    fromNow: fc.boolean(),
    capacity: fc.constantFrom(1, 1, 2, 3, 1000, 1000, 1000),
    acts: fc.array(fc.constantFrom<Act>('open', 'close-self', 'close-other', 'resume-other', 'poll'), { maxLength: 2 }),
  })
  .map(({ keys, flags: [previous, filter], back, fromNow, capacity, acts }) => ({
    do: 'watch',
    options: {
      ...keys,
      startRevision: fromNow ? 0 : 1,
      previous,
      noPut: filter === 0 || filter === 2,
      noDelete: filter === 1,
    },
    back,
    capacity,
    acts,
  }));

const anyCommands = fc.array(anyCommand, { minLength: 1, maxLength: 3 });

const anySingleStep: fc.Arbitrary<Step> = fc.oneof(
  { weight: 12, arbitrary: anyCommands.map((commands) => ({ do: 'apply', commands }) as const) },
  { weight: 6, arbitrary: anyWatch },
  {
    weight: 4,
    arbitrary: fc.record({
      do: fc.constant('resume' as const),
      pick: fc.nat(30),
      capacity: fc.constantFrom(0, 1, 2, 1000),
    }),
  },
  { weight: 1, arbitrary: fc.record({ do: fc.constant('close' as const), pick: fc.nat(30) }) },
  { weight: 6, arbitrary: fc.record({ do: fc.constant('poll' as const), budget: fc.integer({ min: 1, max: 30 }) }) },
  { weight: 1, arbitrary: fc.record({ do: fc.constant('compact' as const), back: fc.nat(12) }) },
  { weight: 2, arbitrary: fc.record({ do: fc.constant('sweep' as const), keysMax: fc.integer({ min: 1, max: 8 }) }) },
  {
    weight: 1,
    arbitrary: fc.record({ do: fc.constant('install' as const), commands: anyCommands, compactBack: fc.nat(30) }),
  },
);

const anyStep: fc.Arbitrary<Step> = fc.oneof(
  { weight: 9, arbitrary: anySingleStep },
  {
    weight: 1,
    arbitrary: fc.array(anySingleStep, { maxLength: 8 }).map((steps) => ({ do: 'turn', steps }) as const),
  },
);

const anyLimits: fc.Arbitrary<Partial<WatchLimits>> = fc.record({
  changesPerReadMax: fc.integer({ min: 1, max: 6 }),
  eventsAtOnceMax: fc.constantFrom(1, 1, 2, 4, 1000),
  pairsAtOnceMax: fc.constantFrom(1, 2, 1000),
  bytesPerCallMax: fc.constantFrom(1, 6, 1000),
  sliceSteps: fc.integer({ min: 1, max: 12 }),
  cohortRevisions: fc.integer({ min: 1, max: 10 }),
});

/** A watcher's sink, which checks the events as they arrive. */
class Client implements WatchSink {
  readonly world: World;
  readonly options: WatchOptions;
  readonly start: number;
  readonly acts: Act[];
  watcher: Watcher | undefined;
  capacity: number;
  /** Number of events received. */
  delivered = 0;
  /** Index of the next expected event. All earlier ones have been received or skipped. */
  received = 0;
  /** The revision up to which the hub says that this watcher has received all events. */
  revision: number;
  isPaused = false;
  isClosed = false;
  /** Number of history events already examined for this watcher. */
  #looked = 0;
  #preparations = 0;
  readonly #expected: StoreEvent[] = [];

  constructor(world: World, options: WatchOptions, start: number, capacity: number, acts: readonly Act[]) {
    this.world = world;
    this.options = options;
    this.start = start;
    this.capacity = capacity;
    this.acts = [...acts];
    this.revision = start - 1;
  }

  /** All events that the watcher must eventually receive. */
  get expected(): readonly StoreEvent[] {
    const { key, rangeEnd, noPut, noDelete } = this.options;
    for (; this.#looked < this.world.history.length; this.#looked++) {
      const event = this.world.history[this.#looked] as StoreEvent;
      const at = event.keyValue.key;
      const isInside = rangeEnd === undefined ? at === key : at >= key && (rangeEnd === '\0' || at < rangeEnd);
      if (isInside && event.keyValue.modRevision >= this.start && !(event.type === 'put' ? noPut : noDelete)) {
        this.#expected.push(event);
      }
    }
    return this.#expected;
  }

  events(events: readonly WatchEvent[], revision: number): boolean {
    assert.equal(this.isClosed || this.isPaused, false, 'called though closed or paused');
    assert.equal(this.world.isWatching, false, 'called from within watch()');
    assert.ok(events.length > 0, 'called with nothing');
    assert.ok(
      (events[0] as WatchEvent).keyValue.modRevision > this.revision,
      'an event of a revision that was said to be over',
    );
    assert.ok((events.at(-1) as WatchEvent).keyValue.modRevision <= revision, 'an event beyond the revision');
    for (const event of events) {
      this.#skipDropped(event);
      this.#check(event, this.expected[this.received++]);
    }
    this.delivered += events.length;
    assert.ok(this.#isOver(revision), 'a revision is cut, or left out');
    this.revision = revision;
    this.world.act(this);
    this.isPaused = --this.capacity <= 0 && !this.isClosed;
    return !this.isPaused;
  }

  prepare(): boolean {
    assert.equal(this.isClosed || this.isPaused, false, 'prepares though closed or paused');
    return ++this.#preparations % 3 !== 0;
  }

  isFull(): boolean {
    assert.equal(this.isClosed || this.isPaused, false, 'asked though closed or paused');
    this.isPaused = this.capacity <= 0;
    return this.isPaused;
  }

  caughtUp(revision: number): void {
    assert.equal(this.isClosed || this.isPaused, false, 'caught up though closed or paused');
    assert.equal(this.watcher?.isBehind, false);
    assert.ok(this.#isOver(revision), 'caught up before it has received everything');
  }

  /**
   * Returns true if the watcher has received every expected event up to `revision`, except events that compaction may
   * have dropped.
   */
  #isOver(revision: number): boolean {
    const next = this.expected.slice(this.received).find((event) => !this.world.mayBeDropped(event));
    return next === undefined || next.keyValue.modRevision > revision;
  }

  /** Skips expected events that a compaction may have dropped before the hub read them. */
  #skipDropped(event: WatchEvent): void {
    for (let next = this.expected[this.received]; next !== undefined; next = this.expected[this.received]) {
      const isTold = showEvent({ ...event, previous: undefined }) === showEvent({ ...next, previous: undefined });
      if (isTold || !this.world.mayBeDropped(next)) return;
      this.received++;
    }
  }

  #check(event: WatchEvent, expected: StoreEvent | undefined): void {
    assert.ok(expected !== undefined, 'an event that did not happen');
    if (event.previous === undefined && expected.previous !== undefined) {
      const isCompacted = this.world.store.compactRevision >= event.keyValue.modRevision;
      assert.ok(isCompacted || !this.options.previous, 'previous is missing');
      assert.equal(showEvent(event), showEvent({ ...expected, previous: undefined }));
    } else {
      assert.equal(showEvent(event), showEvent(expected));
    }
  }

  compacted(compactRevision: number): void {
    assert.equal(this.isClosed || this.isPaused, false, 'ended though closed or paused');
    assert.equal(compactRevision, this.world.store.compactRevision);
    this.isClosed = true;
    // The hub may end the watcher only if the next revision that the watcher needs is older than the compaction
    // revision.
    assert.ok(
      Math.max(this.start, this.revision + 1, (this.watcher?.revision ?? 0) + 1) < compactRevision,
      'ended without need',
    );
  }

  /** Asserts the invariants that must hold after every step. */
  check(): void {
    const { watcher } = this;
    if (watcher === undefined || this.isClosed) return;
    const { hub } = this.world;
    assert.ok(watcher.revision <= hub.revision, 'a revision that was not published');
    assert.ok(watcher.revision >= Math.min(this.revision, hub.revision), 'a revision that goes back');
    this.revision = Math.max(this.revision, watcher.revision);
    assert.ok(this.#isOver(watcher.revision), 'reports revisions that it has not received');
    if (watcher.isSynced) {
      assert.equal(watcher.revision, hub.revision);
      assert.ok(hub.revision >= this.options.startRevision);
    }
  }

  get hasAll(): boolean {
    return this.#isOver(this.world.store.revision);
  }

  resume(capacity: number): void {
    this.capacity = capacity;
    if (this.isPaused) {
      this.isPaused = false;
      this.watcher?.resume();
    }
  }

  close(): void {
    this.isClosed = true;
    this.watcher?.close();
  }
}

function rethrow(error: unknown): never {
  throw error;
}

class World {
  store: StateMachine = new StateMachine(platform, STORE_OPTIONS);
  /** The reference store, which receives the same commands as `store`. */
  readonly truth: StateMachine = new StateMachine(platform);
  readonly history: StoreEvent[] = [];
  /** Events whose key was changed again within the same revision. */
  readonly #overwritten: Set<StoreEvent> = new Set();
  readonly hub: WatchHub;
  readonly clients: Client[] = [];
  isWatching = false;
  #isAwake = false;

  constructor(limits: Partial<WatchLimits>) {
    const requestTurn = (): void => {
      this.#isAwake = true;
    };
    this.hub = new WatchHub(() => this.store, { requestTurn, faulted: rethrow }, limits);
  }

  run(step: Step): void {
    switch (step.do) {
      case 'apply':
        for (const command of step.commands) this.#apply(command);
        break;
      case 'turn':
        this.hub.gather();
        for (const inner of step.steps) this.run(inner);
        this.hub.deliver();
        break;
      case 'watch':
        this.#watch(step.options, step.back, step.capacity, step.acts);
        break;
      case 'resume':
        this.#pick(step.pick)?.resume(step.capacity);
        break;
      case 'close':
        this.#pick(step.pick)?.close();
        break;
      case 'poll':
        this.#poll(step.budget);
        break;
      case 'compact':
        this.#apply({ operation: { kind: 'compact', revision: this.store.revision - step.back }, limits: undefined });
        break;
      case 'sweep':
        if (step.keysMax === 1) this.store.readers.abortAll();
        this.store.sweep(step.keysMax);
        break;
      case 'install':
        this.#install(step.commands, step.compactBack);
        break;
      default:
        step satisfies never;
    }
    assert.ok(this.#isAwake || !this.hub.hasWork, 'work without a call of wake');
    // Closing a watcher may have left the hub idle. If so, expect a new requestTurn() call from the hub when more work
    // arrives.
    this.#isAwake &&= this.hub.hasWork;
    for (const client of this.clients) client.check();
  }

  /** Resumes all watchers, runs the hub until it is idle, and checks that no watcher has missed an event. */
  finish(): void {
    for (const client of this.clients) client.acts.length = 0;
    for (const client of this.clients) client.resume(1_000_000);
    while (this.hub.hasWork) this.#poll(7);
    for (const client of this.clients) {
      client.check();
      if (!client.isClosed) {
        assert.ok(client.hasAll, 'some events are missing');
        assert.equal(client.watcher?.isSynced, this.store.revision >= client.options.startRevision);
      }
    }
    const open = this.clients.filter(({ isClosed }) => !isClosed).length;
    const { watchers, slowWatchers, pendingWatchers, eventsDelivered } = this.hub.stats;
    assert.deepEqual(
      { watchers, slowWatchers, pendingWatchers },
      { watchers: open, slowWatchers: 0, pendingWatchers: 0 },
    );
    assert.equal(
      eventsDelivered,
      this.clients.reduce((sum, { delivered }) => sum + delivered, 0),
    );
    assert.equal(this.store.collectEvents, open > 0);
    assert.equal(this.store.viewCount, 0, 'history is still held');
    this.store.checkInvariants();
  }

  /** Performs the client's next action from inside its sink callback, to test reentrancy. */
  act(client: Client): void {
    const act = client.acts.pop();
    const other = this.clients[(this.clients.indexOf(client) + 1) % this.clients.length] as Client;
    if (act === 'open') this.#watch({ ...client.options, startRevision: 1 }, client.received - 1, 1000, []);
    else if (act === 'close-self') client.close();
    else if (act === 'close-other') other.close();
    else if (act === 'resume-other') other.resume(2);
    else if (act === 'poll') this.hub.poll(10);
  }

  /**
   * Whether compaction may have dropped the event. A transaction can change a key several times, but compaction keeps
   * only the last change in that revision.
   */
  mayBeDropped(event: StoreEvent): boolean {
    return this.#overwritten.has(event) && event.keyValue.modRevision <= this.store.compactRevision;
  }

  #happen(command: Command): void {
    const { events } = this.truth.apply(command);
    const last = new Map(events.map((event) => [event.keyValue.key, event]));
    for (const event of events) if (last.get(event.keyValue.key) !== event) this.#overwritten.add(event);
    this.history.push(...events);
  }

  #apply(command: Command): void {
    this.#happen(command);
    const { events, isPartial, deferred } = this.store.apply(command);
    if (command.operation.kind === 'raise-revision') this.hub.onStoreReplaced();
    if (events.length > 0 || isPartial === true) this.hub.publish(events, this.store.revision, isPartial, deferred);
  }

  #watch(options: WatchOptions, back: number, capacity: number, acts: readonly Act[]): void {
    const now = this.store.revision;
    const startRevision = options.startRevision === 0 ? 0 : Math.max(1, now - back);
    const start = startRevision === 0 ? now + 1 : startRevision;
    const client = new Client(this, { ...options, startRevision }, start, capacity, acts);
    this.isWatching = true;
    client.watcher = this.hub.watch(client.options, client);
    this.isWatching = false;
    this.clients.push(client);
  }

  #poll(budget: number): void {
    this.#isAwake = this.hub.poll(budget);
  }

  /** Installs a snapshot from a simulated leader, which is further ahead and has a different compaction revision. */
  #install(commands: readonly Command[], compactBack: number): void {
    const leader = load(serialise(this.store.freeze()));
    for (const command of commands) {
      this.#happen(command);
      leader.apply(command);
    }
    const compact: Command = {
      operation: { kind: 'compact', revision: leader.revision - compactBack },
      limits: undefined,
    };
    leader.apply(compact);
    this.truth.apply(compact);
    this.store = load(serialise(leader.freeze()), 1000, STORE_OPTIONS);
    this.hub.onStoreReplaced();
  }

  #pick(pick: number): Client | undefined {
    return this.clients[pick % Math.max(1, this.clients.length)];
  }
}

test('every watcher receives exactly its matching events, unless they have been compacted', () => {
  fc.assert(
    fc.property(anyLimits, fc.array(anyStep, { minLength: 1, maxLength: 60, size: 'max' }), (limits, steps) => {
      const world = new World(limits);
      for (const step of steps) world.run(step);
      world.finish();
    }),
    { numRuns: rounds(400), includeErrorInReport: true },
  );
});

test('a watch at the compacted revision reports only the last change to each key', () => {
  const world = new World({});
  const written = put('a', 'v');
  const options = { key: 'a', rangeEnd: undefined, startRevision: 0, previous: false, noPut: false, noDelete: false };
  const steps: readonly Step[] = [
    { do: 'watch', options, back: 0, capacity: 1, acts: [] },
    {
      do: 'apply',
      commands: [written, txn([], [written, del('a', '\0')])].map((operation) => ({ operation, limits: undefined })),
    },
    { do: 'compact', back: 0 },
  ];
  for (const step of steps) world.run(step);
  world.finish();
  assert.deepEqual(
    world.clients.map(({ delivered }) => delivered),
    [2],
  );
});
