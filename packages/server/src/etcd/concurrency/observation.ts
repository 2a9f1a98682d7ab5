/**
 * Implements Election.Observe, which streams the current leader of an election. The client gets a message when the
 * leader changes or proclaims a new value. While a slow client's send buffer is full, that client can miss a
 * short-lived leader.
 */

import type { Watcher } from '@quorate/member';
import type { LeaderRequest, LeaderResponse } from '@quorate/proto';
import type { KeyValue, WatchEvent, WatchOptions } from '@quorate/state-machine';
import type { EtcdDependencies } from '../common/dependencies.js';
import { etcdFailure } from '../common/errors.js';
import type { CallContext, Duplex, RpcFailure } from '../common/service.js';
import { keyOf, keyValueMessage } from '../common/translate.js';
import { Candidates, candidatePrefix, candidateRangeEnd, oldestCandidateRange } from './candidates.js';

/**
 * Copies of the election's name to reserve memory for: the name itself, and the ends of the ranges that it reads and
 * watches.
 */
const NAME_COPIES = 5;

export class Observation {
  readonly #deps: EtcdDependencies;
  readonly #candidates: Candidates;
  readonly #stream: Duplex<LeaderRequest, LeaderResponse>;
  #removeStopListener: () => void = () => {};
  #name = '';
  #pendingLookups = 0;
  #watcher: Watcher | undefined;
  /** True while the stream's send buffer is full. */
  #isFull = false;
  /** True if a leader lookup is deferred until the send buffer drains. */
  #isLookupDeferred = false;
  #isEnded = false;

  constructor(deps: EtcdDependencies, leaders: Duplex<LeaderRequest, LeaderResponse>, call: CallContext) {
    this.#deps = deps;
    this.#candidates = new Candidates(deps);
    this.#stream = leaders;

    this.#removeStopListener = deps.onStop(() => this.#fail(etcdFailure('Stopped')));
    call.onCancel(() => {
      this.#close();
      this.#endIfIdle();
    });
    leaders.onDrain(() => this.#onDrain());

    leaders.onMessage((request) => {
      call.reservation?.markForWatch();
      const message = call.reservation?.add(NAME_COPIES * request.name.length);
      if (message !== undefined) return this.#fail({ ...etcdFailure('TooManyRequests'), refusal: 'NoRoom', message });
      this.#name = keyOf(request.name);
      this.#lookUpLeader();
    });
  }

  #onDrain(): void {
    this.#isFull = false;
    if (this.#isLookupDeferred) this.#lookUpLeader();
    else this.#watcher?.resume();
  }

  #lookUpLeader(): void {
    if (this.#isEnded) return;
    this.#watcher?.close();
    this.#watcher = undefined;
    this.#isLookupDeferred = this.#isFull;
    if (this.#isFull) return;

    this.#pendingLookups += 1;
    this.#candidates.readFirst(oldestCandidateRange(this.#name), (outcome) => {
      this.#pendingLookups -= 1;
      if (this.#isEnded) return this.#endIfIdle();
      if (!outcome.ok) this.#fail(outcome.failure);
      else if (outcome.value === undefined) this.#awaitFirstCandidate();
      else if (this.#stream.isFull) this.#isLookupDeferred = true;
      else this.#follow(outcome.value, this.#deps.headers.now().revision);
    });
  }

  /** Waits for the first candidate to join an election that has no leader. */
  #awaitFirstCandidate(): void {
    const range = {
      key: candidatePrefix(this.#name),
      rangeEnd: candidateRangeEnd(this.#name),
      noPut: false,
      noDelete: true,
    };
    this.#watch(range, ([event]) => {
      if (event !== undefined && !this.#deferIfFull()) this.#follow(event.keyValue, event.keyValue.modRevision);
      return true;
    });
  }

  /** Sends the election's leader at `revision` to the client, then watches the leader's key for changes. */
  #follow(leader: KeyValue, revision: number): void {
    this.#watcher?.close();
    this.#sendLeader(leader, revision);

    const range = { key: leader.key, rangeEnd: undefined, noPut: false, noDelete: false, startRevision: revision + 1 };
    this.#watch(range, (events, through) => {
      for (const { type, keyValue } of events) {
        if (type === 'delete') {
          this.#lookUpLeader();
          return true;
        }
        if (this.#deferIfFull()) return true;
        this.#sendLeader(keyValue, through);
      }
      return !this.#isFull;
    });
  }

  /**
   * If the send buffer is full, defers the leader lookup until it drains and returns true. One write reaches all
   * observers at once, so other streams may have filled the buffer.
   */
  #deferIfFull(): boolean {
    if (!this.#stream.isFull) return false;
    this.#isFull = true;
    this.#lookUpLeader();
    return true;
  }

  #sendLeader(leader: KeyValue, revision: number): void {
    const message = { header: this.#deps.headers.now(revision), kv: keyValueMessage(leader) };
    if (!this.#stream.send(message)) this.#isFull = true;
  }

  #watch(
    options: Omit<WatchOptions, 'previous' | 'startRevision'> & { readonly startRevision?: number },
    events: (events: readonly WatchEvent[], revision: number) => boolean,
  ): void {
    // The client may have disconnected during the send.
    if (this.#isEnded) return;
    const { executor } = this.#deps;
    if (!executor.canWatch) {
      this.#fail(etcdFailure('TooManyRequests'));
      return;
    }
    const sink = { events, compacted: () => this.#lookUpLeader() };
    this.#watcher = executor.watch({ startRevision: 0, ...options, previous: false }, sink);
  }

  #fail(failure: RpcFailure): void {
    if (this.#isEnded) return;
    this.#close();
    this.#stream.end(failure);
  }

  #endIfIdle(): void {
    if (this.#pendingLookups === 0) this.#stream.end();
  }

  #close(): void {
    this.#isEnded = true;
    this.#watcher?.close();
    this.#removeStopListener();
  }
}
