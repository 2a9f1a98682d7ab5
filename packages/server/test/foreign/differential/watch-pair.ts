/**
 * Opens the same watches on etcd and Quorate, with one stream to each server. Both servers must deliver the same events
 * in the same order.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { type JsonValue, type MessageInit, type WatchCreateRequest, WatchRequest, WatchResponse } from '@quorate/proto';
import type { GrpcStream } from '../support/grpc-client.js';
import { masked } from './answers.js';

/**
 * Number of polls before giving up. A time limit would be unreliable, because a busy machine may stall this process.
 */
const POLLS_MAX = 10_000;
const POLL_MS = 1;
const ASKED_SHOWN = 8;

type WatchStream = Pick<GrpcStream<WatchRequest, WatchResponse>, 'send' | 'cancel'>;

/** Opens the gRPC stream that carries all watches on one server. */
export type OpenWatchStream = (receive: (response: WatchResponse) => void) => WatchStream;

/** Records the events that one server (etcd or Quorate) delivers, in order, for each watch. */
class WatchLog {
  readonly stream: WatchStream;
  readonly lines = new Map<number, JsonValue[]>();
  /** Number of responses without events: watch creations, cancellations and progress notifications. */
  replies = 0;
  #told = 0;
  #newest = -1;

  constructor(open: OpenWatchStream) {
    this.stream = open((response) => this.#take(response));
  }

  #take(response: WatchResponse): void {
    let lines = this.lines.get(response.watchId);
    if (lines === undefined) {
      lines = [];
      this.lines.set(response.watchId, lines);
    }
    const { events, ...rest } = response;
    const { events: told, ...shown } = WatchResponse.toJson(response);
    // Compare only the events, not the responses that carry them. Each server may batch revisions into responses
    // differently.
    if (Array.isArray(told)) lines.push(...told);
    if (rest.created) this.#newest = rest.watchId;
    if (rest.watchId === this.#newest) this.#told += events.length;
    if (events.length > 0 && !rest.canceled) return;
    this.replies += 1;
    lines.push(masked(shown));
  }

  /** Starts counting the events of the next watch to be created. Events of existing watches are not counted. */
  awaitNextWatch(): void {
    this.#newest = -1;
    this.#told = 0;
  }

  /** True once the first watch created after awaitNextWatch() has delivered an event. */
  hasNextWatchTold(): boolean {
    return this.#told > 0;
  }
}

export interface WatchDifference {
  readonly watchId: number;
  /** The latest watch requests, oldest first. */
  readonly asked: readonly JsonValue[];
  readonly etcd: readonly JsonValue[];
  readonly quorate: readonly JsonValue[];
}

export class WatchPair {
  readonly #logs: readonly [WatchLog, WatchLog];
  readonly #asked: JsonValue[] = [];
  #created = 0;

  constructor(etcd: OpenWatchStream, quorate: OpenWatchStream) {
    this.#logs = [new WatchLog(etcd), new WatchLog(quorate)];
  }

  get created(): number {
    return this.#created;
  }

  /** Creates a watch on etcd and on Quorate, and waits until both have confirmed it. */
  async create(request: MessageInit<WatchCreateRequest>): Promise<void> {
    this.#created += 1;
    await this.#ask({ createRequest: request });
  }

  /**
   * Cancels a watch on etcd and on Quorate. For a watch that does not exist, pass `isKnown` as false, because the
   * servers will not reply.
   */
  async cancel(watchId: number, isKnown: boolean): Promise<void> {
    await this.#ask({ cancelRequest: { watchId } }, isKnown);
  }

  async progress(): Promise<void> {
    await this.#ask({ progressRequest: {} }, true);
  }

  /** Returns the ids of the active watches. */
  running(): number[] {
    return [...this.#logs[0].lines].filter(([id, lines]) => id >= 0 && !isEnded(lines)).map(([id]) => id);
  }

  /**
   * Waits until etcd and Quorate have sent the same watch events. If their events still differ when polling ends,
   * returns the first difference.
   */
  async agree(): Promise<WatchDifference | undefined> {
    for (let polls = 0; ; polls += 1) {
      const difference = this.#difference();
      if (difference === undefined) break;
      if (polls >= POLLS_MAX) {
        this.#forget();
        return difference;
      }
      await delay(POLL_MS);
    }
    this.#forget();
    return undefined;
  }

  /**
   * Discards the events that were already compared. Keeps the last record of each watch, because it shows whether the
   * watch has ended.
   */
  #forget(): void {
    for (const { lines } of this.#logs) {
      for (const told of lines.values()) told.splice(0, told.length - 1);
    }
  }

  /**
   * Waits until every watch that started at a past revision has caught up, so that a later compaction cannot cancel it.
   * This can be slow, because etcd updates lagging watches only every 100 ms.
   *
   * `key` and `revision` must identify the latest change in the store.
   */
  async caughtUp(key: Uint8Array, revision: number): Promise<void> {
    for (const log of this.#logs) log.awaitNextWatch();
    const known = new Set(this.running());
    await this.#ask({ createRequest: { key, startRevision: revision } });
    for (let polls = 0; polls < POLLS_MAX && !this.#logs.every((log) => log.hasNextWatchTold()); polls += 1) {
      await delay(POLL_MS);
    }
    const [watchId] = this.running().filter((id) => !known.has(id));
    if (watchId !== undefined) await this.cancel(watchId, true);
  }

  close(): void {
    for (const { stream } of this.#logs) stream.cancel();
  }

  async #ask(request: MessageInit<WatchRequest>, isAnswered = true): Promise<void> {
    const before = this.#logs.map(({ replies }) => replies);
    this.#asked.push(WatchRequest.toJson(request));
    if (this.#asked.length > ASKED_SHOWN) this.#asked.shift();
    for (const { stream } of this.#logs) stream.send(request);
    if (!isAnswered) return;
    for (let polls = 0; polls < POLLS_MAX; polls += 1) {
      if (this.#logs.every(({ replies }, i) => replies !== before[i])) return;
      await delay(POLL_MS);
    }
  }

  #difference(): WatchDifference | undefined {
    const [etcd, quorate] = this.#logs;
    for (const watchId of new Set([...etcd.lines.keys(), ...quorate.lines.keys()])) {
      const one = etcd.lines.get(watchId) ?? [];
      const other = quorate.lines.get(watchId) ?? [];
      if (!isDeepStrictEqual(one, other)) {
        return { watchId, asked: [...this.#asked], etcd: [...one], quorate: [...other] };
      }
    }
    return undefined;
  }
}

function isEnded(lines: readonly JsonValue[]): boolean {
  const last = lines.at(-1);
  return typeof last === 'object' && !Array.isArray(last) && last['canceled'] === true;
}
