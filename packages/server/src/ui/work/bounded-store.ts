/** A Store for the pages that show queue and schedule records. It refuses reads that are too large. */
import { onAbort, Store, StoreError, systemClock } from '@quorate/api';
import { MemberBackend } from '@quorate/member/serving';
import { readLimitOf } from '../../common/read-limits.js';
import type { PageCallContext } from '../common/call.js';

class BoundedStore extends Store {
  override async close(): Promise<void> {}
}

/** Returns a store that refuses a read of more than `bytesMax` of keys and values. The store ends with the call. */
export function boundedStore({ executor, signal }: PageCallContext, bytesMax: number): Store {
  const checkRead = readLimitOf(executor, bytesMax);
  const backend = new MemberBackend(executor, { clock: systemClock, name: 'web page', checkRead });
  onAbort(signal, () => backend.end());
  return new BoundedStore(backend);
}

/** Returns the result of a read. If the records are too large to show, returns `fallback` of the error message. */
export async function readOrFallback<Row>(read: Promise<Row>, fallback: (problem: string) => Row): Promise<Row> {
  try {
    return await read;
  } catch (error) {
    return fallback(tooLargeMessageOf(error));
  }
}

/** Returns the message of a "response too large" error, and rethrows any other error. */
export function tooLargeMessageOf(error: unknown): string {
  if (error instanceof StoreError && error.code === 'answer-too-large') return error.message;
  throw error;
}
