/**
 * Holds a client's write until its watches of that key have begun. A watch without a start revision begins when its
 * request reaches the server, and would miss a later write that overtakes that request.
 */
import { type CallOptions, type KeyRange, onAbort, systemClock, type WatchSettings } from '@quorate/api';
import type { AnyMethod } from '@quorate/proto';
import { GRPC_CODES } from '@quorate/proto/status';
import { bounded, shareDeadline } from '@quorate/store/common';
import { grpcError } from './errors.js';
import { WatchedRanges } from './watched-ranges.js';

export class StartingWatches {
  readonly #ranges = new WatchedRanges();
  readonly #starts = new Set<Promise<void>>();

  /** Returns the function to call once the watch knows its start revision. */
  add(range: KeyRange, { startRevision, signal }: WatchSettings): () => void {
    if (startRevision !== 0) return () => {};
    const removeRange = this.#ranges.add(range);
    let resolve!: () => void;
    const start = new Promise<void>((settle) => (resolve = settle));
    this.#starts.add(start);

    const end = (): void => {
      removeRange();
      this.#starts.delete(start);
      resolve();
    };
    onAbort(signal, end);
    return end;
  }

  mustHold(method: Pick<AnyMethod, 'path'>, request: unknown): boolean {
    return this.#ranges.mayOverlapWrite(method, request);
  }

  /** Waits for the present watches, and returns the write's options with the time that is left. */
  async wait(options: CallOptions, defaultDeadlineMs: number): Promise<CallOptions> {
    const { deadlineMs = defaultDeadlineMs, signal } = options;
    const left = shareDeadline(systemClock, { deadlineMs });
    try {
      await bounded(systemClock, { deadlineMs, signal }, 'rejected', () => Promise.all(this.#starts));
    } catch {
      // The call itself reports an aborted signal.
      if (signal?.aborted === true) return options;
      const message = `no response within ${deadlineMs} ms: the write was not sent, because its key's watch has not begun`;
      throw grpcError(GRPC_CODES.DEADLINE_EXCEEDED, 'rejected', message);
    }
    return { ...options, ...left() };
  }
}
