/** Measures who loads this member, for `quorate top`. Nothing is counted unless a measurement is running. */
import type { Load, LoadAmounts, LoadRequest } from '@quorate/member/serving';
import { fromStoredName } from '../auth/callers.js';
import { addTo, LoadTable, noLoad, type Sums } from './load-table.js';

export const MEASUREMENTS_MAX = 8;
export const MEASUREMENT_MS_MAX = 10_000;
/** Number of rows that a report has for each measure. */
export const ROWS_REPORTED = 50;
/** Milliseconds after which a measurement is dropped, on the assumption that its requester has gone. */
const ABANDONED_MS = 2 * MEASUREMENT_MS_MAX;

interface Measurement {
  readonly depth: number;
  readonly timer: NodeJS.Timeout;
  readonly total: Sums;
  readonly callers: LoadTable;
  readonly methods: LoadTable;
  readonly prefixes: LoadTable;
}

/**
 * Cuts a key after its `depth`th `/` or `:`, or after its last one. A leading separator does not count, and a key
 * without any stays whole.
 */
export function prefixOf(key: string, depth: number): string {
  let end = key.length;
  for (let at = 1, found = 0; at < key.length && found < depth; at += 1) {
    if (key[at] !== '/' && key[at] !== ':') continue;
    found += 1;
    end = at + 1;
  }
  return key.slice(0, end);
}

export class Measurements {
  /** Whether any measurement is running. Every request reads this field. */
  isRunning = false;
  readonly #running = new Map<string, Measurement>();

  /** `caller` and `key` have one char for each byte. */
  count(caller: string, method: string, key: string | undefined, amounts: LoadAmounts): void {
    for (const { depth, total, callers, methods, prefixes } of this.#running.values()) {
      addTo(total, amounts);
      callers.add(caller, amounts);
      methods.add(method, amounts);
      if (key !== undefined) prefixes.add(prefixOf(key, depth), amounts);
    }
  }

  /**
   * Begins or ends a measurement. Returns the result at the end, unless too many others were running at the beginning.
   */
  serve({ id, depth }: LoadRequest): Load | undefined {
    const ended = this.#end(id);
    if (depth === undefined || this.#running.size >= MEASUREMENTS_MAX) return ended;
    const timer = setTimeout(() => this.#end(id), ABANDONED_MS).unref();
    const tables = { callers: new LoadTable(), methods: new LoadTable(), prefixes: new LoadTable() };
    this.#running.set(id, { depth, timer, total: noLoad(), ...tables });
    this.isRunning = true;
    return undefined;
  }

  #end(id: string): Load | undefined {
    const measurement = this.#running.get(id);
    if (measurement === undefined) return undefined;
    const { timer, total, callers, methods, prefixes } = measurement;
    clearTimeout(timer);
    this.#running.delete(id);
    this.isRunning = this.#running.size > 0;
    return { id, total, callers: rowsOf(callers), methods: rowsOf(methods), prefixes: rowsOf(prefixes) };
  }
}

function rowsOf(table: LoadTable): Load['callers'] {
  return table.largest(ROWS_REPORTED).map((row) => ({ ...row, name: fromStoredName(row.name) }));
}
