/** Cuts lists of names into pages, and finds the names of the queues and schedules that the caller may read. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { type Key, rangeOf } from '@quorate/state-machine';
import { BYTES_PER_WORK } from '@quorate/state-machine/browse/view';
import { type Interval, keyRangeOf, prefixInterval } from '@quorate/state-machine/keyspace/key-ranges';
import { NO_VERSION } from '@quorate/state-machine/keyspace/versions';
import type { FieldChecks } from '@quorate/store/arguments';
import type { NamesRequest, Paged } from '@quorate/ui/protocol/work';
import { checks } from '../common/arguments.js';
import type { PageCallContext } from '../common/call.js';
import { readOrFallback } from './bounded-store.js';
import { inSlices } from './slices.js';

export const PAGE_ROWS = 50;
/** Length to which a longer name is cut. A list keeps a page of names in memory, and a key can have a megabyte. */
export const NAME_CHARS_MAX = 4_096;

export const NAME_LIST_ARGUMENTS: FieldChecks<NamesRequest> = {
  filter: checks.optional(checks.text),
  after: checks.optional(checks.text),
};

/** Returns text as the store keeps it: one character per byte. */
export function keyOf(text: string): Key {
  return Buffer.from(text).toString('latin1');
}

/** Returns a test of whether a name contains the trimmed filter, in upper or lower case. */
export function matcherOf(filter: string = ''): (name: string) => boolean {
  const lower = filter.trim().toLowerCase();
  return (name) => lower === '' || name.toLowerCase().includes(lower);
}

/** Like matcherOf(), for keys. They are decoded first, because bytes have no case beyond ASCII. */
export function keyMatcherOf(filter: string): (key: Key) => boolean {
  const matches = matcherOf(filter);
  return (key) => filter === '' || matches(Buffer.from(key, 'latin1').toString());
}

/** Reads a cursor that counts the rows of the earlier pages. */
export function offsetOf(cursor: string | undefined): number {
  return Math.max(0, Math.trunc(Number(cursor)) || 0);
}

export function pageOf(names: Iterable<string>, { filter, after }: NamesRequest): Paged<string> {
  const matching = Array.from(names).filter(matcherOf(filter));
  const rest = matching.filter((name) => after === undefined || name > after).toSorted();
  const rows = rest.slice(0, PAGE_ROWS);
  return { rows, next: rest.length > PAGE_ROWS ? rows.at(-1) : undefined, total: matching.length };
}

/**
 * Maps names to rows, a few at a time. Reads that run together share a request to the leader, but also block the event
 * loop together.
 */
export async function rowsOf<Name, Row>(
  names: readonly Name[],
  read: (name: Name) => Promise<Row>,
  batchSize: number = 5,
): Promise<Row[]> {
  const rows: Row[] = [];
  for (let from = 0; from < names.length; from += batchSize) {
    rows.push(...(await Promise.all(names.slice(from, from + batchSize).map(read))));
    await nextTurn();
  }
  return rows;
}

export function mayRead({ executor }: PageCallContext, keys: Interval): boolean {
  return executor.refusalOf({ kind: 'watch', ...keyRangeOf(keys) }) === undefined;
}

export function hasKey({ executor }: PageCallContext, key: string): boolean {
  return executor.store().get(keyOf(key)) !== undefined;
}

export function countUnderPrefix({ executor }: PageCallContext, prefix: string): number {
  const { key, rangeEnd } = keyRangeOf(prefixInterval(keyOf(prefix)));
  const result = executor.store().range(rangeOf(key, rangeEnd, { countOnly: true }));
  return result.kind === 'range' ? result.count : 0;
}

export interface Registry<Row> {
  /** The prefix of the keys that hold the names. */
  readonly prefix: string;
  /** Returns the name in a key. Exactly one key must give each name. */
  readonly nameIn: (key: Buffer) => string | undefined;
  /** The prefix of the keys that a caller must be able to read in order to see a name. */
  readonly dataPrefixOf: (name: string) => string;
  /** Number of rows that are read at a time. */
  readonly batchSize: number;
  /** Returns undefined if the name has gone meanwhile. */
  readonly rowOf: (name: string) => Promise<Row | undefined>;
  readonly errorRowOf: (name: string, problem: string) => Row;
}

/**
 * Returns a page of the rows that the caller may read. A row whose records are too large says so, and the others are
 * served.
 */
export async function listRows<Row>(
  request: NamesRequest,
  context: PageCallContext,
  registry: Registry<Row>,
): Promise<Paged<Row>> {
  // The empty transaction waits until this member has all earlier writes.
  await context.store.txn().commit({ signal: context.signal });
  const page = await namesOf(request, context, registry);

  const read = async (name: string): Promise<Row | undefined> => {
    const bad = (problem: string): Row => registry.errorRowOf(name, problem);
    if (name.length > NAME_CHARS_MAX) {
      return bad(`the name is too long to show: the limit is ${NAME_CHARS_MAX} characters`);
    }
    return await readOrFallback(registry.rowOf(name), bad);
  };

  const rows = await rowsOf(page.rows, read, registry.batchSize);
  return { ...page, rows: rows.filter((row) => row !== undefined) };
}

/** Walks over the names in slices, and keeps only those of the page. */
function namesOf(
  { filter, after }: NamesRequest,
  context: PageCallContext,
  { prefix, nameIn, dataPrefixOf }: Pick<Registry<unknown>, 'prefix' | 'nameIn' | 'dataPrefixOf'>,
): Promise<Paged<string>> {
  const matches = matcherOf(filter);
  return inSlices(context, function* (view) {
    /** The smallest names so far, in order: those of the page, and one more. */
    const names: string[] = [];
    let total = 0;

    const keys = view.walk(view.visibleIntervals([prefixInterval(prefix)]), view.revision);
    for (let key = keys.key; key !== undefined; keys.next(), key = keys.key) {
      if (view.spend(4 + key.length / BYTES_PER_WORK)) yield;
      if ((yield* view.versionAt(keys.head, view.revision)) === NO_VERSION) continue;
      const whole = nameIn(Buffer.from(key, 'latin1'));
      if (whole === undefined || !matches(whole) || !mayRead(context, prefixInterval(keyOf(dataPrefixOf(whole))))) {
        continue;
      }

      const name = whole.length > NAME_CHARS_MAX ? `${Buffer.from(whole.slice(0, NAME_CHARS_MAX)).toString()}…` : whole;
      total += 1;
      if ((after !== undefined && name <= after) || name > (names[PAGE_ROWS] ?? name) || names.includes(name)) continue;
      names.splice(names.findLastIndex((other) => other < name) + 1, 0, name);
      names.splice(PAGE_ROWS + 1);
    }

    const rows = names.slice(0, PAGE_ROWS);
    return { rows, next: names.length > PAGE_ROWS ? rows.at(-1) : undefined, total };
  });
}
