/**
 * The replicated state machine of a member: the key-value store and the member list, changed by log entries.
 *
 * It is deterministic: members that have applied the same entries have the same state. It tracks the last applied
 * entry, and refuses to apply an entry twice or to skip one [B19] [B41] [B58].
 */

import { assertionFailed } from '@quorate/common/assert';
import type { Platform } from '@quorate/io';
import {
  applyConfigChange,
  type ConfigState,
  decodeConfigChange,
  EMPTY_CONFIG,
  type Entry,
  type MemberId,
  type SnapshotMetadata,
} from '@quorate/raft';
import {
  type ApplyResult,
  type FrozenStore,
  StateMachine,
  type StoreLoader,
  type StoreOptions,
  tryDecodeCommand,
} from '@quorate/state-machine';
import type { Origin } from '@quorate/transport/wire';
import type { EntryRun } from '@quorate/wal';
import { decodeDateEntry, decodeVersionEntry, type EntryKind, entryKind } from '../common/log-entries.js';
import { decodeCheckResult } from '../members/check-record.js';
import { decodePublication, MemberList } from '../members/member-list.js';
import { OWN_ORIGIN, originAfter, originOfLoaded } from '../members/origin.js';
import { encodeHead, StateStream } from './state-stream.js';
import type { CommandKind, WorkMeter } from './work-meter.js';

/** The store collects no watch events by default. The WatchHub enables collection while there are watchers. */
const STORE_OPTIONS: StoreOptions = { collectEvents: false };

export interface AppliedCommand extends ApplyResult {
  readonly kind: CommandKind;
}

const NO_EVENTS: ApplyResult['events'] = [];
/** The result of applying an entry that contains no valid command. */
const NO_COMMAND: AppliedCommand = {
  kind: 'no-command',
  response: { kind: 'error', code: 'no-command' },
  events: NO_EVENTS,
};

export class ReplicatedState {
  readonly #platform: Platform;
  readonly store: StateMachine;
  readonly memberList: MemberList;
  // The position of the last applied entry. Separate fields avoid allocating a `position` object for every entry.
  #index: number;
  #term: number;
  #config: ConfigState;
  /**
   * Bytes of work that the applied entries have done beyond their own length
   * (packages/state-machine/src/write/cost.ts). The count starts at 0 in a loaded state.
   */
  workBytes = 0;
  /** The members that this state was copied from (members/origin.ts). This field is not replicated. */
  origin: Origin = OWN_ORIGIN;

  constructor(
    platform: Platform,
    store: StateMachine = new StateMachine(platform, STORE_OPTIONS),
    memberList: MemberList = new MemberList(),
    position: SnapshotMetadata = { index: 0, term: 0, config: EMPTY_CONFIG },
  ) {
    this.#platform = platform;
    this.store = store;
    this.memberList = memberList;
    this.#index = position.index;
    this.#term = position.term;
    this.#config = position.config;
  }

  /** The index and term of the last applied entry, and the configuration at that point. */
  get position(): SnapshotMetadata {
    return { index: this.#index, term: this.#term, config: this.#config };
  }

  get appliedIndex(): number {
    return this.#index;
  }

  get appliedTerm(): number {
    return this.#term;
  }

  get config(): ConfigState {
    return this.#config;
  }

  /** Whether the alarm CORRUPT is active. */
  get isAlarmed(): boolean {
    return this.store.alarms().some(({ alarm }) => alarm === 'corrupt');
  }

  /**
   * Applies a normal (not configuration) entry. `resultsMax` and `mayPostpone` are those of StateMachine.apply().
   *
   * Returns undefined if the entry is not a store command (common/log-entries.ts).
   */
  apply(
    { index, term, data }: Entry,
    work?: WorkMeter,
    resultsMax: number = Number.POSITIVE_INFINITY,
    mayPostpone = false,
  ): AppliedCommand | undefined {
    this.#advance(index, term, this.#config);

    // Fast path for the most common command. Plain puts are timed per batch.
    const put = this.store.applyPlainPut(data, 0, data.length, resultsMax > 0);
    if (put !== undefined) {
      work?.plainPut();
      return {
        kind: 'put',
        response: put.response,
        events: put.events,
        isPartial: undefined,
        deferred: undefined,
        hasTooManyResults: undefined,
        hasTooManyEvents: undefined,
        walks: undefined,
      };
    }

    work?.beginCommand();
    const applied = this.#applyDecoded(data, resultsMax, mayPostpone);
    if (applied !== undefined) work?.endCommand(applied.kind, applied.response.kind !== 'error');
    return applied;
  }

  #applyDecoded(data: Uint8Array, resultsMax: number, mayPostpone: boolean): AppliedCommand | undefined {
    const kind = entryKind(data);
    if (kind !== 'command') {
      this.#applyNonCommand(kind, data);
      return undefined;
    }

    const command = tryDecodeCommand(this.#platform, data);
    if (command === undefined) return NO_COMMAND;

    const { keyspace } = this.store;
    const { workBytes } = keyspace;
    const applied = this.store.apply(command, resultsMax, mayPostpone);
    this.workBytes += keyspace.workBytes - workBytes;

    const { response, events, isPartial, deferred, hasTooManyResults, hasTooManyEvents, walks } = applied;
    return {
      kind: command.operation.kind,
      response,
      events,
      isPartial,
      deferred,
      hasTooManyResults,
      hasTooManyEvents,
      walks,
    };
  }

  #applyNonCommand(kind: Exclude<EntryKind, 'command'>, data: Uint8Array): void {
    switch (kind) {
      case 'publication': {
        const publication = decodePublication(data);
        if (publication !== undefined) this.memberList.applyPublication(publication);
        break;
      }

      case 'check-result': {
        const record = decodeCheckResult(data);
        if (record === undefined) break;
        this.memberList.applyCheck(record, this.#config);
        this.origin = originAfter(this.origin, record);
        break;
      }

      case 'version':
        this.store.raiseClusterVersion(decodeVersionEntry(data) as number);
        break;

      case 'date':
        this.store.dates.record(decodeDateEntry(data) as number, this.store);
        this.store.deduplicator.expire();
        break;

      case 'empty':
      case 'check':
        break;
    }
  }

  /** Applies a configuration entry. The `config` argument is the resulting configuration, as computed by Raft. */
  applyConfig(entry: Entry, config: ConfigState): void {
    this.#advance(entry.index, entry.term, config);
    this.memberList.applyConfigChange(decodeConfigChange(entry.data), config, entry.index);
  }

  /**
   * Replays entries at startup, before the Raft instance exists. Plain puts are decoded in place.
   *
   * Begins at position `from` of the run and stops after `workBytesMax` of work. Returns the position of the next
   * entry.
   */
  replay(run: EntryRun, from: number, workBytesMax: number): number {
    const endBytes = this.workBytes + workBytesMax;
    for (let at = from; at < run.length; at += 1) {
      if (run.type(at) === 'config') {
        const entry = run.at(at);
        this.applyConfig(entry, applyConfigChange(this.#config, decodeConfigChange(entry.data)));
      } else if (this.store.applyPlainPut(run.payload(at), run.start(at), run.end(at), false) !== undefined) {
        this.#advance(run.firstIndex + at, run.term(at), this.#config);
      } else {
        // Nobody reads the response during replay, so do not collect any key-values for it.
        this.apply(run.at(at), undefined, 0);
        if (this.workBytes >= endBytes) return at + 1;
      }
    }
    return run.length;
  }

  /** Call this when a member makes a loaded snapshot its state, before it applies an entry. */
  restoreOrigin(self: MemberId, sender: MemberId = self): void {
    this.origin = originOfLoaded(this.memberList.originStamp, this.#index, self, sender);
  }

  /**
   * Returns a point-in-time view of the state in O(1). With the id of the state's `holder`, the view includes the
   * origin.
   */
  freeze(holder?: MemberId): FrozenState {
    const stamp = holder === undefined ? undefined : { ...this.origin, holder };
    return new FrozenState(this.position, this.memberList.encode(stamp), this.store.freeze());
  }

  static loader(platform: Platform): StateMachineLoader {
    return new StateMachineLoader(platform);
  }

  #advance(index: number, term: number, config: ConfigState): void {
    // The two conditions share one error message, for speed. With two messages that both contain `index`, V8 would
    // convert `index` to a string on every call, even if no check fails.
    if (index !== this.#index + 1 || !(term >= this.#term)) {
      assertionFailed(
        `entries applied out of order: entry ${index} of term ${term} follows entry ${this.#index} of term ${this.#term}`,
      );
    }
    this.#index = index;
    this.#term = term;
    this.#config = config;
  }
}

/** See SnapshotChunks.next(). */
export interface StateChunks {
  next(maxBytes: number, into?: Uint8Array): Uint8Array | undefined;
  /** See SnapshotChunks.lastChecksum. */
  lastChecksum?(): number | undefined;
}

/** A point-in-time view of the state. It can be serialised incrementally, any number of times, until it is released. */
export class FrozenState {
  readonly metadata: SnapshotMetadata;
  readonly bytesEstimate: number;
  readonly store: FrozenStore;
  readonly #memberListBytes: Uint8Array;

  constructor(metadata: SnapshotMetadata, memberList: Uint8Array, store: FrozenStore) {
    this.metadata = metadata;
    this.#memberListBytes = memberList;
    this.store = store;
    this.bytesEstimate = memberList.length + store.bytes;
  }

  /** Starts serialising the state from the beginning. Every call produces the same bytes. */
  chunks({ hasKeys = true }: { readonly hasKeys?: boolean } = {}): StateChunks {
    const head = encodeHead(this.#memberListBytes);
    let headOffset = 0;
    const body = hasKeys ? this.store.chunks() : this.store.chunksWithoutKeys();
    return {
      next: (maxBytes, into) => {
        if (headOffset === head.length) return body.next(maxBytes, into);
        const slice = head.subarray(headOffset, headOffset + maxBytes);
        headOffset += slice.length;
        return slice;
      },
      lastChecksum: () => body.lastChecksum,
    };
  }

  /** Whether the view holds more memory than the store's readers may. */
  get isOverLimit(): boolean {
    return this.store.reader.isOverLimit;
  }

  /** Allows the store to release the view if it holds too much memory. The store then calls `aborted`. */
  allowAbort(aborted: () => void): void {
    this.store.reader.onAbort = () => {
      this.release();
      aborted();
    };
  }

  release(): void {
    this.store.release();
  }
}

/**
 * Builds a state machine from the bytes of FrozenState.chunks(), in pieces of any size. Throws if they are malformed.
 */
export class StateMachineLoader {
  readonly #platform: Platform;
  readonly #store: StoreLoader<StateMachine>;
  readonly #stream: StateStream;

  constructor(platform: Platform) {
    this.#platform = platform;
    this.#store = StateMachine.loader(platform, STORE_OPTIONS);
    this.#stream = new StateStream(this.#store);
  }

  /** Preallocates the store's memory. See StoreLoader.expect(). */
  expect(bytes: number, laterBytes = 0): void {
    this.#store.preallocate(bytes, laterBytes);
  }

  /** See StateReader.push(). */
  push(chunk: Uint8Array, checksum?: number): void {
    this.#stream.push(chunk, checksum);
  }

  /** Throws unless the whole stream has been pushed. */
  checkComplete(): void {
    this.#store.checkComplete();
  }

  /** Does part of finish()'s work in advance. Returns true if work remains. */
  prepare(): boolean {
    return this.#store.prepare();
  }

  finish(position: SnapshotMetadata): ReplicatedState {
    const memberList = this.#stream.finish();
    return new ReplicatedState(this.#platform, this.#store.finish(), memberList, position);
  }
}
