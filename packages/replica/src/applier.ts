/**
 * Applies committed entries to the state machine in order, and completes their requests.
 *
 * Watchers receive the events of all these entries in one batch, because notifying watchers is expensive. Notifying a
 * thousand watchers takes longer than all other work in a turn of the main loop.
 */
import type { Entry } from '@quorate/raft';
import type { Raft } from '@quorate/raft/internal';
import type { WatchHub } from '@quorate/state-machine';
import { hasTimestamp } from '@quorate/state-machine';
import { appliedInQuarantine, type Failure, tooManyResults } from './common/failure.js';
import { decodeDateEntry, isPublication } from './common/log-entries.js';
import type { Requests } from './requests/requests.js';
import { countCommand, type ReplicaCounters } from './state/counters.js';
import type { AppliedCommand, ReplicatedState } from './state/replicated-state.js';
import type { WorkMeter } from './state/work-meter.js';
import type { ClusterTime } from './time/cluster-time.js';

/**
 * Maximum number of watch events to buffer while applying entries. At this limit the events are delivered early, so
 * that their memory can be freed.
 */
const BUFFERED_EVENTS_MAX = 4_096;

export interface ApplierDependencies {
  readonly raft: Raft;
  /** Whether this member's state is known to differ from the majority's. */
  isQuarantined(): boolean;
  readonly requests: Requests;
  readonly counters: ReplicaCounters;
  readonly time: ClusterTime;
  readonly watches: WatchHub;
  readonly work: WorkMeter;
  /** Maximum number of key-values in the response to one command. */
  readonly resultsMax: number;
  /**
   * Budget of one turn of the main loop: no further entry is applied after this much work, measured in bytes
   * (packages/state-machine/src/write/cost.ts).
   */
  readonly workBytesMax: number;
  applyConfig(entry: Entry): void;
  /** Called when a member has published its name or addresses. */
  onMemberPublished(): void;
  /** Called for any other entry that is not a store command, before the next entry is applied. */
  onNonCommandApplied(entry: Entry): void;
}

export class Applier {
  beforeDateEntry: (() => void) | undefined;
  readonly #deps: ApplierDependencies;
  readonly #tooManyResults: Failure;
  /** Number of watch events produced in this iteration of the replica's main loop. */
  #events = 0;
  /** Number of watch events in `#events` that have already been delivered. */
  #delivered = 0;

  constructor(deps: ApplierDependencies) {
    this.#deps = deps;
    this.#tooManyResults = tooManyResults(deps.resultsMax);
  }

  /**
   * Applies entries until the turn's budget of work is spent, and returns their number. Raft hands the others out again
   * in the next turn.
   */
  apply(state: ReplicatedState, entries: readonly Entry[]): number {
    if (entries.length === 0) return 0;

    const { raft, requests, watches, work, workBytesMax } = this.#deps;
    const endBytes = state.workBytes + workBytesMax;
    work.begin();
    watches.gather();
    this.#events = 0;
    this.#delivered = 0;

    // An indexed loop, because for-of allocates an object per entry until V8 has optimised the code.
    let at = 0;
    for (; at < entries.length && state.workBytes < endBytes; at += 1) {
      const entry = entries[at] as Entry;
      if (entry.type === 'config') {
        this.#deps.applyConfig(entry);
      } else {
        this.#applyNormal(state, entry);
      }
    }

    work.endCommands();
    watches.deliver();
    if (this.#events > 0) work.eventsPublished(this.#events);
    work.end();

    raft.applied(state.appliedIndex);
    if (at < entries.length) raft.core.log.takeBackUnapplied();
    requests.reachedTerm(state.appliedTerm);
    requests.release(state.appliedIndex);
    return at;
  }

  #applyNormal(state: ReplicatedState, entry: Entry): void {
    const { requests, watches, work, resultsMax } = this.#deps;
    if (decodeDateEntry(entry.data) !== undefined) this.beforeDateEntry?.();

    const need = requests.neededResponseOf(entry.index, entry.term);
    const applied = state.apply(entry, work, need === 'nothing' ? 0 : resultsMax, need === 'long');
    if (applied !== undefined) {
      this.#updateCountersAndTime(state, entry, applied);
    } else if (isPublication(entry.data)) {
      this.#deps.onMemberPublished();
    } else {
      this.#deps.onNonCommandApplied(entry);
    }

    if (applied?.hasTooManyResults === true) {
      requests.appliedWithoutResponse(entry.index, entry.term, this.#tooManyResults);
    } else if (applied !== undefined && applied.kind !== 'alarm' && this.#deps.isQuarantined()) {
      requests.appliedWithoutResponse(entry.index, entry.term, appliedInQuarantine);
    } else if (applied?.walks !== undefined) {
      requests.appliedLong(entry.index, { response: applied.response, walks: applied.walks }, resultsMax);
    } else requests.applied(entry.index, entry.term, applied?.response);

    if (applied === undefined) return;
    const { events } = applied;
    // A `raise-revision` command skips revisions, so resynchronise the watchers as if a snapshot had been installed.
    if (applied.kind === 'raise-revision') watches.onStoreReplaced();
    if (applied.hasTooManyEvents === true) {
      // The command produced too many events to publish directly, so make all watchers read them from the history
      // instead. A watcher is closed if its events do not fit into memory (catch-up.ts).
      watches.onStoreReplaced();
      return;
    }

    if (events.length === 0 && applied.isPartial !== true) return;
    watches.publish(events, state.store.revision, applied.isPartial, applied.deferred);
    this.#events += events.length;

    if (this.#events - this.#delivered < BUFFERED_EVENTS_MAX) return;
    this.#delivered = this.#events;
    watches.deliver();
    watches.gather();
  }

  #updateCountersAndTime(state: ReplicatedState, entry: Entry, applied: AppliedCommand): void {
    const { raft, counters, time } = this.#deps;
    const isOwn = raft.role === 'leader' && entry.term === raft.term;
    // Only the leader counts lease renewals, as in etcd, so that summing the metric over all members gives the true
    // total.
    if (isOwn || applied.kind !== 'lease-renew') countCommand(counters, applied, entry.data.length);
    if (!hasTimestamp(entry.data)) return;
    time.syncTo(state.store.timeMs, isOwn);
  }
}
