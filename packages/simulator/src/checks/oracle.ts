/**
 * Checks the store against a reference model (StoreModel of @quorate/state-machine). The model applies the committed
 * log, which yields the expected client responses, watch events and member states. The checks are:
 *
 * - Each response must match the model's response to the same entry.
 * - Each member's revision, compaction, time and leases must match the model's at the same log index.
 * - A request that ended before another began must come first in the log.
 *
 * Lease timing is checked separately, in leases.ts. In runs with sessions, applied-once.ts says which entries the model
 * runs.
 */

import type { Entry, MemberId } from '@quorate/raft';
import { containsCommand, decodeVersionEntry, type ReplicatedState } from '@quorate/replica';
import {
  type Command,
  decodeCommand,
  type KeyRange,
  type LeaseInfo,
  type Platform,
  type RangeOperation,
  type RangeResponse,
  type Response,
  type StateMachine,
  TXN_OPERATIONS_MAX,
} from '@quorate/state-machine';
import { comparable, type ModelEvent } from '@quorate/state-machine/reference/model-format';
import { StoreModel } from '@quorate/state-machine/reference/store-model';
import { AppliedOnceChecker } from './applied-once.js';
import { byEndTime, byStartTime } from './history.js';
import { LeaseRules, type LeaseRulesOptions } from './leases.js';
import { describe, type RecordedRequest, RequestRegistry, stringify } from './requests.js';
import { require } from './violation.js';

const RULE = 'model';

/** A cheaply comparable summary of the state after a log entry is applied. */
interface StoreAtIndex {
  readonly revision: number;
  readonly compactRevision: number;
  readonly timeMs: number;
  readonly leases: number;
}

/** A member's response to a read of a range. */
export interface RangeRead {
  readonly client: number;
  readonly via: string;
  readonly operation: RangeOperation;
  readonly invokedMs: number;
  readonly endedMs: number;
  /** The member's applied index at the time of the read. */
  readonly index: number;
  readonly revision: number;
  readonly compactRevision: number;
  readonly response: unknown;
}

export interface OracleOptions extends LeaseRulesOptions {
  readonly platform: Platform;
  readonly nowMs: () => number;
  readonly hasSessions?: boolean;
}

export class Oracle {
  readonly model: StoreModel = new StoreModel(TXN_OPERATIONS_MAX);
  readonly requests: RequestRegistry = new RequestRegistry();
  /** Undefined in runs without sessions. */
  readonly appliedOnce: AppliedOnceChecker | undefined;
  readonly #options: OracleOptions;
  readonly #leases: LeaseRules;
  /** All watch events that the model has produced, in order. */
  readonly #events: ModelEvent[] = [];
  /** Summaries of the model's state, keyed by log index (starting at 1). */
  readonly #summaries: (StoreAtIndex | undefined)[] = [];
  readonly #outOfOrderEntries = new Map<number, Entry>();
  readonly #reads: RangeRead[] = [];
  readonly #firstIndexes = new WeakMap<StateMachine, number>();
  #index = 0;

  constructor(options: OracleOptions) {
    this.#options = options;
    this.#leases = new LeaseRules(options);
    this.appliedOnce = options.hasSessions === true ? new AppliedOnceChecker(options.platform) : undefined;
  }

  /** Log index of the last entry that the model has applied. */
  get index(): number {
    return this.#index;
  }

  applyCommitted(entry: Entry): void {
    this.#outOfOrderEntries.set(entry.index, entry);
    for (let next = this.#outOfOrderEntries.get(this.#index + 1); next !== undefined; ) {
      this.#outOfOrderEntries.delete(next.index);
      this.#index = next.index;
      this.#apply(next);
      next = this.#outOfOrderEntries.get(this.#index + 1);
    }
  }

  #apply(entry: Entry): void {
    const { index, type, data } = entry;
    this.model.clusterVersion = (type === 'normal' && decodeVersionEntry(data)) || this.model.clusterVersion;
    this.appliedOnce?.applyToShadow(entry);
    if (type === 'normal' && containsCommand(data)) this.#run(decodeCommand(this.#options.platform, data), entry);
    const { revision, compactRevision, timeMs, leases } = this.model;
    this.#summaries[index] = { revision, compactRevision, timeMs, leases: leases.size };
  }

  #run(command: Command, { index, term }: Entry): void {
    const { model } = this;
    const { operation, timeMs = 0 } = command;
    if (operation.kind === 'auth' || this.appliedOnce?.isNew(command, index) === false) {
      model.timeMs = Math.max(model.timeMs, 'timeMs' in operation ? operation.timeMs : timeMs);
      return;
    }

    const request = this.requests.find(command, index);
    const { response, events } = model.apply(command);
    for (const event of events) this.#events.push(event);
    if (request !== undefined) {
      request.index = index;
      request.expected = response;
    }
    this.#leases.checkCommand({ command, request, response, term, nowMs: this.#options.nowMs() });
  }

  /** The index at which a member's store was first seen, in a run with sessions. */
  firstIndexOf(store: StateMachine): number {
    return this.#firstIndexes.get(store) ?? 0;
  }

  /** Compares a member's state summary with the model's summary at the same log index. */
  checkSummary(id: MemberId, { position, store }: ReplicatedState): void {
    if (this.appliedOnce !== undefined && !this.#firstIndexes.has(store)) this.#firstIndexes.set(store, position.index);
    const summary = this.#summaries[position.index];
    if (summary === undefined) return;
    const { revision, compactRevision, timeMs, leaseCount: leases } = store;
    const isSame =
      revision === summary.revision &&
      compactRevision === summary.compactRevision &&
      timeMs === summary.timeMs &&
      leases === summary.leases;
    require(isSame, RULE, () => {
      const found: StoreAtIndex = { revision, compactRevision, timeMs, leases };
      return `member ${id} has ${stringify(found)} after entry ${position.index}, but the model has ${stringify(summary)}`;
    });
  }

  /** Compares a member's entire current state with the model. */
  checkState(name: string, { position, store }: ReplicatedState): void {
    if (position.index !== this.#index) return;
    const { model } = this;
    const everything = { key: '\0', rangeEnd: '\0' };
    const operation = { ...RANGE_DEFAULTS, ...everything };
    const [found, expected] = [store.range(operation), model.range(operation)];
    require(stringify(comparable(found)) === stringify(expected), RULE, () => {
      return `${name} has ${stringify(comparable(found))}, but the model has ${stringify(expected)}`;
    });
    const ids = [...model.leases.keys()].toSorted((a, b) => (a < b ? -1 : 1));
    const kept = stringify(ids.map((lease) => [...fieldsOf(model.leases.get(lease)), model.leaseKeys(lease)]));
    const stored = stringify(ids.map((lease) => [...fieldsOf(store.lease(lease)), store.leaseKeys(lease)]));
    require(stored === kept, RULE, () => `${name} has leases ${stored}, but the model has ${kept}`);
  }

  // ---- event history ---------------------------------------------------------------------------------------------

  /**
   * Returns the events in a key range between two revisions, in order. Each event includes the key's previous version
   * (`previous`), even if the store has compacted that version.
   */
  history(range: KeyRange, from: number, to: number): ModelEvent[] {
    const found: ModelEvent[] = [];
    for (let i = this.#firstAt(from); i < this.#events.length; i += 1) {
      const event = this.#events[i] as ModelEvent;
      if (event.revision > to) break;
      if (isInRange(event.key, range)) found.push(event);
    }
    return found;
  }

  #firstAt(revision: number): number {
    let [low, high] = [0, this.#events.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((this.#events[middle] as ModelEvent).revision < revision) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  // ---- reads -----------------------------------------------------------------------------------------------------

  /**
   * Checks a read against the reference model. The model may lag behind a member during a simulation step, so call this
   * only after the step that served the read has ended.
   */
  checkRead(read: RangeRead): void {
    this.#reads.push(read);
    const summary = this.#summaries[read.index];
    if (summary !== undefined) {
      const isRight = summary.revision === read.revision && summary.compactRevision === read.compactRevision;
      require(isRight, RULE, () => `${describeRead(read)}; the model is at ${stringify(summary)}`);
    }
    const expected = this.#expectedResponse(read);
    if (expected === undefined) return;
    require(stringify(read.response) === stringify(expected), RULE, () =>
      `${describeRead(read)}; the model expects ${stringify(expected)}`);
  }

  /** Returns the expected response, or undefined if the model does not have the requested revision. */
  #expectedResponse({ operation, revision, compactRevision }: RangeRead): unknown {
    const at = operation.revision > 0 ? operation.revision : revision;
    if (at > revision) return { kind: 'error', code: 'future-revision' };
    if (at < compactRevision) return { kind: 'error', code: 'compacted' };
    if (at < this.model.compactRevision || at > this.model.revision) return undefined;
    const response = this.model.range({ ...operation, revision: at }) as RangeResponse;
    return response.kind === 'range' ? { ...response, revision } : response;
  }

  // ---- at the end ------------------------------------------------------------------------------------------------

  verify(): void {
    for (const request of this.requests.all) this.#checkResponse(request);
    this.#checkOrder();
  }

  #checkResponse(request: RecordedRequest): void {
    const { outcome, index, response, expected } = request;
    if (outcome === 'rejected') {
      require(index === undefined, RULE, () => `a rejected request was applied: ${describe(request)}`);
    } else if (outcome === 'ok') {
      require(index !== undefined, RULE, () => `an acknowledged request is missing from the log: ${describe(request)}`);
      require(stringify(response) === stringify(expected), RULE, () =>
        `${describe(request)}; the model expects ${stringify(expected)}`);
    }
  }

  /** Checks that log order respects real time: a request that ended before another began must come first. */
  #checkOrder(): void {
    const written = this.requests.all.flatMap((request) => {
      const { index, outcome, invokedMs, endedMs } = request;
      const isKnown = index !== undefined && outcome === 'ok';
      return isKnown ? [{ index, invokedMs, endedMs, step: 1, text: () => describe(request) }] : [];
    });
    const read = this.#reads.map((item) => ({ ...item, step: 0, text: () => describeRead(item) }));
    const all = [...written, ...read];

    const byEnd = all.toSorted(byEndTime);
    let ended = 0;
    let highest: (typeof all)[number] | undefined;
    for (const later of all.toSorted(byStartTime)) {
      for (let next = byEnd[ended]; next !== undefined && next.endedMs < later.invokedMs; next = byEnd[ended]) {
        if (highest === undefined || next.index > highest.index) highest = next;
        ended += 1;
      }

      const earlier = highest;
      require(earlier === undefined || later.index >= earlier.index + later.step, 'order', () => {
        return `${later.text()}\nbegan after the end of\n${earlier?.text()}`;
      });
    }
  }
}

const RANGE_DEFAULTS: Omit<RangeOperation, 'key' | 'rangeEnd'> = {
  kind: 'range',
  limit: 0,
  revision: 0,
  sortOrder: 'none',
  sortTarget: 'key',
  keysOnly: false,
  countOnly: false,
  minModRevision: 0,
  maxModRevision: 0,
  minCreateRevision: 0,
  maxCreateRevision: 0,
};

function isInRange(key: string, { key: from, rangeEnd }: KeyRange): boolean {
  return rangeEnd === undefined ? key === from : key >= from && (rangeEnd === '\0' || key < rangeEnd);
}

function describeRead({ client, via, operation, invokedMs, endedMs, index, revision, response }: RangeRead): string {
  return `s${client} ${invokedMs.toFixed(3)}-${endedMs.toFixed(3)} via ${via}: ${stringify(operation)}: at entry ${index}, revision ${revision}: ${stringify(response)}`;
}

export type { Command, Response };

/** Lists a lease's fields in a fixed order, because leases loaded from a snapshot have a different property order. */
function fieldsOf(lease: LeaseInfo | undefined): readonly unknown[] {
  return [lease?.lease, lease?.ttlSeconds, lease?.ttlMs, lease?.deadlineMs];
}
