/**
 * Reads the changes to a key range between two revisions, in order. Lagging watchers use a scan to catch up.
 *
 * A scan returns its events in batches. Between batches it remembers only the revision that it has reached. The store may therefore change
 * or be compacted between batches, and an abandoned scan needs no cleanup.
 *
 * A batch consists of whole revisions, because a watcher must get all events of a revision together [E20]. A batch exceeds the requested
 * size only to finish a revision.
 */
import { hasKeyInRange } from './cursor.js';
import { RecordReader } from './record.js';
import type { Store } from './store.js';
import { deletedKeyValue, type Key, type KeyRange, type KeyValue, type StoreEvent } from './types.js';
import { isTombstone, NO_VERSION, type Version } from './versions.js';

export interface HistoryScan {
  /** The last revision whose events have been returned. */
  readonly revision: number;
  /** True if the scan's next revision has been compacted, in which case next() returns undefined. */
  readonly isCompacted: boolean;
  /** True if the scan has stopped before a revision that has more than `eventsPerRevisionMax` events. */
  readonly isAtOversized: boolean;
  /**
   * Scans about `versionsMax` changes and returns the events within the key range, possibly none. Returns undefined when the scan is
   * finished or its next revision has been compacted.
   */
  next(versionsMax: number): readonly StoreEvent[] | undefined;
}

export interface HistoryOptions {
  /** Whether events include the key's previous value. Default true. */
  readonly previous?: boolean;
  /** The scan stops before a revision with more events than this. Default: no limit. */
  readonly eventsPerRevisionMax?: number;
  /** Filter that is called with the key of each change in the range. The scan returns no event for a key that the filter rejects. */
  readonly isWanted?: (key: Key) => boolean;
}

/**
 * Scans the revisions from `fromRevision` (at least 1) to `toRevision`, inclusive. The scan never goes past the store's current revision.
 */
export function historyScan(
  store: Store,
  range: KeyRange,
  fromRevision: number,
  toRevision: number,
  options: HistoryOptions = {},
): HistoryScan {
  return new Scan(store, range, fromRevision - 1, toRevision, options);
}

class Scan implements HistoryScan {
  readonly #store: Store;
  readonly #range: KeyRange;
  readonly #toRevision: number;
  readonly #withPrevious: boolean;
  readonly #record: RecordReader;
  readonly #eventsMax: number;
  readonly #isWanted: HistoryOptions['isWanted'];
  #revision: number;
  isAtOversized = false;

  constructor(store: Store, range: KeyRange, revision: number, toRevision: number, options: HistoryOptions) {
    this.#store = store;
    this.#record = new RecordReader(store.versions);
    this.#range = range;
    this.#revision = revision;
    this.#toRevision = toRevision;
    this.#withPrevious = options.previous ?? true;
    this.#isWanted = options.isWanted;
    this.#eventsMax = options.eventsPerRevisionMax ?? Number.POSITIVE_INFINITY;
  }

  get revision(): number {
    return this.#revision;
  }

  get isCompacted(): boolean {
    return this.#revision < this.#toRevision && this.#revision + 1 < this.#store.compactRevision;
  }

  next(versionsMax: number): readonly StoreEvent[] | undefined {
    const toRevision = Math.min(this.#toRevision, this.#store.revision);
    if (this.#revision >= toRevision || this.isCompacted || this.isAtOversized) return undefined;
    const { versions } = this.#store;
    const events: StoreEvent[] = [];
    const cursor = this.#store.changesFrom(this.#revision + 1, this.#range);
    let seen = 0;
    let earlierEvents = 0;
    for (let version = cursor.version; version !== NO_VERSION; cursor.next(), version = cursor.version) {
      const { revision } = cursor;
      if (revision > toRevision) break;
      if (seen >= versionsMax && revision > this.#revision) return events;
      if (revision > this.#revision) earlierEvents = events.length;
      this.#revision = revision;
      seen++;
      if (!this.#store.isCurrent(cursor) || !hasKeyInRange(versions, version, this.#range)) continue;
      const key = versions.key(version);
      if (this.#isWanted?.(key) !== false) {
        if (events.length - earlierEvents === this.#eventsMax) {
          events.length = earlierEvents;
          this.#revision = revision - 1;
          this.isAtOversized = true;
          return events;
        }
        events.push(this.#event(key, version, revision));
      }
    }
    this.#revision = toRevision;
    return events;
  }

  #event(key: Key, version: Version, revision: number): StoreEvent {
    const previous = this.#withPrevious ? this.#before(key, version, revision - 1) : undefined;
    return isTombstone(version)
      ? { type: 'delete', keyValue: deletedKeyValue(key, revision), previous }
      : { type: 'put', keyValue: this.#record.keyValue(key, version, false), previous };
  }

  /** Returns the key's value before this change, or undefined if the previous revision has been compacted [E21]. */
  #before(key: Key, version: Version, revision: number): KeyValue | undefined {
    if (revision < this.#store.compactRevision) return undefined;
    const { versions } = this.#record;
    const before = versions.at(versions.previous(version), revision);
    return before === NO_VERSION || isTombstone(before) ? undefined : this.#record.keyValue(key, before, false);
  }
}
