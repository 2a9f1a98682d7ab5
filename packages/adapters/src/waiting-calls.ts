/**
 * The calls that wait for an earlier write of their key. A write replaces the earlier ones whose effect it would
 * overwrite, and reads share a request, so a hot key needs few requests.
 */
import { type Bytes, runOutsideTransactionScope, type Store, StoreError } from '@quorate/api';
import { pause } from '@quorate/store/common';

/** The part of an entry that a write overwrites. Each part includes those with lower numbers, except `unknown`. */
export const EXTENT = { unknown: 0, expiry: 1, existingValue: 2, all: 3 } as const;
/** Number of waiting calls from which a key counts as hot, until none is left. One page sends fewer requests. */
const HOT_CALLS = 24;

export interface KeyWrite {
  readonly extent: number;
  /** The entry after a write of the extent `all`, or undefined if that is a deletion. */
  readonly value?: Bytes;
  /** The session generation that the write requires and keeps. Consecutive writes of one generation are merged. */
  readonly generation?: string | undefined;
  /** Resolves with the call's result. For the extent `all`, that is whether the entry existed, if a deletion asks. */
  readonly send: (hasDeletion: boolean) => Promise<boolean>;
}

/** The errors of writes that have deleted their entry instead, with whether it existed. */
export const DELETING_ERRORS: WeakMap<object, boolean> = new WeakMap();

export type KeyRead = () => Promise<Bytes | undefined>;

interface Call {
  readonly write: KeyWrite | undefined;
  readonly read: KeyRead | undefined;
  resolve(result: unknown): void;
  reject(error: unknown): void;
  ticks: number;
}

/** Ticks of one timer within a call's deadline. A timer for each call would slow a hot key down. */
const DEADLINE_TICKS = 20;
/** Longest time in milliseconds that close() waits for calls that change nothing but an expiry. */
const RENEWAL_WAIT_MS = 2_000;

export class WaitingCalls {
  /** Resolves when no call is left. */
  readonly ended: Promise<void>;
  readonly #calls = new Set<Call>();
  /** Number of calls that change more than the expiry. */
  #changes = 0;
  #awaitsChange: boolean;
  #hasRenewed: boolean;
  #isHot = false;

  /** Sends the calls once `earlier` has resolved, and then calls `onEmpty`. */
  constructor(earlier: Promise<void>, store: Promise<Store>, onEmpty: () => void, isEarlierRenewal: boolean = false) {
    this.#awaitsChange = !isEarlierRenewal;
    this.#hasRenewed = isEarlierRenewal;
    // The first caller may be a transaction's function, which must not be blamed for the writes of later callers.
    this.ended = runOutsideTransactionScope(() => this.#sendAll(earlier, onEmpty));
    store.then((opened) => this.#expireCalls(opened)).catch(() => {});
    const hasChanges = (): boolean => this.#awaitsChange || this.#changes > 0;
    delayClose(store, this.ended, () => this.#flush(), hasChanges);
  }

  /** Whether the unsettled writes change only the expiry. The reads of a hot key wait anyway, and share a request. */
  get onlyRenews(): boolean {
    return this.#hasRenewed && !this.#isHot && !this.#awaitsChange && this.#changes === 0;
  }

  /** Adds a write or a read. A call with neither only waits for the earlier writes. */
  add<Result>(write?: KeyWrite, read?: KeyRead): Promise<Result> {
    if (isChange(write)) this.#changes += 1;
    else if (write !== undefined) this.#hasRenewed = true;
    this.#isHot ||= this.#calls.size >= HOT_CALLS;
    return new Promise((resolve, reject) => this.#calls.add({ write, read, resolve, reject, ticks: 0 }));
  }

  async #sendAll(earlier: Promise<void>, onEmpty: () => void): Promise<void> {
    await earlier;
    this.#awaitsChange = false;
    while (this.#calls.size > 0) {
      const calls = [...this.#calls];
      const firstWrite = calls.findIndex(({ write }) => write !== undefined);
      const reads = calls.splice(0, firstWrite < 0 ? calls.length : firstWrite);
      await Promise.all([this.#sendRead(reads), this.#sendWrite(calls)]);
    }
    onEmpty();
  }

  async #sendRead(calls: readonly Call[]): Promise<void> {
    try {
      const value = await calls.find(({ read }) => read !== undefined)?.read?.();
      for (const call of calls) this.#take(call).resolve(value);
    } catch (error) {
      for (const call of calls) this.#take(call).reject(error);
    }
  }

  /** Sends the latest write that replaces all before it. Settles those too, and the reads whose result they show. */
  async #sendWrite(calls: readonly Call[]): Promise<void> {
    let [last] = calls;
    const generation = last?.write?.generation;
    for (const call of calls) {
      if (call.write === undefined) continue;
      if (generation === undefined ? call.write.extent === EXTENT.unknown : call.write.generation !== generation) break;
      if (call.write.extent >= (last?.write?.extent ?? 0)) last = call;
    }
    if (last?.write === undefined) return;

    const lastAt = calls.indexOf(last);
    const nextWrite = calls.findIndex(({ write }, at) => write !== undefined && at > lastAt);
    const covered = nextWrite < 0 ? calls : calls.slice(0, nextWrite);

    try {
      this.#settle(
        covered,
        await last.write.send(covered.some(({ write }) => write?.extent === EXTENT.all && !write.value)),
      );
    } catch (error) {
      // A full store, or a value that is too large or no JSON, fails only this write. Earlier ones get their turn.
      const isOwn =
        error instanceof StoreError
          ? error.kind === 'invalid' || error.kind === 'no-space'
          : error instanceof TypeError;
      for (const call of isOwn ? [last] : covered) if (call.write !== undefined) this.#take(call).reject(error);
      // A write that has deleted its entry has replaced the earlier ones.
      const existed = DELETING_ERRORS.get(error as object);
      if (existed !== undefined) this.#settle(covered.slice(0, lastAt), existed);
    }
  }

  /** Resolves the writes that one request has replaced, and the reads whose result they show. */
  #settle(calls: readonly Call[], exists: boolean): void {
    let known: KeyWrite | undefined;
    for (const call of calls) {
      if (call.write !== undefined) {
        this.#take(call).resolve(exists);
        known = call.write.extent === EXTENT.all ? call.write : undefined;
        if (known !== undefined) exists = known.value !== undefined;
      } else if (known !== undefined) this.#take(call).resolve(known.value);
    }
  }

  /** Waits for the calls that were made so far. Later ones might never end. */
  async #flush(): Promise<void> {
    if (this.#calls.size > 0) await this.add();
  }

  async #expireCalls({ clock, defaultDeadlineMs }: Store): Promise<void> {
    const tick = (): void => {
      for (const call of this.#calls) {
        if (++call.ticks < DEADLINE_TICKS) continue;
        const outcome = call.write === undefined ? 'rejected' : 'unknown';
        this.#take(call).reject(new StoreError('timeout', outcome, `no response within ${defaultDeadlineMs} ms`));
      }
      stop = clock.after(defaultDeadlineMs / DEADLINE_TICKS, tick);
    };
    let stop = Number.isFinite(defaultDeadlineMs) ? clock.after(defaultDeadlineMs / DEADLINE_TICKS, tick) : undefined;

    await this.ended;
    stop?.();
  }

  #take(call: Call): Call {
    if (this.#calls.delete(call) && isChange(call.write)) this.#changes -= 1;
    return call;
  }
}

function isChange(write: KeyWrite | undefined): boolean {
  return write !== undefined && write.extent !== EXTENT.expiry;
}

/**
 * Makes the store's close() wait for `flush`, until `ended` resolves. Only changes get all of close()'s timeout: a lost
 * logout is a danger, whereas a lost renewal is not.
 */
export function delayClose(
  store: Promise<Store>,
  ended: Promise<void>,
  flush: () => Promise<void>,
  hasChanges: () => boolean = () => true,
): void {
  const register = async ({ flushes, clock }: Store): Promise<void> => {
    const wait = async (): Promise<void> => {
      const flushed = new AbortController();
      const onFlushed = (): void => flushed.abort();
      flush().then(onFlushed, onFlushed);
      do await pause(clock, RENEWAL_WAIT_MS, flushed.signal);
      while (!flushed.signal.aborted && hasChanges());
    };

    flushes.add(wait);
    await ended;
    flushes.delete(wait);
  };
  // The calls themselves report a store that fails to open. A program's stand-in for a store may lack `flushes`.
  store.then(register).catch(() => {});
}
