/**
 * Manages the watches on one stream.
 *
 * Events come from the member's watch hub, which delivers whole revisions and buffers nothing. When the stream's send
 * buffer is full, the hub pauses the watch, and later resumes the watch from the store's history. So a stalled client
 * costs only one cursor per watch and at most two queued messages. These messages reference large values in the store
 * instead of copying them.
 *
 * A progress response for the whole stream guarantees that no event at or below its revision will follow [E23] [B72].
 * Three rules keep that guarantee:
 * - The response is sent only when all watches have reached their start revision and caught up.
 * - The response is queued after the watches' events.
 * - The response reports the lowest revision that the watches have reached.
 */
import { GRPC_CODES, type WatchCreateRequest, type WatchRequest, WatchResponse } from '@quorate/proto';
import { COSTS } from '../../budget/budget.js';
import type { Reservation } from '../../budget/reservation.js';
import type { EtcdDependencies, WatchTimes } from '../common/dependencies.js';
import type { CallContext, Duplex, RpcFailure } from '../common/service.js';
import { keyOf, rangeEndOf, safeInteger } from '../common/translate.js';
import { oldestSafeRevision, startProgressChecks, stopProgressChecks } from './progress-rounds.js';
import { SingleWatch, type WatchDependencies } from './single-watch.js';

const EVERY_KEY_FROM = '\0';
/** Watch id for responses that belong to no watch: rejected create requests and stream-wide progress notifications. */
const NO_WATCH = -1;

const EMPTY_RANGE = 'mvcc: watcher range is empty';
const DUPLICATE_ID = 'mvcc: duplicate watch ID provided on the WatchStream';
const NEGATIVE_START = 'etcdserver: mvcc: required revision has been compacted';
const TOO_MANY = 'etcdserver: too many requests';
/**
 * Maximum number of watch ids that stay reserved after compaction has ended their watches. Beyond this limit, the
 * oldest id is released.
 */
const COMPACTED_IDS_MAX = 10_000;
const COMPACTED_ID_BYTES = 64;
/**
 * Maximum number of paused watches to resume per event loop iteration. Resuming all of them at once would waste work,
 * because a single watch can fill the send buffer again.
 */
const RESUMED_MAX = 64;

export class WatchStream implements WatchDependencies {
  readonly etcd: EtcdDependencies;
  readonly stream: Duplex<WatchRequest, WatchResponse>;
  readonly fail: (failure: RpcFailure) => void;
  readonly #call: CallContext | undefined;
  readonly #watches = new Map<number, SingleWatch>();
  /** The memory reservation of each watch, by watch id. */
  readonly #reservations = new Map<number, Reservation>();
  /**
   * Ids of watches that were ended by compaction. As in etcd, an id stays reserved until the client cancels that watch.
   */
  readonly #compactedIds = new Set<number>();
  /** The memory reservation for `#compactedIds`. If the budget is exhausted, all those ids are released. */
  #compactedIdsReservation: Reservation | undefined;
  #nextId = 0;
  /** Watches that are waiting for space in the stream's send buffer, in the order in which they will resume. */
  readonly #waiting = new Set<SingleWatch>();
  #resuming: NodeJS.Immediate | undefined;
  #progressTimer: NodeJS.Timeout | undefined;
  #isClosed = false;
  #hasDrained = false;

  /**
   * `fail` closes the watches and ends the stream with an error. Each new watch needs the credentials of `call` to be
   * valid still.
   */
  constructor(
    etcd: EtcdDependencies,
    watches: Duplex<WatchRequest, WatchResponse>,
    fail: (failure: RpcFailure) => void,
    call?: CallContext,
  ) {
    this.#call = call;
    this.etcd = etcd;
    this.stream = watches;
    this.fail = fail;

    watches.onMessage((request) => this.#receive(request));
    watches.onDrain(() => {
      this.#hasDrained = true;
      this.#resumeSome();
    });
  }

  get client(): WatchDependencies['client'] {
    return { address: this.#call?.address, user: this.etcd.executor.user };
  }

  close(): void {
    this.#isClosed = true;
    clearTimeout(this.#progressTimer);
    stopProgressChecks(this);
    clearImmediate(this.#resuming);
    for (const watch of this.#watches.values()) watch.close();
    for (const reservation of this.#reservations.values()) reservation.release();
    this.#reservations.clear();
    this.#releaseCompactedIds();
    this.#watches.clear();
    this.#waiting.clear();
  }

  #receive(request: WatchRequest): void {
    if (this.#isClosed) return;
    if (request.createRequest !== undefined) this.#create(request.createRequest);
    else if (request.cancelRequest !== undefined) this.#cancel(request.cancelRequest.watchId);
    else if (request.progressRequest !== undefined) this.#sendStreamProgress();
  }

  #create(request: WatchCreateRequest): void {
    const key = request.key.length === 0 ? '\0' : keyOf(request.key);
    const rangeEnd = rangeEndOf(request.rangeEnd);
    const { watchId } = request;
    const startRevision = safeInteger(request.startRevision);

    const denial = this.etcd.checkPermission?.({ kind: 'watch', key, rangeEnd }, this.#call);
    const refusal = denial ? reasonOf(denial) : this.#refusal(key, rangeEnd, startRevision, watchId);
    // Count the keys twice: watches of one range share a group, which retains the first watch's strings even after that
    // watch ends.
    const id = refusal ?? this.#reserveWatch(watchId, 2 * (key.length + (rangeEnd?.length ?? 0)));
    if (typeof id === 'string') {
      const response = { watchId: NO_WATCH, created: true, canceled: true, cancelReason: id };
      if (refusal === undefined) this.#reportBudgetExhausted(id, response);
      else this.#send(response);
      return;
    }

    // Do not retain the request's byte fields: they would pin the whole receive buffer.
    const { prevKv, fragment, progressNotify, keysOnly } = request;
    // Confirm the new watch before sending any of its events, even if the stream is full.
    this.#send({
      watchId: id,
      created: true,
      instances: (request.instances && this.etcd.executor.instances?.()) || [],
    });
    if (this.#isClosed) {
      this.#removeWatch(id);
      return;
    }

    const options = {
      key,
      rangeEnd,
      startRevision,
      previous: prevKv,
      noPut: request.filters.includes('NOPUT'),
      noDelete: request.filters.includes('NODELETE'),
      holdersMax: safeInteger(request.holdersMax),
    };
    const watch = new SingleWatch(this, id, options, {
      mayFragment: fragment,
      wantsProgress: progressNotify,
      keysOnly,
    });
    this.#watches.set(id, watch);

    if (!progressNotify) return;
    this.#scheduleProgress();
    startProgressChecks(this);
  }

  /** Returns the reason to reject a new watch, if any. Runs the checks in the same order as etcd [E18]. */
  #refusal(key: string, rangeEnd: string | undefined, startRevision: number, id: number): string | undefined {
    if (startRevision < 0) return NEGATIVE_START;
    if (rangeEnd !== undefined && rangeEnd !== EVERY_KEY_FROM && key >= rangeEnd) return EMPTY_RANGE;
    if (id !== 0 && this.#isTaken(id)) return DUPLICATE_ID;
    return this.etcd.executor.canWatch ? undefined : TOO_MANY;
  }

  /** Reserves memory for a new watch. Returns the watch's id, or the reason for the refusal. */
  #reserveWatch(wantedId: number, keyBytes: number): number | string {
    let id = wantedId;
    const reservation = this.#call?.reservation?.reserveChild(COSTS.watch + keyBytes, {
      evict: (reason) => this.#evict(id, reason),
    });
    if (typeof reservation === 'string') return reservation;
    if (id === 0) id = this.#nextFreeId();
    if (reservation !== undefined) this.#reservations.set(id, reservation);
    return id;
  }

  #removeWatch(id: number): void {
    const watch = this.#watches.get(id);
    if (watch !== undefined) this.#waiting.delete(watch);
    this.#watches.delete(id);
    this.#reservations.get(id)?.release();
    this.#reservations.delete(id);
  }

  #nextFreeId(): number {
    while (this.#isTaken(this.#nextId)) this.#nextId += 1;
    return this.#nextId++;
  }

  #isTaken(id: number): boolean {
    return this.#watches.has(id) || this.#compactedIds.has(id);
  }

  #evict(id: number, reason: string): void {
    this.#watches.get(id)?.close();
    this.#removeWatch(id);
    this.#reportBudgetExhausted(reason, { watchId: id });
  }

  /**
   * Most clients abandon a cancelled watch, but reopen a stream after UNAVAILABLE. So the stream ends, unless it has
   * other watches.
   */
  #reportBudgetExhausted(message: string, response: Partial<WatchResponse>): void {
    const refusal = 'NoRoom';
    if (this.#reservations.size === 0) this.fail({ code: GRPC_CODES.UNAVAILABLE, refusal, message });
    else this.#send({ ...response, canceled: true, cancelReason: message, refusal });
  }

  #cancel(id: number): void {
    const watch = this.#watches.get(id);
    if (watch === undefined && !this.#compactedIds.delete(id)) return;
    if (watch === undefined) this.#reserveForCompactedIds();
    watch?.close();
    this.#removeWatch(id);
    this.#send({ watchId: id, canceled: true });
  }

  /**
   * Cancels a watch because compaction has removed the next revision that it needs [E19]. The response sets
   * `compactRevision` and has revision 0 in its header.
   */
  compacted(id: number, compactRevision: number): void {
    this.#removeWatch(id);
    this.#compactedIds.add(id);
    if (this.#compactedIds.size > COMPACTED_IDS_MAX) {
      const [oldest = id] = this.#compactedIds;
      this.#compactedIds.delete(oldest);
    }
    this.#reserveForCompactedIds();
    const header = this.etcd.headers.now(0);
    this.stream.send({ ...EMPTY_RESPONSE, header, watchId: id, canceled: true, compactRevision });
  }

  #reserveForCompactedIds(): void {
    if (this.#compactedIds.size === 0 || this.#isClosed) return this.#releaseCompactedIds();
    const reservation =
      this.#compactedIdsReservation ??
      this.#call?.reservation?.reserveChild(0, { evict: () => this.#releaseCompactedIds() });
    if (typeof reservation === 'string') return this.#releaseCompactedIds();
    this.#compactedIdsReservation = reservation;
    reservation?.keep(this.#compactedIds.size * COMPACTED_ID_BYTES);
  }

  #releaseCompactedIds(): void {
    this.#compactedIds.clear();
    this.#compactedIdsReservation?.release();
    this.#compactedIdsReservation = undefined;
  }

  denied(id: number, failure: RpcFailure): void {
    this.#removeWatch(id);
    this.#send({ watchId: id, canceled: true, cancelReason: reasonOf(failure) });
  }

  markLive(): void {
    const reservation = this.#call?.reservation;
    if (reservation !== undefined) reservation.isLive = true;
  }

  mayOverfill(): boolean {
    const hasDrained = this.#hasDrained;
    this.#hasDrained = false;
    // The memory budget wakes all waiting streams at once, so earlier ones may have used up the free space.
    return hasDrained && this.#call?.reservation?.hasRoom !== false;
  }

  awaitDrain(watch: SingleWatch): void {
    this.#waiting.add(watch);
  }

  /** Resumes a batch of blocked watches, stopping if the stream fills up again. */
  #resumeSome(): void {
    this.#resuming = undefined;
    let resumed = 0;
    for (const watch of this.#waiting) {
      // Stop if the stream's send buffer is full. onDrain() calls this method again when there is room.
      if (this.#isClosed || this.stream.isFull) return;
      if (resumed === RESUMED_MAX) {
        this.#resuming = setImmediate(() => this.#resumeSome());
        return;
      }
      resumed += 1;
      this.#waiting.delete(watch);
      watch.resume();
    }
  }

  /** Responds to a progress request, but only if every watch on the stream has started and caught up [E23]. */
  #sendStreamProgress(): void {
    const watches = [...this.#watches.values()].filter((watch) => watch.reauthorize());
    if (watches.length === 0 || !watches.every(({ isCaughtUp: hasSeenAll }) => hasSeenAll)) return;
    const revision = watches.reduce(
      (least, { watcher }) => Math.min(least, watcher.revision),
      Number.POSITIVE_INFINITY,
    );
    this.#send({ watchId: NO_WATCH, header: this.etcd.headers.now(revision) }, 'progress');
  }

  #scheduleProgress(): void {
    if (this.#progressTimer !== undefined) return;
    const { progressIntervalMs } = this.etcd.settings;
    // Add up to 10% jitter, so that streams opened together do not report at the same time.
    const delayMs = progressIntervalMs * (1 + Math.random() / 10);
    this.#progressTimer = setTimeout(() => {
      this.#progressTimer = undefined;
      this.#sendPeriodicProgress();
    }, delayMs);
    this.#progressTimer.unref();
  }

  #sendPeriodicProgress(): void {
    let isWanted = false;
    for (const watch of this.#watches.values()) {
      if (!watch.wantsProgress || !watch.reauthorize()) continue;
      isWanted = true;
      if (!watch.isActive && watch.isCaughtUp) this.#sendProgress(watch);
      watch.isActive = false;
    }
    if (isWanted) this.#scheduleProgress();
  }

  /**
   * Sends a progress notification to each watch that asked for it, and whose client would resume from below `revision`.
   */
  keepResumable(revision: number = oldestSafeRevision(this.etcd.executor.store())): void {
    for (const watch of this.#watches.values()) {
      const isDue = watch.wantsProgress && watch.sentRevision < revision && watch.isCaughtUp;
      if (!isDue) watch.endIfOutdated();
      else if (!this.stream.isFull && watch.reauthorize()) this.#sendProgress(watch);
    }
  }

  #sendProgress(watch: SingleWatch): void {
    watch.sentRevision = watch.watcher.revision;
    this.#send({ watchId: watch.id, header: this.etcd.headers.now(watch.sentRevision) }, 'progress');
  }

  #send(message: Partial<WatchResponse>, kind: keyof WatchTimes = 'control'): void {
    const startedMs = performance.now();
    this.stream.send({ ...EMPTY_RESPONSE, header: this.etcd.headers.now(), ...message });
    this.etcd.watchTimes[kind].observe((performance.now() - startedMs) / 1000);
  }
}

/** Formats the failure like a grpc-go error, because etcd's Go client matches on that text. */
export function reasonOf({ code, message }: RpcFailure): string {
  const name = CODE_NAMES.get(code) ?? 'Unknown';
  return `rpc error: code = ${name} desc = ${message}`;
}

/** Go's names for the gRPC codes of auth errors. */
const CODE_NAMES: ReadonlyMap<number, string> = new Map([
  [GRPC_CODES.INVALID_ARGUMENT, 'InvalidArgument'],
  [GRPC_CODES.PERMISSION_DENIED, 'PermissionDenied'],
  [GRPC_CODES.UNAUTHENTICATED, 'Unauthenticated'],
]);

const EMPTY_RESPONSE: WatchResponse = WatchResponse.create();
