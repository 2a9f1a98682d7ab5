/**
 * Measures outages by the wall clock, so that the TTLs of keys keep running while cluster time is stopped
 * (docs/internals/decisions/0009-cluster-time.md).
 *
 * The epoch is the wall-clock time minus the cluster time. It stays constant while a leader runs, and grows by the length of each outage. A
 * leader records its epoch in a WallClockSync before it stamps anything that concerns a key with a TTL. Its first sync also reports how
 * much the epoch has grown since the previous leader's sync, and the store subtracts that time from every key's TTL.
 *
 * No single clock is trusted. The leader asks the voters for their wall-clock times, and takes two epochs from the responses:
 *
 *     recorded   no clock of some majority is ahead of it
 *     compared   every clock of some majority has reached it
 *
 * Two majorities share a member, so an outage is never reported as longer than that member's own clock has measured it. Constant errors
 * therefore end no key early, and neither does a jump in a minority of the clocks. A leader without a majority of responses reports no
 * outage.
 *
 * A wall clock that jumps during a term only changes the recorded epoch. The exception is a machine that was suspended, as its uptime
 * proves.
 */

import type { Calendar, Clock } from '@quorate/io';
import type { ConfigState, MemberId } from '@quorate/raft';
import { type DateMark, type Store } from '@quorate/store';
import { SINCE } from '@quorate/store/model/features';
import type { DateMessage } from '@quorate/transport/wire';
import { TIME_MARK_MS } from '../common/limits.js';
import type { ClusterTime } from './cluster-time.js';

/** Milliseconds by which the epoch (wall-clock time minus cluster time) must change before the leader records it again. */
const JUMP_MS = 100;
/** Margin for wall-clock times and timestamps, which are rounded to milliseconds. */
const ROUNDING_MS = 2;
/** Allowance for the uptime, which some systems round to seconds. */
const UPTIME_ROUNDING_MS = 1_000;

export interface DateMarksOwner {
  readonly self: MemberId;
  readonly clock: Clock;
  readonly calendar: Calendar;
  readonly time: ClusterTime;
  store(): Pick<Store, 'clusterVersion' | 'epochMs'>;
  config(): ConfigState;
  send(to: MemberId, message: DateMessage): void;
  /** Returns false if the proposal is not accepted. */
  propose(date: DateMark): boolean;
}

/** Bounds on a member's wall-clock time minus this member's monotonic time. */
interface Offset {
  readonly leastMs: number;
  readonly mostMs: number;
}

/** This leader's latest WallClockSync, with the offsets of its wall clock and uptime from its monotonic clock at that moment. */
interface Marked {
  readonly term: number;
  readonly epochMs: number;
  readonly dateOffsetMs: number;
  readonly uptimeOffsetMs: number;
}

export class DateMarks {
  readonly #owner: DateMarksOwner;
  readonly #offsets = new Map<MemberId, Offset>();
  /** Monotonic time of the latest request for the voters' wall-clock times, which also identifies the responses to that request. */
  #askedMs: number | undefined;
  /** The configuration at the time of that request. */
  #asked: ConfigState | undefined;
  #hasNewOffsets = false;
  #marked: Marked | undefined;

  constructor(owner: DateMarksOwner) {
    this.#owner = owner;
  }

  /** Drops the wall-clock times that other members have reported, because they may be outdated. */
  forget(): void {
    this.#offsets.clear();
    this.#askedMs = undefined;
  }

  /**
   * Asks the other voters for their wall-clock times, unless these voters were asked recently. A candidate asks first, so that the
   * responses arrive before the votes.
   */
  ask(): void {
    const owner = this.#owner;
    const askedMs = Math.floor(owner.clock.nowMs());
    const isRecent =
      this.#askedMs !== undefined && askedMs - this.#askedMs < TIME_MARK_MS && this.#asked === owner.config();
    if (isRecent || owner.store().clusterVersion < SINCE.dateMarks) return;
    this.#askedMs = askedMs;
    this.#asked = owner.config();
    this.#hasNewOffsets = true;
    for (const voter of this.#asked.voters) {
      if (voter !== owner.self) owner.send(voter, { kind: 'date-request', requestId: askedMs });
    }
  }

  receive(from: MemberId, message: DateMessage): void {
    const { clock, calendar } = this.#owner;
    const { requestId } = message;
    if (message.kind === 'date-request') {
      this.#owner.send(from, { kind: 'date', requestId, dateMs: Math.max(0, Math.floor(calendar.dateMs())) });
    } else if (requestId === this.#askedMs) {
      this.#offsets.set(from, { leastMs: message.dateMs - clock.nowMs(), mostMs: message.dateMs - requestId });
      this.#hasNewOffsets = true;
    }
  }

  /**
   * Proposes a WallClockSync if this term has none, or if the epoch has changed. Returns false if one is due but was not accepted. Only a
   * leader that has applied an entry of its own `term` may call this.
   */
  mark(term: number): boolean {
    const { clock, calendar, time } = this.#owner;
    const store = this.#owner.store();
    if (store.clusterVersion < SINCE.dateMarks) return true;
    const marked = this.#marked?.term === term ? this.#marked : undefined;
    const beforeMs = clock.nowMs();
    const dateMs = calendar.dateMs();
    const jumpMs = marked === undefined ? 0 : dateMs - beforeMs - marked.dateOffsetMs;
    const hasJumped = Math.abs(jumpMs) > JUMP_MS;
    if (marked !== undefined && !hasJumped && !this.#hasNewOffsets) return true;
    if (hasJumped) this.forget();
    this.ask();
    const timeMs = time.nowMs;
    const uptimeMs = calendar.uptimeMs();
    const afterMs = clock.nowMs();
    const own = { leastMs: dateMs - afterMs, mostMs: dateMs - beforeMs };
    const majority = this.#ofMajority(own);
    const epochMs = majority === undefined ? 0 : Math.ceil(majority.mostMs + afterMs - timeMs) + ROUNDING_MS;
    const uptimeOffsetMs = uptimeMs - afterMs;
    let unseenMs = 0;
    if (marked !== undefined) {
      unseenMs = Math.min(jumpMs, uptimeOffsetMs - marked.uptimeOffsetMs - UPTIME_ROUNDING_MS);
    } else if (majority !== undefined && store.epochMs !== 0) {
      unseenMs = majority.leastMs + beforeMs - timeMs - store.epochMs;
    }
    const isDue = marked === undefined || hasJumped || Math.abs(epochMs - marked.epochMs) > JUMP_MS;
    if (isDue) {
      if (!this.#owner.propose({ epochMs, skippedMs: Math.max(0, Math.floor(unseenMs) - ROUNDING_MS) })) return false;
      this.#marked = { term, epochMs, dateOffsetMs: own.mostMs, uptimeOffsetMs };
    }
    this.#hasNewOffsets = false;
    return true;
  }

  /** Returns two clock offsets: a majority of the voters is at or above `leastMs`, and a majority is at or below `mostMs`. */
  #ofMajority(own: Offset): Offset | undefined {
    const { self } = this.#owner;
    const { voters, votersOutgoing } = this.#owner.config();
    // A majority of the new voters need not share a member with a majority of the old ones.
    if (votersOutgoing.length > 0) return undefined;
    const known = voters.flatMap((voter) => (voter === self ? own : this.#offsets.get(voter)) ?? []);
    const last = Math.floor(voters.length / 2);
    const leastMs = known.map((offset) => offset.leastMs).toSorted((one, other) => other - one)[last];
    const mostMs = known.map((offset) => offset.mostMs).toSorted((one, other) => one - other)[last];
    return leastMs === undefined || mostMs === undefined ? undefined : { leastMs, mostMs };
  }
}
