/**
 * Finds mistakes in a transaction's function. A put that would lose data throws. The other calls only cause a warning,
 * because a correct program may make them too.
 */
import { contains, type KeySpan } from '@quorate/store/arguments/key-order';
import type { Backend, KeyValue } from '@quorate/store/backend/backend';
import { hasLifetime, type PutSettings } from '@quorate/store/backend/operations';
import { BasicStore } from '@quorate/store/basic-store';
import { invalid } from '@quorate/store/common/errors';
import { textOfId } from '@quorate/store/common/key-texts';
import { warnOfMistake } from '@quorate/store/common/warnings';

const MISTAKES = {
  nested: () => 'calls transact() again, which reads and commits on its own: pass tx to the helper',
  read: (key: string) =>
    `reads ${key} outside the transaction, so the commit cannot detect a conflict: use tx.get() or tx.range(), and pass tx to helpers`,
  write: (key: string) =>
    `writes ${key} outside the transaction. That write is never rolled back, and runs again on each retry: use tx.put() or tx.do() (for a job or a message, with prepare()), and pass tx to helpers`,
  unguarded: (key: string) =>
    `writes ${key} after reading it with guard: false, so it may overwrite another write: use tx.update()`,
} as const;

type Mistake = keyof typeof MISTAKES;

const warned = new WeakMap<Backend, Set<Mistake>>();
const unchecked = new WeakSet<Backend>();

/** Warns once for each store and kind of mistake. `id` is the affected key (see keyIdOf). */
export function warnOnce(backend: Backend, mistake: Mistake, id: string = ''): void {
  const known = warned.get(backend) ?? new Set();
  if (known.has(mistake)) return;
  warned.set(backend, known.add(mistake));
  warnOfMistake('QUORATE_TRANSACTION', `a transaction's function ${MISTAKES[mistake](textOfId(id))}`);
}

/** Turns off a store's checks of puts, for the simulator's random steps. */
export function allowAnyPut(store: BasicStore): void {
  unchecked.add(BasicStore.backendOf(store));
}

/** A read of a range. `time` counts the attempt's earlier reads and puts. */
export interface NotedRange {
  readonly time: number;
  span: KeySpan;
}

interface KeyUsage {
  /** The times of the reads of the key alone, since the put before the last one. */
  reads: number[];
  /** The times of the last two puts. */
  puts: readonly [earlier: number, last: number];
  /** Whether the key has had two reads with no put between. Either reader may put at any later time. */
  isReadTwice?: boolean;
  /** The value that the last put was given. */
  given?: unknown;
  /** Whether the key has an expiry, after the function's own puts. */
  expires?: boolean;
  /** Whether any read of the key is guarded. Undefined if no read has returned the key. */
  isGuarded?: boolean;
}

/** Compares each put of an attempt with the earlier reads of its key. */
export class KeyUses {
  readonly #backend: Backend;
  readonly #uses = new Map<string, KeyUsage>();
  /** The ranges that were read. A range also reads its missing keys: two steps may count the keys, and add the next. */
  readonly #ranges: NotedRange[] = [];
  #time = 0;

  constructor(backend: Backend) {
    this.#backend = backend;
  }

  noteRead(id: string): void {
    this.#useOf(id).reads.push(++this.#time);
  }

  /** The caller narrows the span if a limit has ended the read early. */
  noteRange(span: KeySpan): NotedRange {
    const read = { time: ++this.#time, span };
    this.#ranges.push(read);
    return read;
  }

  noteFound(id: string, found: KeyValue | undefined, isGuarded: boolean): void {
    const use = this.#useOf(id);
    use.expires ??= found !== undefined && found.lease !== 0n;
    use.isGuarded ||= isGuarded;
  }

  checkPut(id: string, settings: PutSettings, given?: unknown): void {
    if (unchecked.has(this.#backend)) return;
    const use = this.#useOf(id);

    // Only a second put looks at the reads, so that many ranges and many puts do not take quadratic time.
    if (use.puts[1] > 0) this.#checkFurtherPut(id, use, given);
    if (use.expires === true && use.isGuarded !== undefined && !hasLifetime(settings)) {
      throw invalid(
        `${textOfId(id)} expires, and this put would make it permanent: ` +
          'use tx.update(), or pass ttlMs, keepLease: true to keep the expiry, or keepLease: false to end it',
      );
    }
    if (use.isGuarded === false) warnOnce(this.#backend, 'unguarded', id);

    if (settings.keepLease !== true) use.expires = settings.ttlMs !== undefined || (settings.lease ?? 0n) !== 0n;
    use.reads = use.reads.filter((time) => time > use.puts[1]);
    use.given = given;
    use.puts = [use.puts[1], ++this.#time];
  }

  /**
   * Two steps that have both read a key before the first put overwrite each other. Only the order of the calls counts,
   * and not when a read returns.
   */
  #checkFurtherPut(id: string, use: KeyUsage, given: unknown): void {
    const [earlier, last] = use.puts;
    const recent = this.#ranges.slice(this.#ranges.findLastIndex(({ time }) => time < earlier) + 1);
    const all = [...use.reads, ...recent.filter(({ span }) => contains(span, id)).map(({ time }) => time)];
    use.isReadTwice ||= all.filter((time) => time < last).length >= 2;
    if (!use.isReadTwice || all.some((time) => time > last)) return;
    // An object that is put again has the changes of its first put.
    if (typeof given === 'object' && given === use.given) return;
    throw invalid(
      `${textOfId(id)} is read twice and then put twice, so the earlier put would be lost: ` +
        'use tx.update() for each write, which is safe in Promise.all(), or read the key again before each put',
    );
  }

  /** A put after a deletion makes a new key, which does not depend on the earlier reads. */
  noteDeletion(id: string): void {
    this.#uses.set(id, { reads: [], puts: [0, 0], expires: false });
  }

  #useOf(id: string): KeyUsage {
    const use = this.#uses.get(id) ?? { reads: [], puts: [0, 0] };
    this.#uses.set(id, use);
    return use;
  }
}
