/**
 * Remembers when this member's log advanced, so that a slow request can be divided into phases after it has ended.
 * Requests therefore carry no timestamps, and a fast one costs nothing here.
 *
 *     request arrives -> entry appended -> entry durable -> entry committed -> result known -> response sent
 *                    wait            disk         replication           apply          response
 *
 * A write gets its result in the turn that applies it. Its entry is taken to be the first one of that turn which was
 * appended after the request arrived. Entries that are committed together have waited for the same thing, so the choice
 * matters little.
 */
import type { Clock } from '@quorate/io';
import type { Phases } from './traffic-report.js';

/**
 * Turns of the main loop that begin within this many milliseconds share a sample, so the samples of a busy member cover
 * 20 s.
 */
const SAMPLE_MS = 5;
const SAMPLES = 4096;

// The fields of a sample: when its first turn began, and the state at the end of its last turn.
const STARTED_MS = 0;
const APPENDED = 1;
const DURABLE = 2;
const COMMITTED = 3;
const HAS_LEADER = 4;
const FIELDS = 5;

/**
 * A write needs a log entry, and a read needs the leader's confirmation. All time of other requests counts as waiting.
 */
export type RequestKind = 'write' | 'read' | 'other';

export interface ProgressSource {
  readonly raft: {
    readonly lastIndex: number;
    readonly persistedIndex: number;
    readonly commit: number;
    /** 0 without a leader. */
    readonly leader: number;
  };
  readonly state: { readonly appliedIndex: number };
  readonly turns: { readonly isRunning: boolean; readonly startedMs: number; readonly readsServed: number };
}

export class LogProgress {
  readonly #clock: Clock;
  readonly #source: ProgressSource;
  readonly #samples = new Float64Array(SAMPLES * FIELDS);
  /** Number of samples so far. The last one is at `#count - 1`. */
  #count = 0;
  /** The applied index at the end of the last turn. */
  #applied = 0;
  /** The first index and the start of the last turn that applied entries. */
  #batchIndex = 0;
  #batchMs = Number.NEGATIVE_INFINITY;
  /** The start of the last turn that served reads. */
  #readsMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock, source: ProgressSource) {
    this.#clock = clock;
    this.#source = source;
  }

  /** Call this at the end of each turn and tick. */
  turnEnded(): void {
    const { state, turns } = this.#source;
    this.#sample(turns.startedMs);
    this.#noteBatch();
    this.#applied = state.appliedIndex;
    if (turns.readsServed > 0) this.#readsMs = turns.startedMs;
  }

  #noteBatch(): void {
    const { state, turns } = this.#source;
    if (state.appliedIndex === this.#applied) return;
    this.#batchIndex = this.#applied + 1;
    this.#batchMs = turns.startedMs;
  }

  #sample(atMs: number): void {
    const { lastIndex, persistedIndex, commit, leader } = this.#source.raft;
    const samples = this.#samples;
    if (this.#count === 0 || atMs - this.#field(this.#count - 1, STARTED_MS) >= SAMPLE_MS) {
      samples[(this.#count % SAMPLES) * FIELDS + STARTED_MS] = atMs;
      this.#count += 1;
    }
    const at = ((this.#count - 1) % SAMPLES) * FIELDS;
    samples[at + APPENDED] = lastIndex;
    samples[at + DURABLE] = persistedIndex;
    samples[at + COMMITTED] = commit;
    samples[at + HAS_LEADER] = leader === 0 ? 0 : 1;
  }

  #field(sample: number, field: number): number {
    return this.#samples[(sample % SAMPLES) * FIELDS + field] as number;
  }

  /** Divides the time since `startedMs`. Call this as soon as the request has its result, or has failed without one. */
  phasesOf(kind: RequestKind, startedMs: number, hasResult: boolean): Phases {
    const nowMs = this.#clock.nowMs();
    const { turns } = this.#source;
    if (turns.isRunning) {
      this.#sample(turns.startedMs);
      this.#noteBatch();
    }

    const oldest = Math.max(0, this.#count - SAMPLES);
    let first = this.#count;
    while (first > oldest && this.#field(first - 1, STARTED_MS) + SAMPLE_MS > startedMs) first -= 1;
    const reached = (field: number, least: number): number => {
      for (let sample = first; sample < this.#count; sample += 1) {
        if (this.#field(sample, field) >= least) return Math.max(startedMs, this.#field(sample, STARTED_MS));
      }
      return nowMs;
    };

    if (kind === 'write') {
      const next = first > oldest ? this.#field(first - 1, APPENDED) + 1 : 0;
      const isApplied = hasResult && this.#batchMs >= startedMs;
      const index = isApplied ? Math.max(next, this.#batchIndex) : next;
      return splitIntoPhases(
        startedMs,
        reached(APPENDED, index),
        reached(DURABLE, index),
        isApplied ? reached(COMMITTED, index) : nowMs,
        nowMs,
      );
    }

    const servedMs = turns.isRunning ? turns.startedMs : this.#readsMs;
    if (kind === 'other') return splitIntoPhases(startedMs, nowMs, nowMs, nowMs, nowMs);
    if (hasResult && servedMs < startedMs) {
      // No turn has served this read, so it is serializable. It has run without interruption since the last turn at the
      // earliest.
      const runMs = Math.max(startedMs, turns.startedMs);
      return splitIntoPhases(startedMs, runMs, runMs, runMs, nowMs);
    }

    const leaderKnownMs =
      first > oldest && this.#field(first - 1, HAS_LEADER) === 1 ? startedMs : reached(HAS_LEADER, 1);
    return splitIntoPhases(startedMs, leaderKnownMs, leaderKnownMs, hasResult ? servedMs : nowMs, nowMs);
  }
}

/**
 * The other members may commit an entry before this member's disk has it. The request has then not waited for the rest
 * of that write.
 */
function splitIntoPhases(
  startedMs: number,
  appendedMs: number,
  durableMs: number,
  committedMs: number,
  nowMs: number,
): Phases {
  const diskFromMs = Math.min(appendedMs, committedMs);
  const diskToMs = Math.max(diskFromMs, Math.min(durableMs, committedMs));
  return {
    waitMs: diskFromMs - startedMs,
    diskMs: diskToMs - diskFromMs,
    replicationMs: committedMs - diskToMs,
    applyMs: nowMs - committedMs,
    responseMs: 0,
  };
}
