/**
 * Measures outages by the wall clock, so that the TTLs of keys keep running while cluster time is stopped
 * (docs/internals/decisions/cluster-time.md).
 *
 * The epoch is the wall-clock time minus the cluster time. It stays constant while a leader runs, and grows by the
 * length of each outage. A leader records its epoch in a DateMark before it stamps anything that concerns a key with a
 * TTL. Its first sync also reports how much the epoch has grown since the previous leader's sync, and the store
 * subtracts that time from every key's TTL.
 *
 * No single clock is trusted. The leader asks the voters for their wall-clock times, and takes two epochs from the
 * responses:
 *
 *     recorded   no clock of some majority is ahead of it
 *     compared   every clock of some majority has reached it
 *
 * Two majorities share a member, so an outage is never reported as longer than that member's own clock has measured it.
 * Constant errors therefore end no key early, and neither does a jump in a minority of the clocks. A leader without a
 * majority of responses reports no outage.
 *
 * A wall clock that jumps during a term only changes the recorded epoch. The exception is a machine that was suspended,
 * as its uptime proves.
 */

import type { Clock, WallClock } from '@quorate/io';
import type { ConfigState, MemberId } from '@quorate/raft';
import { type DateMark, type StateMachine } from '@quorate/state-machine';
import { SINCE } from '@quorate/state-machine/model/features';
import type { DateMessage } from '@quorate/transport/wire';
import { TIME_CHECKPOINT_MS } from '../common/limits.js';
import type { ClusterTime } from './cluster-time.js';

/**
 * Milliseconds by which the epoch (wall-clock time minus cluster time) must change before the leader records it again.
 */
const JUMP_MS = 100;
/** Margin for wall-clock times and timestamps, which are rounded to milliseconds. */
const ROUNDING_MS = 2;
/** Allowance for the uptime, which some systems round to seconds. */
const UPTIME_ROUNDING_MS = 1_000;

export interface OutageTrackerDependencies {
  readonly self: MemberId;
  readonly clock: Clock;
  readonly wallClock: WallClock;
  readonly time: ClusterTime;
  store(): Pick<StateMachine, 'clusterVersion' | 'epochMs'>;
  config(): ConfigState;
  send(to: MemberId, message: DateMessage): void;
  /** Returns false if the proposal is not accepted. */
  propose(date: DateMark): boolean;
}

/** Bounds on a member's wall-clock time minus this member's monotonic time. */
interface ClockOffset {
  readonly leastMs: number;
  readonly mostMs: number;
}

/**
 * This leader's latest DateMark, with the offsets of its wall clock and uptime from its monotonic clock at that moment.
 */
interface LastSync {
  readonly term: number;
  readonly epochMs: number;
  readonly dateOffsetMs: number;
  readonly uptimeOffsetMs: number;
}

export class OutageTracker {
  readonly #deps: OutageTrackerDependencies;
  readonly #offsets = new Map<MemberId, ClockOffset>();
  /**
   * Monotonic time of the latest request for the voters' wall-clock times, which also identifies the responses to that
   * request.
   */
  #queriedMs: number | undefined;
  /** The configuration at the time of that request. */
  #queriedConfig: ConfigState | undefined;
  #hasNewOffsets = false;
  #lastSync: LastSync | undefined;

  constructor(deps: OutageTrackerDependencies) {
    this.#deps = deps;
  }

  /** Drops the wall-clock times that other members have reported, because they may be outdated. */
  forgetClocks(): void {
    this.#offsets.clear();
    this.#queriedMs = undefined;
  }

  /**
   * Asks the other voters for their wall-clock times, unless these voters were asked recently. A candidate asks first,
   * so that the responses arrive before the votes.
   */
  queryClocks(): void {
    const deps = this.#deps;
    const askedMs = Math.floor(deps.clock.nowMs());
    const isRecent =
      this.#queriedMs !== undefined &&
      askedMs - this.#queriedMs < TIME_CHECKPOINT_MS &&
      this.#queriedConfig === deps.config();
    if (isRecent || deps.store().clusterVersion < SINCE.dateMarks) return;
    this.#queriedMs = askedMs;
    this.#queriedConfig = deps.config();
    this.#hasNewOffsets = true;
    for (const voter of this.#queriedConfig.voters) {
      if (voter !== deps.self) deps.send(voter, { kind: 'date-request', requestId: askedMs });
    }
  }

  receive(from: MemberId, message: DateMessage): void {
    const { clock, wallClock } = this.#deps;
    const { requestId } = message;
    if (message.kind === 'date-request') {
      this.#deps.send(from, { kind: 'date', requestId, dateMs: Math.max(0, Math.floor(wallClock.dateMs())) });
    } else if (requestId === this.#queriedMs) {
      this.#offsets.set(from, { leastMs: message.dateMs - clock.nowMs(), mostMs: message.dateMs - requestId });
      this.#hasNewOffsets = true;
    }
  }

  /**
   * Proposes a DateMark if this term has none, or if the epoch has changed. Returns false if one is due but was not
   * accepted. Only a leader that has applied an entry of its own `term` may call this.
   */
  syncIfDue(term: number): boolean {
    const { clock, wallClock, time } = this.#deps;
    const store = this.#deps.store();
    if (store.clusterVersion < SINCE.dateMarks) return true;

    const lastSync = this.#lastSync?.term === term ? this.#lastSync : undefined;
    const beforeMs = clock.nowMs();
    const dateMs = wallClock.dateMs();
    const jumpMs = lastSync === undefined ? 0 : dateMs - beforeMs - lastSync.dateOffsetMs;
    const hasJumped = Math.abs(jumpMs) > JUMP_MS;
    if (lastSync !== undefined && !hasJumped && !this.#hasNewOffsets) return true;

    if (hasJumped) this.forgetClocks();
    this.queryClocks();

    const timeMs = time.nowMs;
    const uptimeMs = wallClock.uptimeMs();
    const afterMs = clock.nowMs();
    const own = { leastMs: dateMs - afterMs, mostMs: dateMs - beforeMs };
    const majority = this.#majorityOffset(own);
    const epochMs = majority === undefined ? 0 : Math.ceil(majority.mostMs + afterMs - timeMs) + ROUNDING_MS;
    const uptimeOffsetMs = uptimeMs - afterMs;

    let outageMs = 0;
    if (lastSync !== undefined) {
      outageMs = Math.min(jumpMs, uptimeOffsetMs - lastSync.uptimeOffsetMs - UPTIME_ROUNDING_MS);
    } else if (majority !== undefined && store.epochMs !== 0) {
      outageMs = majority.leastMs + beforeMs - timeMs - store.epochMs;
    }

    const isDue = lastSync === undefined || hasJumped || Math.abs(epochMs - lastSync.epochMs) > JUMP_MS;
    if (isDue) {
      if (!this.#deps.propose({ epochMs, skippedMs: Math.max(0, Math.floor(outageMs) - ROUNDING_MS) })) return false;
      this.#lastSync = { term, epochMs, dateOffsetMs: own.mostMs, uptimeOffsetMs };
    }
    this.#hasNewOffsets = false;
    return true;
  }

  /**
   * Returns two clock offsets: a majority of the voters is at or above `leastMs`, and a majority is at or below
   * `mostMs`.
   */
  #majorityOffset(own: ClockOffset): ClockOffset | undefined {
    const { self } = this.#deps;
    const { voters, votersOutgoing } = this.#deps.config();
    // A majority of the new voters need not share a member with a majority of the old ones.
    if (votersOutgoing.length > 0) return undefined;
    const known = voters.flatMap((voter) => (voter === self ? own : this.#offsets.get(voter)) ?? []);
    const last = Math.floor(voters.length / 2);
    const leastMs = known.map((offset) => offset.leastMs).toSorted((one, other) => other - one)[last];
    const mostMs = known.map((offset) => offset.mostMs).toSorted((one, other) => one - other)[last];
    return leastMs === undefined || mostMs === undefined ? undefined : { leastMs, mostMs };
  }
}
