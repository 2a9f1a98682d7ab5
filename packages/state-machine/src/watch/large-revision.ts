/**
 * Delivers one revision with many events, such as the deletion of a million keys, to a set of watchers. A watcher must
 * get all events of a revision in one call [E20], but the work before that call is spread over many turns of the main
 * loop:
 *
 * 1. Read the events from the history, and match them to the watched ranges.
 * 2. Let each sink prepare its events, for example by encoding them (WatchSink.prepare()).
 * 3. Call the sink.
 *
 * If the events exceed `eventsPerRevisionMax`, as many watched ranges as fit are served, starting with those that have
 * the fewest events. Watchers of the remaining ranges are closed as if the revision had been compacted.
 */
import type { HeldHistory } from '../history/held-history.js';
import { revisionInSlices } from '../history/history-scan.js';
import type { Key } from '../model/types.js';
import { EventSelection } from './event-selection.js';
import { RangeIndex } from './range-index.js';
import type { WatchEvent, WatchLimits } from './types.js';
import type { GroupEvents, HubWatcher, WatcherSet, WatchGroup } from './watcher-set.js';

export interface LargeRevisionDependencies {
  readonly limits: WatchLimits;
  /** Pauses the watcher and returns true if its sink is full. See WatchSink.isFull(). */
  pauseIfFull(watcher: HubWatcher, isRetry: boolean): boolean;
  /** Runs one step of WatchSink.prepare(). Returns true if more remains. */
  prepare(watcher: HubWatcher, events: readonly WatchEvent[]): boolean;
  /** Advances the watcher past `through`, and calls its sink with the events, if there are any. */
  sendEvents(watcher: HubWatcher, events: readonly WatchEvent[], through: number): void;
  /**
   * Closes a watcher that cannot receive its next revision: that revision was compacted, or its events exceed
   * `eventsPerRevisionMax`. Both cases are reported as a compaction, and `compactRevision` is the revision at which a
   * new watch can start.
   */
  endCompacted(watcher: HubWatcher, compactRevision: number): void;
}

/**
 * Number of (event, watched range) pairs allowed per event. An event takes at least as much memory as this many
 * references to it.
 */
const PAIRS_PER_EVENT = 16;

/** A generator that yields after each batch of work, with the batch's cost in steps. */
type IncrementalTask<Result> = Generator<number, Result>;

/**
 * Delivers the revision at the set's position, and advances the set. A watcher that joins meanwhile must start after
 * that revision.
 */
export function* deliverLargeRevision(
  deps: LargeRevisionDependencies,
  history: HeldHistory,
  set: WatcherSet,
): IncrementalTask<void> {
  const revision = set.position;
  let matches = yield* readMatches(deps.limits, history, set, undefined);
  if (matches === undefined) {
    const served = yield* chooseGroupsThatFit(deps, history, set);
    matches = (yield* readMatches(deps.limits, history, set, served)) ?? [];
  }

  const { eventsAtOnceMax, sliceSteps } = deps.limits;
  for (const { group, selection } of matches) {
    for (const watcher of group.watchers) {
      const events = watcher.next > revision ? [] : selection.eventsFor(watcher.filter, revision);
      if (events.length === 0) continue;
      if (deps.pauseIfFull(watcher, watcher.missedRevision === revision)) {
        watcher.missedRevision = revision;
        continue;
      }

      while (events.length > eventsAtOnceMax && watcher.set === set && deps.prepare(watcher, events)) yield sliceSteps;
      if (watcher.set === set) deps.sendEvents(watcher, events, revision);
      yield Math.min(events.length, sliceSteps);
    }
  }

  set.position = revision + 1;
}

/**
 * Reads the events of the `served` groups, by default of all groups. Returns undefined if the events exceed
 * `eventsPerRevisionMax`.
 */
function* readMatches(
  { changesPerReadMax, eventsPerRevisionMax, pairsAtOnceMax, sliceSteps }: WatchLimits,
  history: HeldHistory,
  set: WatcherSet,
  served: RangeIndex<WatchGroup> | undefined,
): IncrementalTask<GroupEvents[] | undefined> {
  const all: WatchEvent[] = [];
  const matched = new Map<WatchGroup, WatchEvent[]>();
  const isWanted = (key: Key): boolean => served?.covers(key) ?? set.isWatched(key);
  const options = { previous: set.wantsPrevious, isWanted };

  let [pairs, slicedPairs] = [0, 0];
  for (const events of revisionInSlices(history, set.range, set.position, changesPerReadMax, options)) {
    for (const event of events) {
      all.push(event);
      const pair = (group: WatchGroup): void => {
        if (matched.get(group)?.push(event) === undefined) matched.set(group, [event]);
        pairs++;
      };
      if (served === undefined) set.visitGroups(event.keyValue.key, pair);
      else served.find(event.keyValue.key, pair);

      if (pairs - slicedPairs < pairsAtOnceMax) continue;
      if (pairs > PAIRS_PER_EVENT * eventsPerRevisionMax) return undefined;
      slicedPairs = pairs;
      yield sliceSteps;
    }

    if (all.length > eventsPerRevisionMax) return undefined;
    yield sliceSteps;
  }

  // Groups that match every event share one array, so that their sinks encode the events only once.
  const whole = new EventSelection(all);
  return [...matched].map(([group, events]) => ({
    group,
    selection: events.length === all.length ? whole : new EventSelection(events),
  }));
}

/** Returns the groups whose events fit into memory together, and closes the watchers of the other groups. */
function* chooseGroupsThatFit(
  deps: LargeRevisionDependencies,
  history: HeldHistory,
  set: WatcherSet,
): IncrementalTask<RangeIndex<WatchGroup>> {
  const { changesPerReadMax, eventsPerRevisionMax, pairsAtOnceMax, sliceSteps } = deps.limits;
  const revision = set.position;

  const counts = new Map<WatchGroup, number>();
  let pairs = 0;
  const count = (group: WatchGroup): void => {
    counts.set(group, 1 + (counts.get(group) ?? 0));
    pairs++;
  };

  const keys: Key[] = [];
  const isWanted = (key: Key): boolean => {
    keys.push(key);
    return false;
  };
  for (const _ of revisionInSlices(history, set.range, revision, changesPerReadMax, { isWanted })) {
    for (const key of keys.splice(0)) {
      set.visitGroups(key, count);
      if (pairs < pairsAtOnceMax) continue;
      pairs = 0;
      yield sliceSteps;
    }
    yield sliceSteps;
  }

  const served = new RangeIndex<WatchGroup>();
  const ended: HubWatcher[] = [];
  let eventsLeft = eventsPerRevisionMax;
  for (const [group, events] of [...counts].toSorted(([, left], [, right]) => left - right)) {
    const waiting = [...group.watchers].filter(({ position }) => position === revision);
    if (waiting.length === 0) continue;
    eventsLeft -= events;
    if (eventsLeft >= 0) served.add(group);
    else for (const watcher of waiting) ended.push(watcher);
  }

  for (const watcher of ended) set.remove(watcher);
  for (const watcher of ended) if (!watcher.isClosed) deps.endCompacted(watcher, revision + 1);
  return served;
}
