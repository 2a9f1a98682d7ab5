/**
 * Catching up: watchers that are behind read the store's history in slices until they are synced.
 *
 * Watchers that lag by a similar amount form a *cohort* and share each history read. Cohorts are served round-robin, so a cohort that is
 * far behind does not delay the others. Events are buffered only until all of the cohort's watchers have received them.
 *
 * Cohorts merge when they get close. The cohort that is ahead joins the one behind, and on a tie the newer joins the older, so at least one
 * cohort always makes progress. Thanks to merging, all cohorts together read only about three times as much history as the slowest cohort
 * alone.
 *
 * A revision with many events takes many turns of the main loop (large-revision.ts). Only one cohort at a time reads such a revision, which
 * bounds the memory for events. Up-to-date watchers that wait for a large deletion form a cohort that holds the history until it has caught
 * up, so that a compaction does not end them. Neither kind of cohort merges with another.
 *
 * Why no event is lost or repeated [B73] [B74] [B79]:
 *
 * - A watcher belongs to at most one WatcherSet: the synced set or a cohort. A paused watcher belongs to none.
 * - A watcher never joins a set that is ahead of it. If the set is behind, the watcher skips the events before its own `next` revision.
 * - A set advances past a revision only after all matching watchers have received its events. A watcher that leaves a set keeps its
 *   position.
 * - A history read stops at the frontier (the last published revision), so it never includes unpublished events.
 * - A watcher enters the synced set only once it has caught up to the frontier, and nothing can be published during that move.
 */

import { assert } from '@quorate/common/assert';
import type { HeldHistory } from '../history/held-history.js';
import { historyScan } from '../history/history-scan.js';
import type { Key } from '../model/types.js';
import type { Store } from '../store.js';
import { deliverLargeRevision, type LargeRevisionOwner } from './large-revision.js';
import type { WatchEvent, WatchLimits } from './types.js';
import { type GroupEvents, type HubWatcher, WatcherSet } from './watcher-set.js';

/** A step count that uses up any budget, and so ends the current poll(). */
const ALL_STEPS = Number.POSITIVE_INFINITY;
/** Extra steps that each new revision adds to the next poll()'s budget, for at most CREDITED_REVISIONS_MAX revisions. */
const STEPS_PER_REVISION = 2;
const PAID_REVISIONS_MAX = 4_096;

/** The hub interface that the catch-up code depends on. */
export interface CatchUpOwner extends LargeRevisionOwner {
  store(): Store;
  /** The last published revision. */
  frontier(): number;
  synced(): WatcherSet;
  /** Calls the watcher's sink with the undelivered events that pass the watcher's filter. */
  hand(watcher: HubWatcher, match: GroupEvents, through: number): void;
  /** Reports that the watcher has entered the synced set. */
  caughtUp(watcher: HubWatcher): void;
}

/** The events returned by one read of the history. They are delivered in batches of limited size. */
interface Reading {
  readonly events: readonly WatchEvent[];
  /** The last revision that was read. */
  readonly through: number;
  /** Number of events already delivered to all matching watchers. */
  handed: number;
  call: Call | undefined;
}

/** A batch of events from one read of the history. Each matching watcher receives the batch in a single call. */
interface Call {
  readonly matches: readonly GroupEvents[];
  /** Last revision in the batch. */
  readonly through: number;
  /** Index in HistoryRead.events just past this batch. */
  readonly end: number;
  match: number;
  watchers: IterableIterator<HubWatcher> | undefined;
}

interface Cohort {
  /** Creation order. When two cohorts are at the same revision, the newer cohort joins the older. */
  readonly number: number;
  readonly set: WatcherSet;
  reading: Reading | undefined;
  /** Whether the revision at the set's position has too many events for one read. */
  isAtLarge: boolean;
  /** History that is protected from compaction. If set, the cohort reads the revisions up to `heldThrough` from it. */
  held: HeldHistory | undefined;
  heldThrough: number;
}

/** The delivery of a large revision that is in progress. */
interface LargeDelivery {
  readonly cohort: Cohort;
  readonly work: Generator<number, void>;
}

export class CatchUp {
  readonly #owner: CatchUpOwner;
  /** Round-robin queue of cohorts. */
  readonly #cohorts: Cohort[] = [];
  #nextNumber = 0;
  #large: LargeDelivery | undefined;
  /** Number of events read from any HeldHistory in the current poll. */
  #heldEvents = 0;
  /** The last published revision at the previous poll, if that poll left work. */
  #polledRevision: number | undefined;
  /** Watchers whose next revision was compacted and that have not been notified yet. */
  readonly #lost: Set<HubWatcher> = new Set();

  constructor(owner: CatchUpOwner) {
    this.#owner = owner;
  }

  get hasWork(): boolean {
    return this.#cohorts.length > 0 || this.#lost.size > 0;
  }

  /** Number of watchers waiting to catch up. */
  get pending(): number {
    return this.#cohorts.reduce((sum, { set }) => sum + set.size, this.#lost.size);
  }

  /** The watchers that wait to catch up. */
  *watchers(): IterableIterator<HubWatcher> {
    for (const { set } of this.#cohorts) yield* set.all();
    yield* this.#lost;
  }

  /** Number of revisions still to deliver, summed over all watchers. */
  get pendingRevisions(): number {
    const end = this.#owner.frontier() + 1;
    let sum = 0;
    for (const { set } of this.#cohorts) sum += set.size * Math.max(0, end - set.position);
    for (const { next } of this.#lost) sum += end - next;
    return sum;
  }

  /** The earliest revision still to be read. */
  get lowestRevision(): number | undefined {
    const positions = this.#cohorts.map(({ set }) => set.position);
    return positions.length === 0 ? undefined : Math.min(...positions);
  }

  /** Starts catch-up for a watcher whose next revision has already been published. The watcher must not be in a WatcherSet. */
  enter(watcher: HubWatcher): void {
    const { compactRevision } = this.#owner.store();
    if (watcher.next < compactRevision) {
      this.#lost.add(watcher);
      return;
    }
    const joined = this.#joinable(watcher.next, undefined);
    if (joined !== undefined) {
      joined.set.add(watcher);
      return;
    }
    // Round the start of the new cohort (a group of lagging watchers) down to a multiple of cohortRevisions. A watcher that arrives later
    // with a slightly earlier start revision can then still join. Each watcher skips the events before its own start revision.
    const aligned = watcher.next - (watcher.next % this.#owner.limits.cohortRevisions);
    const set = new WatcherSet(Math.max(aligned, compactRevision, 1), false);
    set.add(watcher);
    this.enterSet(set);
  }

  /**
   * Turns a set of lagging watchers into a new cohort (a group that catches up together). After installing a snapshot, the hub passes all
   * of its previously up-to-date watchers here.
   */
  enterSet(set: WatcherSet): void {
    this.#addCohort(set);
  }

  #addCohort(set: WatcherSet): Cohort {
    const cohort = {
      number: this.#nextNumber++,
      set,
      reading: undefined,
      isAtLarge: false,
      held: undefined,
      heldThrough: 0,
    };
    this.#cohorts.push(cohort);
    return cohort;
  }

  /** Lets `watchers`, which have just left the synced set, read the revisions from `from` on in `history`. Releases `history` when done. */
  delay(watchers: readonly HubWatcher[], history: HeldHistory, from: number): void {
    const delayed = this.#cohorts.find(
      ({ heldThrough, set }) => heldThrough === Number.POSITIVE_INFINITY && set.size > 0,
    );
    const cohort = delayed ?? this.#addCohort(new WatcherSet(from, false));
    if (delayed === undefined) this.#hold(cohort, history, Number.POSITIVE_INFINITY);
    else history.reader.release();
    for (const watcher of watchers) cohort.set.add(watcher);
  }

  /** Call this when the store is replaced or skips revisions. The cohorts then read all later revisions from the store. */
  endHolds(): void {
    for (const cohort of this.#cohorts) cohort.heldThrough = Math.min(cohort.heldThrough, this.#owner.frontier());
  }

  #hold(cohort: Cohort, history: HeldHistory, through: number): void {
    cohort.held = history;
    cohort.heldThrough = through;
    history.reader.onAbort = () => this.#release(cohort);
  }

  /** Lets the store free the revisions that the cohort has passed. An unbounded HeldHistory stays until the last watcher leaves. */
  #advanceHold(cohort: Cohort): void {
    const { position } = cohort.set;
    if (position > cohort.heldThrough) this.#release(cohort);
    else cohort.held?.advance(position);
  }

  /** Releases the cohort's HeldHistory, and cancels any delivery that reads from it. */
  #release(cohort: Cohort): void {
    if (this.#large?.cohort === cohort) this.#large = undefined;
    cohort.held?.reader.release();
    cohort.held = undefined;
    cohort.heldThrough = 0;
  }

  /** Forgets a watcher that is closed. */
  forget(watcher: HubWatcher): void {
    this.#lost.delete(watcher);
  }

  /**
   * Lets lagging watchers catch up for about `steps` units of work. Serves at least one waiting cohort (a group of lagging watchers), even
   * if `steps` is very small.
   */
  run(steps: number): void {
    const { sliceSteps } = this.#owner.limits;
    // Each new revision raises the budget. Otherwise watchers would never catch up under heavy write load.
    const frontier = this.#owner.frontier();
    let left = steps + STEPS_PER_REVISION * Math.min(frontier - (this.#polledRevision ?? frontier), PAID_REVISIONS_MAX);
    this.#heldEvents = 0;
    do {
      left -= this.#endLost(sliceSteps);
      const [cohort] = this.#cohorts;
      if (cohort !== undefined) {
        // Leave this cohort (a group of lagging watchers) in the queue while serving it. An event callback may open new watchers meanwhile,
        // and they look in the queue for a cohort to join.
        left -= 1 + this.#turn(cohort, sliceSteps);
        this.#cohorts.shift();
        if (cohort.set.size > 0) this.#cohorts.push(cohort);
        else this.#release(cohort);
      }
    } while (left > 0 && this.hasWork);
    this.#polledRevision = this.hasWork ? frontier : undefined;
  }

  #endLost(stepsMax: number): number {
    let steps = 0;
    for (const watcher of this.#lost) {
      if (steps >= stepsMax) break;
      this.#lost.delete(watcher);
      this.#owner.endCompacted(watcher, this.#owner.store().compactRevision);
      steps++;
    }
    return steps;
  }

  /** Does a bounded amount of catch-up work for one cohort of watchers. Returns the approximate cost in steps. */
  #turn(cohort: Cohort, stepsMax: number): number {
    const { set } = cohort;
    let steps = 0;
    while (steps < stepsMax && set.size > 0) {
      if (cohort.reading !== undefined) {
        steps += this.#handOut(cohort, cohort.reading, stepsMax - steps);
        // End the poll after a full batch. The sinks could otherwise fill up, and their paused watchers would lose the held history.
        const isFull = cohort.reading !== undefined || this.#heldEvents >= this.#owner.limits.changesPerReadMax;
        if (cohort.held !== undefined && isFull) return ALL_STEPS;
        continue;
      }
      if (this.#large?.cohort === cohort) {
        steps += this.#continueLarge(this.#large);
        continue;
      }
      this.#advanceHold(cohort);
      if (cohort.held === undefined) steps += this.#dropCompacted(cohort);
      const other = this.#destinationOf(cohort);
      if (other !== undefined) steps += this.#move(set, other, stepsMax - steps);
      else if (!cohort.isAtLarge) steps += this.#read(cohort);
      else if (this.#large === undefined) this.#beginLarge(cohort);
      else break;
    }
    return steps;
  }

  /** The set that the cohort's watchers can move to: the synced set, or that of a cohort nearby. */
  #destinationOf(cohort: Cohort): WatcherSet | undefined {
    const { position } = cohort.set;
    if (position > this.#owner.frontier()) return this.#owner.synced();
    return cohort.held === undefined ? this.#joinable(position, cohort)?.set : undefined;
  }

  #beginLarge(cohort: Cohort): void {
    const { set } = cohort;
    // A new cohort begins a little before its watchers (see enter()). Do not read a large revision that none of them needs.
    const needed = Math.min(set.firstNeeded, this.#owner.frontier() + 1);
    cohort.isAtLarge = false;
    if (needed > set.position) {
      set.position = needed;
      return;
    }
    const history = cohort.held ?? this.#owner.store().holdHistory(set.position);
    if (cohort.held === undefined) this.#hold(cohort, history, set.position);
    this.#large = { cohort, work: deliverLargeRevision(this.#owner, history, set) };
  }

  #continueLarge({ cohort, work }: LargeDelivery): number {
    const slice = work.next();
    if (slice.done !== true) return slice.value;
    this.#large = undefined;
    this.#advanceHold(cohort);
    // End the poll. The sinks can then pass the events on before they get more, and a waiting cohort reads its large revision next.
    return ALL_STEPS;
  }

  /**
   * Finds a cohort (a group of lagging watchers) that a watcher or another cohort at `position` can join.
   *
   * The cohort must be at `position` or slightly behind. A cohort that is in the middle of a delivery is treated as if that delivery had
   * finished. The gap must be below the larger of two limits:
   * - `cohortRevisions`
   * - half the distance from `position` to the last published revision
   *
   * `joining` is the cohort that wants to merge, or undefined if a single watcher wants to join.
   */
  #joinable(position: number, joining: Cohort | undefined): Cohort | undefined {
    const oldest = joining?.number ?? Number.POSITIVE_INFINITY;
    const distanceMax = Math.max(this.#owner.limits.cohortRevisions, (this.#owner.frontier() - position) / 2);
    return this.#cohorts.find((cohort) => {
      const from = cohort.reading === undefined ? cohort.set.position : cohort.reading.through + 1;
      const isNear = cohort.held === undefined && from <= position && position - from < distanceMax;
      return isNear && (from < position ? cohort !== joining : cohort.number < oldest);
    });
  }

  /** Moves up to `stepsMax` watchers from one set to another. The destination must not be at a later revision than the source. */
  #move(from: WatcherSet, into: WatcherSet, stepsMax: number): number {
    const moved: HubWatcher[] = [];
    for (const watcher of from.all()) {
      if (moved.length >= stepsMax) break;
      from.remove(watcher);
      into.add(watcher);
      moved.push(watcher);
    }
    // Run the callbacks only after all watchers have moved, because a callback may open or close watchers in these sets.
    if (into.isSynced) {
      for (const watcher of moved) this.#owner.caughtUp(watcher);
    }
    return moved.length;
  }

  /**
   * Removes the watchers whose next revision is below the compaction revision. The compaction revision itself keeps its events, so a
   * watcher at that revision stays [B76]. Events that were read before the compaction are still delivered.
   */
  #dropCompacted(cohort: Cohort): number {
    const { set } = cohort;
    const { compactRevision } = this.#owner.store();
    if (set.position >= compactRevision) return 0;
    let steps = 0;
    for (const watcher of set.all()) {
      steps++;
      if (watcher.position < compactRevision) {
        set.remove(watcher);
        this.#lost.add(watcher);
      }
    }
    set.position = compactRevision;
    cohort.isAtLarge = false;
    return steps;
  }

  /** Reads the cohort's next revisions, from its held history or else from the store. */
  #read(cohort: Cohort): number {
    const { set, held } = cohort;
    const { changesPerReadMax, eventsAtOnceMax, eventsPerRevisionMax } = this.#owner.limits;
    const frontier = this.#owner.frontier();
    const through = held === undefined ? frontier : Math.min(cohort.heldThrough, frontier);
    const eventsMax = Math.min(eventsAtOnceMax, eventsPerRevisionMax);
    // A cohort with a HeldHistory gains only watchers that need no earlier revisions, so unwatched keys need no events.
    const isWanted = (key: Key): boolean => held === undefined || set.isWatched(key);
    const options = { previous: set.wantsPrevious, eventsPerRevisionMax: eventsMax, isWanted };
    const scan = historyScan(held ?? this.#owner.store(), set.range, set.position, through, options);
    const events = scan.next(changesPerReadMax) ?? [];
    cohort.isAtLarge = scan.isAtOversized && scan.revision < set.position;
    if (cohort.isAtLarge) return eventsMax;
    assert(
      scan.revision >= set.position && scan.revision <= through,
      () => `read from ${set.position} to ${scan.revision}`,
    );
    if (held !== undefined) this.#heldEvents += events.length;
    cohort.reading = { events, through: scan.revision, handed: 0, call: undefined };
    return Math.max(events.length, scan.revision - set.position + 1);
  }

  /** Continues delivering the events in `reading` to the cohort's watchers. */
  #handOut(cohort: Cohort, reading: Reading, stepsMax: number): number {
    const { limits } = this.#owner;
    reading.call ??= nextCall(cohort.set, reading, limits);
    const { call } = reading;
    if (call === undefined) {
      cohort.set.position = (reading.events[reading.handed] as WatchEvent).keyValue.modRevision;
      cohort.reading = undefined;
      cohort.isAtLarge = true;
      return limits.sliceSteps;
    }
    let steps = 0;
    for (let match = call.matches[call.match]; match !== undefined; match = call.matches[call.match]) {
      call.watchers ??= match.group.watchers.values();
      for (let next = call.watchers.next(); next.done !== true; next = call.watchers.next()) {
        this.#owner.hand(next.value, match, call.through);
        if (++steps >= stepsMax) return steps;
      }
      call.match++;
      call.watchers = undefined;
    }
    // All matching watchers have received the events, so advance the set's position.
    cohort.set.position = call.through + 1;
    reading.handed = call.end;
    reading.call = undefined;
    if (call.through === reading.through) cohort.reading = undefined;
    return steps + 1;
  }
}

/**
 * Builds the next batch of events. A batch holds whole revisions, totalling about `bytesPerCallMax` bytes. The final batch of a history read
 * ends at `reading.through`. Returns undefined if the next revision alone matches too many ranges, which makes it a large one.
 */
function nextCall(
  set: WatcherSet,
  reading: Reading,
  { bytesPerCallMax, pairsAtOnceMax }: WatchLimits,
): Call | undefined {
  const { events, handed } = reading;
  const revisionAt = (at: number): number => events[at]?.keyValue.modRevision ?? 0;
  let bytes = 0;
  let end = handed;
  for (let event = events[end]; event !== undefined; event = events[end]) {
    const { keyValue, previous } = event;
    if (bytes >= bytesPerCallMax && keyValue.modRevision !== revisionAt(end - 1)) break;
    bytes += keyValue.key.length + keyValue.value.length + (previous === undefined ? 0 : previous.value.length);
    end++;
  }
  for (;;) {
    const isLast = end === events.length;
    const matches = set.match(handed === 0 && isLast ? events : events.slice(handed, end), pairsAtOnceMax);
    if (typeof matches !== 'number')
      return { matches, through: isLast ? reading.through : revisionAt(end - 1), end, match: 0, watchers: undefined };
    end = handed + matches;
    while (end > handed && revisionAt(end - 1) === revisionAt(end)) end--;
    if (end === handed) return undefined;
  }
}
