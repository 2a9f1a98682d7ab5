/** Helpers for the tests of parts and repeats. */
import type { Operation, Queue, Store } from '@quorate/api';

/** Prepares jobs with the values 0, 1, 2 and so on. */
export function prepareAll(queue: Queue<number>, count: number): Promise<Operation[]> {
  return Promise.all(Array.from({ length: count }, (_, value) => queue.prepare(value)));
}

/** Returns the keys of queues, apart from those of their workers and those that remember an id for a while. */
export async function keysLeft(store: Store, ...queues: readonly string[]): Promise<string[]> {
  const found = await Promise.all(queues.map((name) => store.kv.range({ prefix: `${name}/` })));
  return found
    .flatMap(({ keyValues }) => keyValues.map(({ key }) => String(key)))
    .filter((key) => !/\/(?:done|\.queue\/(?:workers|added|remembered|permits))\//.test(key));
}
