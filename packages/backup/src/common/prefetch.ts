/** Runs many requests at once, and yields their results in order. */
import { setMaxListeners } from 'node:events';

const REQUESTS_MAX = 64;
const BYTES_MAX = 64 * 1024 * 1024;

/**
 * Loads items ahead of the consumer, up to REQUESTS_MAX items and BYTES_MAX bytes, and always at least one. A failure
 * is thrown only when the consumer reaches its item, so a consumer that stops earlier never sees it.
 */
export async function* prefetch<Item, Result>(
  items: readonly Item[],
  bytesOf: (item: Item) => number,
  load: (item: Item, signal: AbortSignal) => Promise<Result>,
  signal: AbortSignal | undefined,
): AsyncGenerator<[Item, Result]> {
  const requests = new AbortController();
  const abort = (): void => requests.abort(signal?.reason);
  try {
    setMaxListeners(0, requests.signal);
  } catch {
    // A DOM library has replaced AbortController. Node.js refuses its signals, and never warns of their listeners.
  }
  signal?.addEventListener('abort', abort);

  const running: Promise<Result>[] = [];
  let started = 0;
  let bytes = 0;

  try {
    for (const item of items) {
      signal?.throwIfAborted();
      for (; started < items.length && running.length < REQUESTS_MAX; started++) {
        const next = items[started] as Item;
        if (running.length > 0 && bytes + bytesOf(next) > BYTES_MAX) break;
        bytes += bytesOf(next);
        const result = load(next, requests.signal);
        result.catch(() => undefined);
        running.push(result);
      }

      yield [item, await (running.shift() as Promise<Result>)];
      bytes -= bytesOf(item);
    }
  } finally {
    signal?.removeEventListener('abort', abort);
    requests.abort();
  }
}

/** Maps items whose results are small, with a bounded number of requests at a time. */
export async function mapInParallel<Item, Result>(
  items: readonly Item[],
  load: (item: Item, signal: AbortSignal) => Promise<Result>,
  signal: AbortSignal | undefined,
): Promise<Result[]> {
  const results: Result[] = [];
  for await (const [, result] of prefetch(items, () => 0, load, signal)) results.push(result);
  return results;
}
