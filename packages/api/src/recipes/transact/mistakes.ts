/**
 * Warns of calls in a transaction's function that are probably mistakes. They do not throw, because they may be
 * intended.
 */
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
  overwritten: (key: string) =>
    `reads ${key} twice and then writes it twice, so the first write is lost: use tx.update(), which is safe even in Promise.all()`,
  permanent: (key: string) =>
    `overwrites ${key} without its lease, so the key no longer expires: use tx.update(), or pass ttlMs or keepLease`,
  unguarded: (key: string) =>
    `writes ${key} after reading it with guard: false, so it may overwrite another write: use tx.update()`,
} as const;

type Mistake = keyof typeof MISTAKES;

const warned = new WeakMap<Backend, Set<Mistake>>();

/** Warns once for each store and kind of mistake. `id` is the affected key (see keyIdOf). */
export function warnOnce(backend: Backend, mistake: Mistake, id: string = ''): void {
  const known = warned.get(backend) ?? new Set();
  if (known.has(mistake)) return;
  warned.set(backend, known.add(mistake));
  warnOfMistake('QUORATE_TRANSACTION', `a transaction's function ${MISTAKES[mistake](textOfId(id))}`);
}

/** Turns off a store's warnings, for the simulator. */
export function muteTransactionWarnings(store: BasicStore): void {
  warned.set(BasicStore.backendOf(store), new Set(Object.keys(MISTAKES) as Mistake[]));
}

interface KeyUsage {
  /** The number of reads that have begun since the last put. */
  reads: number;
  /** Whether the key was read more than once before a put, which left one of those reads stale. */
  hasStaleRead: boolean;
  hasLease: boolean;
  isGuarded: boolean;
}

/**
 * Detects likely mistakes, such as lost updates, by comparing each put of an attempt with the earlier reads of its key.
 */
export class KeyUses {
  readonly #backend: Backend;
  readonly #uses = new Map<string, KeyUsage>();

  constructor(backend: Backend) {
    this.#backend = backend;
  }

  noteRead(id: string, isGuarded: boolean): void {
    const use = this.#uses.get(id) ?? { reads: 0, hasStaleRead: false, hasLease: false, isGuarded };
    use.reads += 1;
    use.isGuarded ||= isGuarded;
    this.#uses.set(id, use);
  }

  noteFound(id: string, found: KeyValue | undefined): void {
    const use = found !== undefined && found.lease !== 0n ? this.#uses.get(id) : undefined;
    if (use !== undefined) use.hasLease = true;
  }

  notePut(id: string, settings: PutSettings): void {
    const use = this.#uses.get(id);
    if (use === undefined) return;
    if (use.reads === 0 && use.hasStaleRead) warnOnce(this.#backend, 'overwritten', id);
    if (use.hasLease && !hasLifetime(settings)) warnOnce(this.#backend, 'permanent', id);
    if (!use.isGuarded) warnOnce(this.#backend, 'unguarded', id);
    use.hasStaleRead ||= use.reads > 1;
    use.reads = 0;
  }

  /** A put after a deletion makes a new key, which does not depend on the earlier reads. */
  noteDeletion(id: string): void {
    this.#uses.delete(id);
  }
}
