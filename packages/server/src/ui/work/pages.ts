/** Cuts lists of names into pages, and finds the names of the queues and schedules that the visitor may read. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { SelectionOptions } from '@quorate/api';
import type { Shape } from '@quorate/api/arguments/index';
import type { Key } from '@quorate/store';
import { type Interval, keyRangeOf, prefixInterval } from '@quorate/store/keyspace/key-ranges';
import type { NamesRequest, Paged } from '@quorate/ui/protocol/work';
import { checks } from '../common/arguments.js';
import type { CallContext } from '../common/call.js';

export const PAGE_ROWS = 50;

export const NAMES: Shape<NamesRequest> = { filter: checks.optional(checks.text), after: checks.optional(checks.text) };

/** Returns text as the store keeps it: one character per byte. */
export function keyOf(text: string): Key {
  return Buffer.from(text).toString('latin1');
}

/** Returns a test of whether a name contains the filter, in upper or lower case. */
export function matcherOf(filter: string = ''): (name: string) => boolean {
  const lower = filter.toLowerCase();
  return (name) => lower === '' || name.toLowerCase().includes(lower);
}

export function pageOf(names: Iterable<string>, { filter, after }: NamesRequest): Paged<string> {
  const matching = Array.from(names).filter(matcherOf(filter));
  const rest = matching.filter((name) => after === undefined || name > after).toSorted();
  const rows = rest.slice(0, PAGE_ROWS);
  return { rows, next: rest.length > PAGE_ROWS ? rows.at(-1) : undefined, total: matching.length };
}

/** Maps names to rows, a few at a time. Reads that run together share a request to the leader, but also a turn. */
export async function rowsOf<Row>(names: readonly string[], read: (name: string) => Promise<Row>): Promise<Row[]> {
  const together = 5;
  const rows: Row[] = [];
  for (let from = 0; from < names.length; from += together) {
    rows.push(...(await Promise.all(names.slice(from, from + together).map(read))));
    await nextTurn();
  }
  return rows;
}

export function mayRead({ door }: CallContext, keys: Interval): boolean {
  return door.refusalOf({ kind: 'watch', ...keyRangeOf(keys) }) === undefined;
}

export interface Registry {
  /** The prefix of the keys that hold the names. */
  readonly prefix: string;
  readonly namesIn: (keys: SelectionOptions) => Promise<readonly string[]>;
  /** The prefix of the keys that a visitor must be able to read in order to see a name. */
  readonly homeOf: (name: string) => string;
}

/** The store refuses a list unless the visitor may read all of it, so this function asks for each readable part. */
export async function readableNames(context: CallContext, { prefix, namesIn, homeOf }: Registry): Promise<Set<string>> {
  const view = context.door.store().browse();
  const parts = view.shown([prefixInterval(prefix)]);
  view.release();
  const names = new Set<string>();
  for (const part of parts) {
    // The store refuses the prefix's own end to a user who has inherited the permission. No name in UTF-8 reaches the byte 0xff.
    const keys = { from: part.from, end: part.end.startsWith(prefix) ? part.end : `${prefix}\xff` };
    if (!mayRead(context, keys)) continue;
    const found = await namesIn({ from: Buffer.from(keys.from, 'latin1'), to: Buffer.from(keys.end, 'latin1') });
    for (const name of found) if (mayRead(context, prefixInterval(keyOf(homeOf(name))))) names.add(name);
  }
  return names;
}
