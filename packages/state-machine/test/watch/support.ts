/**
 * Helpers for the watch hub's tests. They connect a store to a hub as a member does, and provide a sink that records
 * its calls.
 */

import { platform, text } from '@quorate/testkit/common/store';
import {
  type Command,
  StateMachine,
  type StoreEvent,
  type WatchEvent,
  type Watcher,
  WatchHub,
  type WatchLimits,
  type WatchOptions,
} from '../../src/index.js';

export function watchOf(key: string, rangeEnd?: string, options: Partial<WatchOptions> = {}): WatchOptions {
  return { key, rangeEnd, startRevision: 0, previous: false, noPut: false, noDelete: false, ...options };
}

/** Formats an event, for example as `put a=1 @5 (was 0 @3)`. */
export function showEvent({ type, keyValue, previous }: StoreEvent): string {
  const was = previous === undefined ? '' : ` (was ${text(previous.value)} @${previous.modRevision})`;
  return type === 'put'
    ? `put ${keyValue.key}=${text(keyValue.value)} @${keyValue.modRevision}${was}`
    : `delete ${keyValue.key} @${keyValue.modRevision}${was}`;
}

/** A sink that records its calls. A test can limit how many calls the sink accepts. */
export class Recorder {
  readonly lines: string[] = [];
  readonly arrays: (readonly WatchEvent[])[] = [];
  readonly revisions: number[] = [];
  compactedAt: number | undefined;
  /** Number of calls that the sink accepts before it reports being full. */
  capacity: number;
  onEvents: (events: readonly WatchEvent[]) => void = () => undefined;

  constructor(capacity: number = Number.POSITIVE_INFINITY) {
    this.capacity = capacity;
  }

  events(events: readonly WatchEvent[], revision: number): boolean {
    this.arrays.push(events);
    this.revisions.push(revision);
    this.lines.push(...events.map(showEvent));
    this.onEvents(events);
    return --this.capacity > 0;
  }

  isFull(): boolean {
    return this.capacity <= 0;
  }

  compacted(compactRevision: number): void {
    this.compactedAt = compactRevision;
  }

  take(): string[] {
    return this.lines.splice(0);
  }
}

export class Bench {
  store: StateMachine = new StateMachine(platform, { slabBytes: 256, collectEvents: false });
  readonly hub: WatchHub;
  wakes = 0;
  readonly faults: unknown[] = [];

  constructor(limits: Partial<WatchLimits> = {}) {
    const requestTurn = (): void => {
      this.wakes++;
    };
    this.hub = new WatchHub(() => this.store, { requestTurn, faulted: (error) => this.faults.push(error) }, limits);
  }

  /** Applies the operation to the store and publishes its events to the hub, as a member does. */
  apply(operation: Command['operation']): void {
    const { events, response, isPartial, deferred } = this.store.apply({ operation, limits: undefined });
    if (response.kind === 'error') throw new Error(response.code);
    if (events.length > 0 || isPartial === true) this.hub.publish(events, this.store.revision, isPartial, deferred);
  }

  compact(revision: number): void {
    this.apply({ kind: 'compact', revision });
  }

  watch(options: WatchOptions, sink: Recorder = new Recorder()): { sink: Recorder; watcher: Watcher } {
    return { sink, watcher: this.hub.watch(options, sink) };
  }

  poll(): void {
    for (let turns = 0; this.hub.poll(1); turns++) {
      if (turns > 100_000) throw new Error('catching up does not come to an end');
    }
  }
}
