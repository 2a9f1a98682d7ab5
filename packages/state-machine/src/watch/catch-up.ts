/**
 * Catching up: watchers that are behind read the store's history in slices until they are synced.
 *
 * Watchers that lag by a similar amount form a *cohort* and share each history read. Cohorts are served round-robin, so
 * a cohort that is far behind does not delay the others. Events are buffered only until all of the cohort's watchers
 * have received them.
 *
 * Cohorts merge when they get close. The cohort that is ahead joins the one behind, and on a tie the newer joins the
 * older, so at least one cohort always makes progress. Thanks to merging, all cohorts together read only about three
 * times as much history as the slowest cohort alone.
 *
 * A revision with many events takes many turns of the main loop (large-revision.ts). Only one cohort at a time reads
 * such a revision, which bounds the memory for events. Up-to-date watchers that wait for a large deletion form a cohort
 * that holds the history until it has caught up, so that a compaction does not end them. Neither kind of cohort merges
 * with another.
 *
 * Why no event is lost or repeated [B73] [B74] [B79]:
 *
 * - A watcher belongs to at most one WatcherSet: the synced set or a cohort. A paused watcher belongs to none.
 * - A watcher never joins a set that is ahead of it. If the set is behind, the watcher skips the events before its own
 *   `next` revision.
 * - A set advances past a revision only after all matching watchers have received its events. A watcher that leaves a
 *   set keeps its position.
 * - A history read stops at the frontier (the last published revision), so it never includes unpublished events.
 * - A watcher enters the synced set only once it has caught up to the frontier, and nothing can be published during
 *   that move.
 */

import { assert } from '@quorate/common/assert';
import type { HeldHistory } from '../history/held-history.js';
import { historyScan } from '../history/history-scan.js';
import type { Key } from '../model/types.js';
import type { StateMachine } from '../state-machine.js';
import { deliverLargeRevision, type LargeRevisionDependencies } from './large-revision.js';
import type { WatchEvent, WatchLimits } from './types.js';
import { type GroupEvents, type HubWatcher, WatcherSet } from './watcher-set.js';

/** A step count that uses up any budget, and so ends the current poll(). */
const ALL_STEPS = Number.POSITIVE_INFINITY;
/**
 * Extra steps that each new revision adds to the next poll()'s budget, for at most CREDITED_REVISIONS_MAX revisions.
 */
const STEPS_PER_REVISION = 2;
const CREDITED_REVISIONS_MAX = 4_096;

/** The hub interface that the catch-up code depends on. */
export interface CatchUpDependencies extends LargeRevisionDependencies {
  store(): StateMachine;
  /** The last published revision. */
  publishedRevision(): number;
  syncedWatchers(): WatcherSet;
  /** Calls the watcher's sink with the undelivered events that pass the watcher's filter. */
  deliverMatch(watcher: HubWatcher, match: GroupEvents, through: number): void;
  /** Reports that the watcher has entered the synced set. */
  caughtUp(watcher: HubWatcher): void;
}

/** The events returned by one read of the history. They are delivered in batches of limited size. */
interface HistoryRead {
  readonly events: readonly WatchEvent[];
  /** The last revision that was read. */
  readonly through: number;
  /** Number of events already delivered to all matching watchers. */
  deliveredCount: number;
  batch: EventBatch | undefined;
}

/** A batch of events from one read of the history. Each matching watcher receives the batch in a single call. */
interface EventBatch {
  readonly matches: readonly GroupEvents[];
  /** Last revision in the batch. */
  readonly through: number;
  /** Index in HistoryRead.events just past this batch. */
  readonly end: number;
  matchIndex: number;
  watchers: IterableIterator<HubWatcher> | undefined;
}

interface Cohort {
  /** Creation order. When two cohorts are at the same revision, the newer cohort joins the older. */
  readonly number: number;
  readonly set: WatcherSet;
  reading: HistoryRead | undefined;
  /** Whether the revision at the set's position has too many events for one read. */
  isAtLargeRevision: boolean;
  /** History that is protected from compaction. If set, the cohort reads the revisions up to `heldThrough` from it. */
  heldHistory: HeldHistory | undefined;
  heldThrough: number;
}

/** The delivery of a large revision that is in progress. */
interface LargeDelivery {
  readonly cohort: Cohort;
  readonly work: Generator<number, void>;
}

export class CatchUp {
  readonly #deps: CatchUpDependencies;
  /** Round-robin queue of cohorts. */
  readonly #cohorts: Cohort[] = [];
  #nextCohortNumber = 0;
  #largeDelivery: LargeDelivery | undefined;
  /** Number of events read from any HeldHistory in the current poll. */
  #heldEvents = 0;
  /** The last published revision at the previous poll, if that poll left work. */
  #polledRevision: number | undefined;
  /** Watchers whose next revision was compacted and that have not been notified yet. */
  readonly #compactedWatchers: Set<HubWatcher> = new Set();

  constructor(deps: CatchUpDependencies) {
    this.#deps = deps;
  }

  get hasWork(): boolean {
    return this.#cohorts.length > 0 || this.#compactedWatchers.size > 0;
  }

  /** Number of watchers waiting to catch up. */
  get pending(): number {
    return this.#cohorts.reduce((sum, { set }) => sum + set.size, this.#compactedWatchers.size);
  }

  /** The watchers that wait to catch up. */
  *watchers(): IterableIterator<HubWatcher> {
    for (const { set } of this.#cohorts) yield* set.all();
    yield* this.#compactedWatchers;
  }

  /** Number of revisions still to deliver, summed over all watchers. */
  get pendingRevisions(): number {
    const end = this.#deps.publishedRevision() + 1;
    let sum = 0;
    for (const { set } of this.#cohorts) sum += set.size * Math.max(0, end - set.position);
    for (const { next } of this.#compactedWatchers) sum += end - next;
    return sum;
  }

  /** The earliest revision still to be read. */
  get lowestRevision(): number | undefined {
    const positions = this.#cohorts.map(({ set }) => set.position);
    return positions.length === 0 ? undefined : Math.min(...positions);
  }

  /**
   * Starts catch-up for a watcher whose next revision has already been published. The watcher must not be in a
   * WatcherSet.
   */
  enter(watcher: HubWatcher): void {
    const { compactRevision } = this.#deps.store();
    if (watcher.next < compactRevision) {
      this.#compactedWatchers.add(watcher);
      return;
    }

    const joined = this.#findCohortToJoin(watcher.next, undefined);
    if (joined !== undefined) {
      joined.set.add(watcher);
      return;
    }

    // Round the start of the new cohort (a group of lagging watchers) down to a multiple of cohortRevisions. A watcher
    // that arrives later with a slightly earlier start revision can then still join. Each watcher skips the events
    // before its own start revision.
    const aligned = watcher.next - (watcher.next % this.#deps.limits.cohortRevisions);
    const set = new WatcherSet(Math.max(aligned, compactRevision, 1), false);
    set.add(watcher);
    this.enterSet(set);
  }

  /**
   * Turns a set of lagging watchers into a new cohort (a group that catches up together). After installing a snapshot,
   * the hub passes all of its previously up-to-date watchers here.
   */
  enterSet(set: WatcherSet): void {
    this.#addCohort(set);
  }

  #addCohort(set: WatcherSet): Cohort {
    const cohort = {
      number: this.#nextCohortNumber++,
      set,
      reading: undefined,
      isAtLargeRevision: false,
      heldHistory: undefined,
      heldThrough: 0,
    };
    this.#cohorts.push(cohort);
    return cohort;
  }

  /**
   * Lets `watchers`, which have just left the synced set, read the revisions from `from` on in `history`. Releases
   * `history` when done.
   */
  addDeferred(watchers: readonly HubWatcher[], history: HeldHistory, from: number): void {
    const delayed = this.#cohorts.find(
      ({ heldThrough, set }) => heldThrough === Number.POSITIVE_INFINITY && set.size > 0,
    );
    const cohort = delayed ?? this.#addCohort(new WatcherSet(from, false));
    if (delayed === undefined) this.#holdHistory(cohort, history, Number.POSITIVE_INFINITY);
    else history.reader.release();
    for (const watcher of watchers) cohort.set.add(watcher);
  }

  /**
   * Call this when the store is replaced or skips revisions. The cohorts then read all later revisions from the store.
   */
  capHeldHistories(): void {
    for (const cohort of this.#cohorts) {
      cohort.heldThrough = Math.min(cohort.heldThrough, this.#deps.publishedRevision());
    }
  }

  #holdHistory(cohort: Cohort, history: HeldHistory, through: number): void {
    cohort.heldHistory = history;
    cohort.heldThrough = through;
    history.reader.onAbort = () => this.#release(cohort);
  }

  /**
   * Lets the store free the revisions that the cohort has passed. An unbounded HeldHistory stays until the last watcher
   * leaves.
   */
  #advanceHeldHistory(cohort: Cohort): void {
    const { position } = cohort.set;
    if (position > cohort.heldThrough) this.#release(cohort);
    else cohort.heldHistory?.advance(position);
  }

  /** Releases the cohort's HeldHistory, and cancels any delivery that reads from it. */
  #release(cohort: Cohort): void {
    if (this.#largeDelivery?.cohort === cohort) this.#largeDelivery = undefined;
    cohort.heldHistory?.reader.release();
    cohort.heldHistory = undefined;
    cohort.heldThrough = 0;
  }

  /** Forgets a watcher that is closed. */
  forget(watcher: HubWatcher): void {
    this.#compactedWatchers.delete(watcher);
  }

  /**
   * Lets lagging watchers catch up for about `steps` units of work. Serves at least one waiting cohort (a group of
   * lagging watchers), even if `steps` is very small.
   */
  run(steps: number): void {
    const { sliceSteps } = this.#deps.limits;
    // Each new revision raises the budget. Otherwise watchers would never catch up under heavy write load.
    const frontier = this.#deps.publishedRevision();
    let left =
      steps + STEPS_PER_REVISION * Math.min(frontier - (this.#polledRevision ?? frontier), CREDITED_REVISIONS_MAX);
    this.#heldEvents = 0;

    do {
      left -= this.#endCompactedWatchers(sliceSteps);
      const [cohort] = this.#cohorts;
      if (cohort !== undefined) {
        // Leave this cohort (a group of lagging watchers) in the queue while serving it. An event callback may open new
        // watchers meanwhile, and they look in the queue for a cohort to join.
        left -= 1 + this.#serveCohort(cohort, sliceSteps);
        this.#cohorts.shift();
        if (cohort.set.size > 0) this.#cohorts.push(cohort);
        else this.#release(cohort);
      }
    } while (left > 0 && this.hasWork);

    this.#polledRevision = this.hasWork ? frontier : undefined;
  }

  #endCompactedWatchers(stepsMax: number): number {
    let steps = 0;
    for (const watcher of this.#compactedWatchers) {
      if (steps >= stepsMax) break;
      this.#compactedWatchers.delete(watcher);
      this.#deps.endCompacted(watcher, this.#deps.store().compactRevision);
      steps++;
    }
    return steps;
  }

  /** Does a bounded amount of catch-up work for one cohort of watchers. Returns the approximate cost in steps. */
  #serveCohort(cohort: Cohort, stepsMax: number): number {
    const { set } = cohort;
    let steps = 0;
    while (steps < stepsMax && set.size > 0) {
      if (cohort.reading !== undefined) {
        steps += this.#deliverEvents(cohort, cohort.reading, stepsMax - steps);
        // End the poll after a full batch. The sinks could otherwise fill up, and their paused watchers would lose the
        // held history.
        const isFull = cohort.reading !== undefined || this.#heldEvents >= this.#deps.limits.changesPerReadMax;
        if (cohort.heldHistory !== undefined && isFull) return ALL_STEPS;
        continue;
      }

      if (this.#largeDelivery?.cohort === cohort) {
        steps += this.#continueLargeDelivery(this.#largeDelivery);
        continue;
      }

      this.#advanceHeldHistory(cohort);
      if (cohort.heldHistory === undefined) steps += this.#dropCompacted(cohort);
      const other = this.#destinationOf(cohort);
      if (other !== undefined) steps += this.#move(set, other, stepsMax - steps);
      else if (!cohort.isAtLargeRevision) steps += this.#read(cohort);
      else if (this.#largeDelivery === undefined) this.#beginLargeDelivery(cohort);
      else break;
    }
    return steps;
  }

  /** The set that the cohort's watchers can move to: the synced set, or that of a cohort nearby. */
  #destinationOf(cohort: Cohort): WatcherSet | undefined {
    const { position } = cohort.set;
    if (position > this.#deps.publishedRevision()) return this.#deps.syncedWatchers();
    return cohort.heldHistory === undefined ? this.#findCohortToJoin(position, cohort)?.set : undefined;
  }

  #beginLargeDelivery(cohort: Cohort): void {
    const { set } = cohort;
    // A new cohort begins a little before its watchers (see enter()). Do not read a large revision that none of them
    // needs.
    const needed = Math.min(set.firstNeeded, this.#deps.publishedRevision() + 1);
    cohort.isAtLargeRevision = false;
    if (needed > set.position) {
      set.position = needed;
      return;
    }
    const history = cohort.heldHistory ?? this.#deps.store().holdHistory(set.position);
    if (cohort.heldHistory === undefined) this.#holdHistory(cohort, history, set.position);
    this.#largeDelivery = { cohort, work: deliverLargeRevision(this.#deps, history, set) };
  }

  #continueLargeDelivery({ cohort, work }: LargeDelivery): number {
    const slice = work.next();
    if (slice.done !== true) return slice.value;
    this.#largeDelivery = undefined;
    this.#advanceHeldHistory(cohort);
    // End the poll. The sinks can then pass the events on before they get more, and a waiting cohort reads its large
    // revision next.
    return ALL_STEPS;
  }

  /**
   * Finds a cohort (a group of lagging watchers) that a watcher or another cohort at `position` can join.
   *
   * The cohort must be at `position` or slightly behind. A cohort that is in the middle of a delivery is treated as if
   * that delivery had finished. The gap must be below the larger of two limits:
   * - `cohortRevisions`
   * - half the distance from `position` to the last published revision
   *
   * `joining` is the cohort that wants to merge, or undefined if a single watcher wants to join.
   */
  #findCohortToJoin(position: number, joining: Cohort | undefined): Cohort | undefined {
    const oldest = joining?.number ?? Number.POSITIVE_INFINITY;
    const distanceMax = Math.max(this.#deps.limits.cohortRevisions, (this.#deps.publishedRevision() - position) / 2);
    return this.#cohorts.find((cohort) => {
      const from = cohort.reading === undefined ? cohort.set.position : cohort.reading.through + 1;
      const isNear = cohort.heldHistory === undefined && from <= position && position - from < distanceMax;
      return isNear && (from < position ? cohort !== joining : cohort.number < oldest);
    });
  }

  /**
   * Moves up to `stepsMax` watchers from one set to another. The destination must not be at a later revision than the
   * source.
   */
  #move(from: WatcherSet, into: WatcherSet, stepsMax: number): number {
    const moved: HubWatcher[] = [];
    for (const watcher of from.all()) {
      if (moved.length >= stepsMax) break;
      from.remove(watcher);
      into.add(watcher);
      moved.push(watcher);
    }
    // Run the callbacks only after all watchers have moved, because a callback may open or close watchers in these
    // sets.
    if (into.isSynced) {
      for (const watcher of moved) this.#deps.caughtUp(watcher);
    }
    return moved.length;
  }

  /**
   * Removes the watchers whose next revision is below the compaction revision. The compaction revision itself keeps its
   * events, so a watcher at that revision stays [B76]. Events that were read before the compaction are still delivered.
   */
  #dropCompacted(cohort: Cohort): number {
    const { set } = cohort;
    const { compactRevision } = this.#deps.store();
    if (set.position >= compactRevision) return 0;

    let steps = 0;
    for (const watcher of set.all()) {
      steps++;
      if (watcher.position < compactRevision) {
        set.remove(watcher);
        this.#compactedWatchers.add(watcher);
      }
    }

    set.position = compactRevision;
    cohort.isAtLargeRevision = false;
    return steps;
  }

  /** Reads the cohort's next revisions, from its held history or else from the store. */
  #read(cohort: Cohort): number {
    const { set, heldHistory } = cohort;
    const { changesPerReadMax, eventsAtOnceMax, eventsPerRevisionMax } = this.#deps.limits;
    const frontier = this.#deps.publishedRevision();
    const through = heldHistory === undefined ? frontier : Math.min(cohort.heldThrough, frontier);
    const eventsMax = Math.min(eventsAtOnceMax, eventsPerRevisionMax);

    // A cohort with a HeldHistory gains only watchers that need no earlier revisions, so unwatched keys need no events.
    const isWanted = (key: Key): boolean => heldHistory === undefined || set.isWatched(key);
    const options = { previous: set.wantsPrevious, eventsPerRevisionMax: eventsMax, isWanted };
    const scan = historyScan(heldHistory ?? this.#deps.store(), set.range, set.position, through, options);
    const events = scan.next(changesPerReadMax) ?? [];
    cohort.isAtLargeRevision = scan.isAtOversized && scan.revision < set.position;
    if (cohort.isAtLargeRevision) return eventsMax;

    assert(
      scan.revision >= set.position && scan.revision <= through,
      () => `history scan from revision ${set.position} stopped at unexpected revision ${scan.revision}`,
    );
    if (heldHistory !== undefined) this.#heldEvents += events.length;
    cohort.reading = { events, through: scan.revision, deliveredCount: 0, batch: undefined };
    return Math.max(events.length, scan.revision - set.position + 1);
  }

  /** Continues delivering the events in `reading` to the cohort's watchers. */
  #deliverEvents(cohort: Cohort, reading: HistoryRead, stepsMax: number): number {
    const { limits } = this.#deps;
    reading.batch ??= nextBatch(cohort.set, reading, limits);
    const { batch } = reading;
    if (batch === undefined) {
      cohort.set.position = (reading.events[reading.deliveredCount] as WatchEvent).keyValue.modRevision;
      cohort.reading = undefined;
      cohort.isAtLargeRevision = true;
      return limits.sliceSteps;
    }

    let steps = 0;
    for (let match = batch.matches[batch.matchIndex]; match !== undefined; match = batch.matches[batch.matchIndex]) {
      batch.watchers ??= match.group.watchers.values();
      for (let next = batch.watchers.next(); next.done !== true; next = batch.watchers.next()) {
        this.#deps.deliverMatch(next.value, match, batch.through);
        if (++steps >= stepsMax) return steps;
      }
      batch.matchIndex++;
      batch.watchers = undefined;
    }

    // All matching watchers have received the events, so advance the set's position.
    cohort.set.position = batch.through + 1;
    reading.deliveredCount = batch.end;
    reading.batch = undefined;
    if (batch.through === reading.through) cohort.reading = undefined;
    return steps + 1;
  }
}

/**
 * Builds the next batch of events. A batch holds whole revisions, totalling about `bytesPerCallMax` bytes. The final
 * batch of a history read ends at `reading.through`. Returns undefined if the next revision alone matches too many
 * ranges, which makes it a large one.
 */
function nextBatch(
  set: WatcherSet,
  reading: HistoryRead,
  { bytesPerCallMax, pairsAtOnceMax }: WatchLimits,
): EventBatch | undefined {
  const { events, deliveredCount } = reading;
  const revisionAt = (at: number): number => events[at]?.keyValue.modRevision ?? 0;

  let bytes = 0;
  let end = deliveredCount;
  for (let event = events[end]; event !== undefined; event = events[end]) {
    const { keyValue, previous } = event;
    if (bytes >= bytesPerCallMax && keyValue.modRevision !== revisionAt(end - 1)) break;
    bytes += keyValue.key.length + keyValue.value.length + (previous === undefined ? 0 : previous.value.length);
    end++;
  }

  for (;;) {
    const isLast = end === events.length;
    const matches = set.match(
      deliveredCount === 0 && isLast ? events : events.slice(deliveredCount, end),
      pairsAtOnceMax,
    );
    if (typeof matches !== 'number') {
      return {
        matches,
        through: isLast ? reading.through : revisionAt(end - 1),
        end,
        matchIndex: 0,
        watchers: undefined,
      };
    }

    end = deliveredCount + matches;
    while (end > deliveredCount && revisionAt(end - 1) === revisionAt(end)) end--;
    if (end === deliveredCount) return undefined;
  }
}
