/** A watcher that goes on at the next member after a repair, from the first revision that it has not delivered. */
import type { Watcher, WatchOptions, WatchSink } from '@quorate/state-machine';
import type { MemberExecutor } from '../interface/api.js';

export class ReopeningWatcher implements Watcher {
  #options: WatchOptions;
  readonly #sink: WatchSink;
  readonly #openWatchers: Set<ReopeningWatcher>;
  /** Undefined during a repair. */
  #watcher: Watcher | undefined;
  /** The last revision that was delivered before the repair. */
  #revision = 0;

  /** `open` is the set that the watcher leaves when it ends. */
  constructor(options: WatchOptions, sink: WatchSink, open: Set<ReopeningWatcher>) {
    this.#options = options;
    this.#openWatchers = open;
    this.#sink = {
      events: sink.events.bind(sink),
      ...(sink.prepare && { prepare: sink.prepare.bind(sink) }),
      ...(sink.isFull && { isFull: sink.isFull.bind(sink) }),
      ...(sink.caughtUp && { caughtUp: sink.caughtUp.bind(sink) }),
      client: sink.client,
      compacted: (compactRevision) => {
        open.delete(this);
        sink.compacted(compactRevision);
      },
    };
  }

  get isSynced(): boolean {
    return this.#watcher?.isSynced ?? false;
  }

  get isBehind(): boolean {
    return this.#watcher?.isBehind ?? true;
  }

  get revision(): number {
    return this.#watcher?.revision ?? this.#revision;
  }

  resume(): void {
    this.#watcher?.resume();
  }

  close(): void {
    this.#openWatchers.delete(this);
    this.#watcher?.close();
  }

  attach(executor: MemberExecutor): void {
    this.#watcher = executor.watch(this.#options, this.#sink);
  }

  /**
   * Leaves a member that has stopped. A watcher that is opened during a repair passes the last revision of that member.
   */
  detach(revision: number = this.revision): void {
    const { startRevision, holdersMax = 0 } = this.#options;
    const isNew = this.#watcher === undefined;
    this.#watcher?.close();
    this.#watcher = undefined;
    // For a watch that waits for a lock, `startRevision` identifies the waiter in the wait queue, and so must not
    // advance.
    if (holdersMax === 0 && (startRevision === 0 || (!isNew && startRevision <= revision))) {
      this.#options = { ...this.#options, startRevision: revision + 1 };
    }
    this.#revision = Math.min(revision, this.#options.startRevision - 1);
  }
}
