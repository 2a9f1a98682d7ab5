/**
 * Checks the events that one watcher receives, across reconnects. It must get every matching change since its start
 * revision exactly once, in order, with the changes of a revision in one batch. A member that reports progress must
 * have sent all events up to that revision.
 */

import type { StoreEvent, WatchOptions } from '@quorate/state-machine';
import { type ModelEvent, showEvent, showModelEvent } from '@quorate/state-machine/reference/model-format';
import type { Oracle } from './oracle.js';
import { require } from './violation.js';

const RULE = 'watch';

/** One batch of events delivered to the watcher. */
interface EventBatch {
  readonly events: readonly { readonly revision: number; readonly text: string }[];
  /** Revision up to which the member has sent all events. */
  readonly revision: number;
  /** Compact revision of the member that sent the batch. */
  readonly compactRevision: number;
  readonly via: string;
}

export class WatchChecker {
  readonly options: WatchOptions;
  readonly #name: string;
  readonly #oracle: Oracle;
  /** Revision up to which all events were received. Initially the start revision minus 1. */
  #receivedRevision: number;
  /** Revision up to which events have been checked. */
  #checkedRevision: number;
  readonly #uncheckedBatches: EventBatch[] = [];

  /** `options.startRevision` is the first revision that the watcher expects. */
  constructor(name: string, oracle: Oracle, options: WatchOptions) {
    this.#name = name;
    this.#oracle = oracle;
    this.options = options;
    this.#receivedRevision = options.startRevision - 1;
    this.#checkedRevision = this.#receivedRevision;
  }

  /** The next revision that the watcher expects. After a reconnect, the watch resumes from this revision. */
  get next(): number {
    return this.#receivedRevision + 1;
  }

  /**
   * Stores events for check() to verify later. They cannot be verified yet, because the reference model may lag during
   * a member's step.
   */
  recordEvents(via: string, events: readonly StoreEvent[], revision: number, compactRevision: number): void {
    const shown = events.map((event) => ({ revision: event.keyValue.modRevision, text: showEvent(event) }));
    this.#uncheckedBatches.push({ events: shown, revision, compactRevision, via });
    this.#receivedRevision = Math.max(this.#receivedRevision, revision);
  }

  /** Checks the recorded events against the reference model. Call it between simulation steps. */
  check(): void {
    for (const batch of this.#uncheckedBatches.splice(0)) this.#check(batch);
  }

  /**
   * Checks a progress notification: the watcher must have received all events up to `revision`. Call it between
   * simulation steps.
   */
  checkProgress(via: string, revision: number): void {
    this.check();
    if (revision <= this.#receivedRevision) return;
    const missed = this.#expectedEvents(this.next, revision);
    require(missed.length === 0, RULE, () => {
      return (
        `${this.#name}: ${via} reported progress up to revision ${revision} ` +
        `without sending ${missed.map(showModelEvent).join('; ')}`
      );
    });
    this.#receivedRevision = revision;
    this.#checkedRevision = revision;
  }

  /**
   * Checks that a "compacted" error is justified: the next revision that the watcher needs must really have been
   * compacted.
   */
  checkCompacted(via: string, compactRevision: number): void {
    require(this.next < compactRevision, RULE, () => {
      return `${this.#name} needs revision ${this.next}, but ${via} reported compaction at revision ${compactRevision}`;
    });
  }

  #check({ events, revision, compactRevision, via }: EventBatch): void {
    const from = this.#checkedRevision + 1;
    this.#checkedRevision = Math.max(this.#checkedRevision, revision);
    const describeBatch = (what: string): string => {
      const shown = events.map(({ text }) => text).join('; ');
      return `${this.#name} (next revision ${from}) received events up to revision ${revision} from ${via}: ${shown}: ${what}`;
    };

    const first = events[0]?.revision ?? from;
    require(first >= from, RULE, () => describeBatch('the first event is older than the next expected revision'));
    require((events.at(-1)?.revision ?? from) <= revision, RULE, () =>
      describeBatch('the last event is newer than the revision of its batch'));

    const expected = this.#expectedEvents(from, revision);
    let matched = 0;
    expected.forEach((event, i) => {
      const found = events[matched]?.text;
      if (found !== undefined && this.#isShownAs(event, found, compactRevision)) {
        matched += 1;
        return;
      }

      // If one revision changed a key several times, compacting at that revision keeps only the last change.
      const isSuperseded = expected.some(
        (other, j) => j > i && other.key === event.key && other.revision === event.revision,
      );
      require(isSuperseded && event.revision <= compactRevision, RULE, () =>
        describeBatch(`missing ${showModelEvent(event)}`));
    });

    require(matched === events.length, RULE, () => describeBatch(`unexpected event ${events[matched]?.text}`));
  }

  #isShownAs(event: ModelEvent, found: string, compactRevision: number): boolean {
    if (found === showModelEvent(event)) return true;
    const mayBeWithout = !this.options.previous || event.revision - 1 < compactRevision;
    return mayBeWithout && found === showModelEvent({ ...event, previous: undefined });
  }

  #expectedEvents(from: number, to: number): readonly ModelEvent[] {
    const { noPut, noDelete } = this.options;
    return this.#oracle.history(this.options, from, to).filter(({ type }) => !(type === 'put' ? noPut : noDelete));
  }
}
