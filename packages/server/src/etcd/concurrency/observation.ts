/**
 * Implements Election.Observe, which streams the current leader of an election. The client gets a message when the leader changes or
 * proclaims a new value. While a slow client's send buffer is full, that client can miss a short-lived leader.
 */
import type { LeaderRequest, LeaderResponse } from '@quorate/proto';
import type { WatchEvent, Watcher, WatchOptions } from '@quorate/replica';
import type { KeyValue } from '@quorate/store';
import { etcdFailure } from '../common/errors.js';
import type { EtcdOwner } from '../common/owner.js';
import type { CallContext, Duplex, RpcFailure } from '../common/service.js';
import { keyOf, keyValueMessage } from '../common/translate.js';
import { Candidates, candidatesOf, endOf, oldestOf } from './candidates.js';

/** Copies of the election's name to reserve memory for: the name itself, and the ends of the ranges that it reads and watches. */
const NAME_COPIES = 5;

export class Observation {
  readonly #owner: EtcdOwner;
  readonly #candidates: Candidates;
  readonly #leaders: Duplex<LeaderRequest, LeaderResponse>;
  #endStop: () => void = () => {};
  #name = '';
  #looks = 0;
  #watcher: Watcher | undefined;
  /** True while the stream's send buffer is full. */
  #isFull = false;
  /** True if a leader lookup is deferred until the send buffer drains. */
  #looksLater = false;
  #isOver = false;

  constructor(owner: EtcdOwner, leaders: Duplex<LeaderRequest, LeaderResponse>, call: CallContext) {
    this.#owner = owner;
    this.#candidates = new Candidates(owner);
    this.#leaders = leaders;
    this.#endStop = owner.onStop(() => this.#fail(etcdFailure('Stopped')));
    call.onCancel(() => {
      this.#close();
      this.#settle();
    });
    leaders.onDrain(() => this.#drained());
    leaders.onMessage((request) => {
      call.claim?.markForWatch();
      const message = call.claim?.add(NAME_COPIES * request.name.length);
      if (message !== undefined) return this.#fail({ ...etcdFailure('TooManyRequests'), refusal: 'NoRoom', message });
      this.#name = keyOf(request.name);
      this.#look();
    });
  }

  #drained(): void {
    this.#isFull = false;
    if (this.#looksLater) this.#look();
    else this.#watcher?.resume();
  }

  #look(): void {
    if (this.#isOver) return;
    this.#watcher?.close();
    this.#watcher = undefined;
    this.#looksLater = this.#isFull;
    if (this.#isFull) return;
    this.#looks += 1;
    this.#candidates.first(oldestOf(this.#name), (outcome) => {
      this.#looks -= 1;
      if (this.#isOver) return this.#settle();
      if (!outcome.ok) this.#fail(outcome.failure);
      else if (outcome.value === undefined) this.#await();
      else if (this.#leaders.isFull) this.#looksLater = true;
      else this.#follow(outcome.value, this.#owner.headers.now().revision);
    });
  }

  /** Waits for the first candidate to join an election that has no leader. */
  #await(): void {
    const range = { key: candidatesOf(this.#name), rangeEnd: endOf(this.#name), noPut: false, noDelete: true };
    this.#watch(range, ([event]) => {
      if (event !== undefined && !this.#defers()) this.#follow(event.keyValue, event.keyValue.modRevision);
      return true;
    });
  }

  /** Sends the election's leader at `revision` to the client, then watches the leader's key for changes. */
  #follow(leader: KeyValue, revision: number): void {
    this.#watcher?.close();
    this.#tell(leader, revision);
    const range = { key: leader.key, rangeEnd: undefined, noPut: false, noDelete: false, startRevision: revision + 1 };
    this.#watch(range, (events, through) => {
      for (const { type, keyValue } of events) {
        if (type === 'delete') {
          this.#look();
          return true;
        }
        if (this.#defers()) return true;
        this.#tell(keyValue, through);
      }
      return !this.#isFull;
    });
  }

  /**
   * If the send buffer is full, defers the leader lookup until it drains and returns true. One write reaches all observers at once, so
   * other streams may have filled the buffer.
   */
  #defers(): boolean {
    if (!this.#leaders.isFull) return false;
    this.#isFull = true;
    this.#look();
    return true;
  }

  #tell(leader: KeyValue, revision: number): void {
    const message = { header: this.#owner.headers.now(revision), kv: keyValueMessage(leader) };
    if (!this.#leaders.send(message)) this.#isFull = true;
  }

  #watch(
    options: Omit<WatchOptions, 'previous' | 'startRevision'> & { readonly startRevision?: number },
    events: (events: readonly WatchEvent[], revision: number) => boolean,
  ): void {
    // The client may have disconnected during the send.
    if (this.#isOver) return;
    const { door } = this.#owner;
    if (!door.canWatch) {
      this.#fail(etcdFailure('TooManyRequests'));
      return;
    }
    const sink = { events, compacted: () => this.#look() };
    this.#watcher = door.watch({ startRevision: 0, ...options, previous: false }, sink);
  }

  #fail(failure: RpcFailure): void {
    if (this.#isOver) return;
    this.#close();
    this.#leaders.end(failure);
  }

  #settle(): void {
    if (this.#looks === 0) this.#leaders.end();
  }

  #close(): void {
    this.#isOver = true;
    this.#watcher?.close();
    this.#endStop();
  }
}
