// A log that a reader can resume. Its entries have the numbers 1, 2, 3 and so on, without gaps.
import { type JsonOutput, type Store, StoreError, type Tx } from 'quorate';

export type Log<Type> = ReturnType<typeof logOf<Type>>;
export type Entry<Type> = { isReset?: false; id: string; value: JsonOutput<Type> };

/** Entries expire after `keepMs`. Never lower it for a log that has entries. */
export function logOf<Type>(store: Store, name: string, { keepMs }: { keepMs: number }) {
  const prefix = `logs/${encodeURIComponent(name)}/`;
  const keyOf = (number: number) => prefix + String(number).padStart(16, '0'); // keys sort as text
  const last = store.value(`log-ends/${encodeURIComponent(name)}`).json({ initial: 0 });

  /** Appends an entry in your transaction, and returns its id. */
  async function append(tx: Tx, value: Type): Promise<string> {
    const number = await tx.update(last, (old) => old + 1, { ttlMs: keepMs });
    // A number is used again after a restore, or after all entries have expired. The tag differs.
    const id = `${number}-${Math.floor(store.random() * 2 ** 32).toString(16)}`;
    tx.put(keyOf(number), JSON.stringify({ id, value }), { ttlMs: keepMs });
    return id;
  }

  /**
   * Yields each entry after the id `seen`, and waits for more. If the last entry seen has expired,
   * or a restore has undone it, yields `{ isReset: true }`, and then all entries that are left.
   */
  async function* follow(
    seen?: string,
    { signal }: { signal?: AbortSignal } = {},
  ): AsyncGenerator<Entry<Type> | { isReset: true }> {
    for (;;) {
      try {
        let readAt = -1;
        // The watch only wakes the reader. Its first batch comes at once.
        for await (const { revision } of store.watch({ prefix, signal }).batches()) {
          for (let more = revision > readAt; more; ) {
            if (signal?.aborted) return;
            const from = seen ? keyOf(Number.parseInt(seen, 10)) : prefix;
            const page = await store.kv.range({ from, to: `${prefix}~`, limit: 100 });
            const entries: Entry<Type>[] = page.keyValues.map((kv) => JSON.parse(String(kv.value)));
            if (seen && entries.shift()?.id !== seen) {
              seen = undefined;
              yield { isReset: true };
              continue;
            }
            [seen, more, readAt] = [entries.at(-1)?.id ?? seen, page.more, page.revision];
            yield* entries;
          }
        }
        return;
      } catch (error) {
        if (!(error instanceof StoreError)) throw error;
        if (error.code !== 'compacted' && error.code !== 'cluster-changed') throw error;
      }
    }
  }

  return { append, follow };
}
