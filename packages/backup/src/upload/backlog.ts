/**
 * Records when this member applied the entries that are not uploaded yet. Every member does so, because any of them may have to upload
 * these entries as the next leader.
 *
 * The backlog polls the state a few times a second, so it adds no cost to each write.
 */

import type { Replica } from '@quorate/core';
import type { Calendar, Clock } from '@quorate/io';
import type { Moment } from '../common/moment.js';
import type { UploadLimits } from './limits.js';

/**
 * Maximum number of time marks. At this number every second mark is dropped, so that a bucket that is down for weeks cannot fill the heap.
 */
const MARKS_MAX = 65_536;
const SIGHTINGS_MAX = 1_024;
const SECOND_MS = 1_000;

/** Writes up to `index` that await their upload. A poll first saw them at the monotonic time `atMs`. */
interface Sighting {
  readonly atMs: number;
  index: number;
}

type Source = Pick<Replica, 'state' | 'counters' | 'window'>;

interface Clocks {
  readonly clock: Clock;
  readonly calendar: Calendar;
}

export class UploadBacklog {
  readonly #source: Source;
  readonly #clocks: Clocks;
  readonly #limits: UploadLimits;
  #marks: Moment[] = [];
  #last: Moment = { index: 0, revision: 0, timeMs: 0 };
  #markedBytes = 0;
  #sightings: Sighting[] = [];
  #content: readonly unknown[] = [];
  /** All writes up to this index are backed up. */
  #settledIndex = 0;

  constructor(source: Source, clocks: Clocks, limits: UploadLimits) {
    this.#source = source;
    this.#clocks = clocks;
    this.#limits = limits;
  }

  /** Checks for new writes. A log file can end only at a time mark, so this also adds a mark after half a file's worth of bytes. */
  look(): void {
    this.#noteWrites();
    if (this.#source.window.appendedBytes - this.#markedBytes >= this.#limits.fileBytes / 2) this.mark();
  }

  /**
   * Records and returns a time mark: the index, revision and time of the last applied entry. Call this also before each timestamp entry.
   * The time is clamped to the second that the log gives the writes, so backup and store history agree however late this member applied
   * them.
   */
  mark(): Moment {
    const { appliedIndex: index, store } = this.#source.state;
    if (index === this.#last.index) return this.#last;
    this.#noteWrites();
    const dateMs = Math.floor(this.#clocks.calendar.dateMs());
    const secondMs = store.dates.latestMs ?? dateMs;
    const timeMs = Math.max(this.#last.timeMs, secondMs + 1, Math.min(dateMs, secondMs + SECOND_MS));
    this.#last = { index, revision: store.revision, timeMs };
    if (this.#marks.length === MARKS_MAX) this.#marks = this.#marks.filter((_, at) => at % 2 === 1);
    this.#marks.push(this.#last);
    this.#markedBytes = this.#source.window.appendedBytes;
    return this.#last;
  }

  /** Returns the time marks after the index `after`, up to `last`. */
  marksWithin(after: number, last: Moment): readonly Moment[] {
    return [...this.#marks.filter(({ index }) => index > after && index < last.index), last];
  }

  /** Whether the entries after `index` hold more than renewals of leases and timestamps. */
  hasWritesAfter(index: number): boolean {
    return (this.#sightings.at(-1)?.index ?? 0) > index;
  }

  /** Forgets the time marks up to `index`. */
  dropMarks(index: number): void {
    const kept = this.#marks.findIndex((mark) => mark.index > index);
    this.#marks.splice(0, kept === -1 ? this.#marks.length : kept);
  }

  /** Call this when every write up to `index` can be restored from the bucket. */
  settle(index: number): void {
    this.#settledIndex = index;
    this.#sightings = this.#sightings.filter((one) => one.index > index);
  }

  /** Age of the oldest write that is not uploaded, or 0. */
  get pendingMs(): number {
    this.#noteWrites();
    const [oldest] = this.#sightings;
    return oldest === undefined ? 0 : Math.max(1, Math.round(this.#clocks.clock.nowMs() - oldest.atMs));
  }

  #noteWrites(): void {
    const content = contentOf(this.#source);
    if (content.every((part, at) => part === this.#content[at])) return;
    this.#content = content;
    const index = this.#source.state.appliedIndex;
    if (index <= this.#settledIndex) return;
    const last = this.#sightings[SIGHTINGS_MAX - 1];
    if (last === undefined) this.#sightings.push({ index, atMs: this.#clocks.clock.nowMs() });
    else last.index = index;
  }
}

/**
 * Returns values of which at least one changes with every write, and none with a lease renewal or a timestamp. Objects compare by identity.
 */
function contentOf({ state: { store, directory }, counters }: Source): readonly unknown[] {
  const { revision, compactRevision, leaseCount, auth, clusterVersion } = store;
  const cluster = [clusterVersion, directory.list(), directory.timeline, JSON.stringify(store.alarms())];
  return [revision, compactRevision, leaseCount, counters.leasesGranted, auth, ...cluster];
}
