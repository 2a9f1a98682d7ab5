/** Remembers a member's latest notable events and leaders, in memory of a fixed size. */
import type { Clock, TraceEventName, TraceEvents, Tracer } from '@quorate/io';
import type { JournalEvent, Leadership } from './report.js';

export const EVENTS_MAX = 100;
export const LEADERSHIPS_MAX = 32;
/**
 * Minimum milliseconds between two recorded slow turns. An overloaded member would otherwise push all other events out.
 */
const SLOW_TURN_PAUSE_MS = 60_000;
const SLOW_TURN_MS_MIN = 200;

/**
 * The events that are kept, and their fields. Every user may see these, so none holds a path, a key or a client's
 * address.
 */
const RECORDED_FIELDS = {
  recovered: [],
  'forced-new-cluster': [],
  'cluster-version': ['to'],
  'member-added': ['name', 'id'],
  'member-replaced': ['name', 'id'],
  'member-promoted': ['id'],
  'member-removed': ['name', 'id'],
  'snapshot-end': [],
  'snapshot-installed': ['from'],
  'no-space': ['action'],
  'slow-turn': ['milliseconds', 'diskMs'],
  'certificates-changed': [],
  'certificates-refused': [],
  'network.disconnected': ['peer'],
  role: ['term'],
} as const;

type JournalName = keyof typeof RECORDED_FIELDS;
/** An event's name with the fields that are kept. */
export type JournalEventData = {
  [Name in JournalName]: {
    readonly name: Name;
    readonly data: Pick<TraceEvents[Name], (typeof RECORDED_FIELDS)[Name][number] & keyof TraceEvents[Name]>;
  };
}[JournalName];

type Fields = Readonly<Record<string, unknown>>;

interface RecordedEvent extends Omit<JournalEvent, 'agoMs'> {
  readonly atMs: number;
}

interface LeadershipSpan {
  readonly term: number;
  readonly leaderId: number;
  readonly fromMs: number;
  toMs: number | undefined;
}

export class Journal implements Tracer {
  readonly #clock: Clock;
  readonly #next: Tracer;
  #events: RecordedEvent[] = [];
  readonly #spans: LeadershipSpan[] = [];
  #count = 0;
  #slowTurnMs = Number.NEGATIVE_INFINITY;

  /** Every event is passed on to `next`. */
  constructor(clock: Clock, next: Tracer) {
    this.#clock = clock;
    this.#next = next;
  }

  event<Name extends TraceEventName>(name: Name, data: Readonly<TraceEvents[Name]>): void {
    if (name === 'role') this.#trackLeader(data as Fields as TraceEvents['role']);
    if (Object.hasOwn(RECORDED_FIELDS, name) && this.#isNotable(name, data)) this.#record(name as JournalName, data);
    this.#next.event(name, data);
  }

  /** The events whose number is above `number`, the oldest first. */
  eventsAfter(number: number): readonly JournalEvent[] {
    const nowMs = this.#clock.nowMs();
    const events = this.#events.filter((event) => event.number > number);
    return events.map(({ atMs, ...event }) => ({ ...event, agoMs: Math.round(nowMs - atMs) }));
  }

  leaderships(): readonly Leadership[] {
    const nowMs = this.#clock.nowMs();
    return this.#spans.map(({ term, leaderId, fromMs, toMs }) => ({
      term,
      leaderId,
      fromAgoMs: Math.round(nowMs - fromMs),
      toAgoMs: toMs === undefined ? undefined : Math.round(nowMs - toMs),
    }));
  }

  #isNotable(name: TraceEventName, data: Fields): boolean {
    if (name === 'role') return data['role'] === 'leader';
    // A peer has up to three connections, which end together.
    if (name === 'network.disconnected') return data['channel'] === 'control';
    if (name !== 'slow-turn') return true;
    const nowMs = this.#clock.nowMs();
    if (Number(data['milliseconds']) < SLOW_TURN_MS_MIN || nowMs - this.#slowTurnMs < SLOW_TURN_PAUSE_MS) return false;
    this.#slowTurnMs = nowMs;
    return true;
  }

  #record(name: JournalName, fields: Fields): void {
    const data = Object.fromEntries(RECORDED_FIELDS[name].map((field) => [field, fields[field]]));
    // Only the latest snapshot is kept. A busy member may take one every few seconds, which would push all other events
    // out.
    if (name === 'snapshot-end') this.#events = this.#events.filter((event) => event.name !== name);
    this.#count += 1;
    this.#events.push({ number: this.#count, name, data, atMs: this.#clock.nowMs() });
    if (this.#events.length > EVENTS_MAX) this.#events.shift();
  }

  #trackLeader({ term, leader: leaderId }: TraceEvents['role']): void {
    const nowMs = this.#clock.nowMs();
    const last = this.#spans.at(-1);
    if (last?.term === term && last.leaderId === leaderId) {
      // This member had only lost touch with the leader.
      last.toMs = undefined;
      return;
    }
    if (last !== undefined) last.toMs ??= nowMs;
    if (leaderId === 0) return;
    this.#spans.push({ term, leaderId, fromMs: nowMs, toMs: undefined });
    if (this.#spans.length > LEADERSHIPS_MAX) this.#spans.shift();
  }
}
