/**
 * Reads the changes to a key range between two revisions, in order. Lagging watchers use a scan to catch up.
 *
 * A scan returns its events in batches. Between batches it remembers only the revision that it has reached. The store
 * may therefore change or be compacted between batches, and an abandoned scan needs no cleanup.
 *
 * A batch consists of whole revisions, because a watcher must get all events of a revision together [E20]. A batch
 * exceeds the requested size only to finish a revision. revisionInSlices() reads a revision that is too large for one
 * batch.
 */
import { hasKeyInRange } from '../keyspace/cursor.js';
import { RecordReader } from '../keyspace/record.js';
import { type ChangeCursor, isCurrentAt } from '../keyspace/revision-index.js';
import { isTombstone, NO_VERSION, type Version } from '../keyspace/versions.js';
import { deletedKeyValue, type Key, type KeyRange, type KeyValue, type StoreEvent } from '../model/types.js';
import type { HeldHistory, History } from './held-history.js';

export interface HistoryScan {
  /** The last revision whose events have been returned. */
  readonly revision: number;
  /** True if the scan's next revision has been compacted, in which case next() returns undefined. */
  readonly isCompacted: boolean;
  /** True if the scan has stopped before a revision that has more than `eventsPerRevisionMax` events. */
  readonly isAtOversized: boolean;
  /**
   * Scans about `versionsMax` changes and returns the events within the key range, possibly none. Returns undefined
   * when the scan is finished or its next revision has been compacted.
   */
  next(versionsMax: number): readonly StoreEvent[] | undefined;
}

export interface HistoryScanOptions {
  /** Whether events include the key's previous value. Default true. */
  readonly previous?: boolean;
  /** The scan stops before a revision with more events than this. Default: no limit. */
  readonly eventsPerRevisionMax?: number;
  /**
   * Filter that is called with the key of each change in the range. The scan returns no event for a key that the filter
   * rejects.
   */
  readonly isWanted?: (key: Key) => boolean;
}

/**
 * Scans the revisions from `fromRevision` (at least 1) to `toRevision`, inclusive. The scan never goes past the store's
 * current revision.
 */
export function historyScan(
  history: History,
  range: KeyRange,
  fromRevision: number,
  toRevision: number,
  options: HistoryScanOptions = {},
): HistoryScan {
  return new Scan(history, range, fromRevision - 1, toRevision, options);
}

/** Yields the events of one revision, in a batch per `changesMax` changes. The store may change between two batches. */
export function* revisionInSlices(
  history: HeldHistory,
  range: KeyRange,
  revision: number,
  changesMax: number,
  options: HistoryScanOptions,
): Generator<readonly StoreEvent[], void> {
  const reader = new EventReader(history, range, options);
  const cursor = history.keyspace.changes.cursor(revision, range, revision);

  let events: StoreEvent[] = [];
  for (let seen = 1; cursor.version !== NO_VERSION; seen++, cursor.next()) {
    const event = reader.eventAt(cursor);
    if (event !== undefined) events.push(event);
    if (seen % changesMax !== 0) continue;
    yield events;
    events = [];
  }
  yield events;
}

class Scan implements HistoryScan {
  readonly #history: History;
  readonly #range: KeyRange;
  readonly #toRevision: number;
  readonly #reader: EventReader;
  readonly #eventsMax: number;
  #revision: number;
  isAtOversized = false;

  constructor(history: History, range: KeyRange, revision: number, toRevision: number, options: HistoryScanOptions) {
    this.#history = history;
    this.#reader = new EventReader(history, range, options);
    this.#range = range;
    this.#revision = revision;
    this.#toRevision = toRevision;
    this.#eventsMax = options.eventsPerRevisionMax ?? Number.POSITIVE_INFINITY;
  }

  get revision(): number {
    return this.#revision;
  }

  get isCompacted(): boolean {
    return this.#revision < this.#toRevision && this.#revision + 1 < this.#history.compactRevision;
  }

  next(versionsMax: number): readonly StoreEvent[] | undefined {
    const toRevision = Math.min(this.#toRevision, this.#history.revision);
    if (this.#revision >= toRevision || this.isCompacted || this.isAtOversized) return undefined;

    const events: StoreEvent[] = [];
    const cursor = this.#history.keyspace.changes.cursor(this.#revision + 1, this.#range, toRevision);
    let seen = 0;
    let earlierEvents = 0;
    for (; cursor.version !== NO_VERSION; cursor.next()) {
      const { revision } = cursor;
      if (seen >= versionsMax && revision > this.#revision) return events;

      if (revision > this.#revision) earlierEvents = events.length;
      this.#revision = revision;
      seen++;

      const event = this.#reader.eventAt(cursor);
      if (event === undefined) continue;
      if (events.length - earlierEvents === this.#eventsMax) {
        events.length = earlierEvents;
        this.#revision = revision - 1;
        this.isAtOversized = true;
        return events;
      }
      events.push(event);
    }

    this.#revision = toRevision;
    return events;
  }
}

/** Turns entries of the index of changes into events. */
class EventReader {
  readonly #history: History;
  readonly #range: KeyRange;
  readonly #withPrevious: boolean;
  readonly #isWanted: HistoryScanOptions['isWanted'];
  readonly #record: RecordReader;

  constructor(history: History, range: KeyRange, options: HistoryScanOptions) {
    this.#history = history;
    this.#range = range;
    this.#withPrevious = options.previous ?? true;
    this.#isWanted = options.isWanted;
    this.#record = new RecordReader(history.keyspace.versions);
  }

  /**
   * Returns the event of the cursor's change, or undefined if the change is compacted, outside the range or unwanted.
   */
  eventAt(cursor: ChangeCursor): StoreEvent | undefined {
    const { keyspace, compactRevision } = this.#history;
    const { tree, versions } = keyspace;
    const { version, revision } = cursor;
    if (!isCurrentAt(tree, versions, cursor, compactRevision)) return undefined;
    if (!hasKeyInRange(versions, version, this.#range)) return undefined;
    const key = versions.key(version);
    if (this.#isWanted?.(key) === false) return undefined;
    const previous = this.#withPrevious ? this.#previousValue(key, version, revision - 1) : undefined;
    return isTombstone(version)
      ? { type: 'delete', keyValue: deletedKeyValue(key, revision), previous }
      : { type: 'put', keyValue: this.#record.keyValue(key, version, false), previous };
  }

  /** Returns the key's value before this change, or undefined if the previous revision has been compacted [E21]. */
  #previousValue(key: Key, version: Version, revision: number): KeyValue | undefined {
    if (revision < this.#history.compactRevision) return undefined;
    const { versions } = this.#record;
    const before = versions.at(versions.previous(version), revision);
    return before === NO_VERSION || isTombstone(before) ? undefined : this.#record.keyValue(key, before, false);
  }
}
