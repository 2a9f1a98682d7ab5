/**
 * Finds mistakes in a transaction's function. A put that would lose data throws. The other calls only cause a warning,
 * because a correct program may make them too.
 */
import { contains, type KeySpan } from '../../arguments/key-order.js';
import { invalid } from '../../common/errors.js';
import { textOfId } from '../../common/key-texts.js';
import { warnOfMistake } from '../../common/warnings.js';
import type { Backend, KeyValue } from '../../store/backend.js';
import { BasicStore } from '../../store/basic-store.js';
import { hasLifetime, type PutSettings } from '../../store/operations.js';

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

/** A read of one key or a range. Its start and end are counts of the attempt's earlier starts and puts. */
export interface NotedRead {
  readonly kind: 'get' | 'update' | 'range';
  readonly start: number;
  end: number;
  span?: KeySpan;
}

interface KeyUsage {
  /** The reads of the key alone, since the put before the last one. */
  reads: NotedRead[];
  /** The times of the last two puts. */
  puts: readonly [earlier: number, last: number];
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
  readonly #ranges: NotedRead[] = [];
  #time = 0;

  constructor(backend: Backend) {
    this.#backend = backend;
  }

  /** Notes the start of a read. The caller narrows a range's span if a limit has ended the read early. */
  noteRead(kind: NotedRead['kind'], target: string | KeySpan): NotedRead {
    const read: NotedRead = { kind, start: ++this.#time, end: Infinity };
    if (typeof target === 'string') this.#useOf(target).reads.push(read);
    else this.#ranges.push(Object.assign(read, { span: target }));
    return read;
  }

  noteEnd(read: NotedRead): void {
    read.end = this.#time;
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
    // An object that is put again has the changes of its first put.
    if (use.puts[1] > 0 && (typeof given !== 'object' || given !== use.given)) this.#checkSecondPut(id, use);
    if (use.expires === true && use.isGuarded !== undefined && !hasLifetime(settings)) {
      throw invalid(
        `${textOfId(id)} expires, and this put would make it permanent: ` +
          'use tx.update(), or pass ttlMs, keepLease: true to keep the expiry, or keepLease: false to end it',
      );
    }
    if (use.isGuarded === false) warnOnce(this.#backend, 'unguarded', id);

    if (settings.keepLease !== true) use.expires = settings.ttlMs !== undefined || (settings.lease ?? 0n) !== 0n;
    use.reads = use.reads.filter(({ start }) => start > use.puts[1]);
    use.given = given;
    use.puts = [use.puts[1], ++this.#time];
  }

  /**
   * Two steps that have both read a key before the first put overwrite each other. Different kinds of read, one after
   * the other, are one step: it finds a key in a range and gets it, or gets a key and updates it.
   */
  #checkSecondPut(id: string, { reads, puts: [earlier, last] }: KeyUsage): void {
    const recent = this.#ranges.slice(this.#ranges.findLastIndex(({ start }) => start < earlier) + 1);
    const all = [...reads, ...recent.filter(({ span }) => span !== undefined && contains(span, id))];
    if (all.some(({ start }) => start > last)) return;

    all.sort((one, other) => one.start - other.start);
    const isInTurn = all.every(({ start }, at) => start > (all[at - 1]?.end ?? 0));
    if (isInTurn && new Set(all.map(({ kind }) => kind)).size === all.length) return;
    throw invalid(
      `${textOfId(id)} is read twice and then put twice, so the first put would be lost: ` +
        'use tx.update(), which is safe in Promise.all(), or read the key once before each put',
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
