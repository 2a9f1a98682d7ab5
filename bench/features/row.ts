/** The shape of a row of the table of features, and the helpers that the rows share. */
import type { op, Store, when } from '@quorate/api';
import type { BullMq, RedisClient } from '../jobs/redis.js';
import { PAYLOAD } from '../jobs/rows.js';

/** The factor between the two sizes at which each row runs. */
export const SCALE = 10;
export const VALUE: string = JSON.stringify(PAYLOAD);
const CALLERS = 64;

/** One run of a row at one size. It begins with an empty store. */
export interface Run {
  readonly size: number;
  /** As many different names as the size. They are seeded, and not sorted. */
  readonly names: readonly string[];
  /** Starts the measurement anew, so that the steps so far do not count. */
  readonly restart: () => Promise<void>;
  /** Measures the memory now, because the row holds less at its end. */
  readonly atPeak: () => Promise<void>;
  /** Registers a step for the time after the measurement. */
  readonly defer: (step: () => unknown) => void;
}

export interface StoreRun extends Run {
  readonly store: Store;
  readonly op: typeof op;
  readonly when: typeof when;
  /** A path at which no file exists yet. */
  readonly file: string;
  /** Opens a store with its own connection. An embedded store returns itself. */
  readonly another: () => Promise<Store>;
  /** Imports an entry point of the measured checkout. */
  readonly load: <Module>(name: string) => Promise<Module>;
}

export interface ServerRun extends StoreRun {
  readonly origin: string;
  /** Runs `quorate` with these words, and then with the arguments in `more`. */
  readonly cli: (words: string, ...more: readonly string[]) => Promise<void>;
  readonly page: <Response>(call: string, request?: object) => Promise<Response>;
}

export interface RedisRun extends Run {
  readonly redis: RedisClient;
  readonly port: number;
  readonly bull: BullMq;
}

export interface Row {
  /** The usual size. */
  readonly size: number;
  /** The growth of the row's output at SCALE times the size. Default: SCALE. */
  readonly outputGrowth?: number;
  /** Fills the store before the measurement. */
  readonly given?: (run: StoreRun) => Promise<unknown>;
  /** The job through each interface that returns a store. */
  readonly store?: (run: StoreRun) => Promise<unknown>;
  /** The job through `open()`, if no other store offers it. */
  readonly embedded?: (run: StoreRun) => Promise<unknown>;
  readonly cli?: (run: ServerRun) => Promise<unknown>;
  readonly page?: (run: ServerRun) => Promise<unknown>;
  readonly redis?: (run: RedisRun) => Promise<unknown>;
  /** Whether `store` also runs at etcd. */
  readonly etcd?: true;
}

export type Rows = Readonly<Record<string, Row>>;

/** Calls `call` for each item, CALLERS at a time. */
export async function each<Item>(items: readonly Item[], call: (item: Item) => unknown): Promise<void> {
  const rest = items.values();
  const caller = async (): Promise<void> => {
    for (const item of rest) await call(item);
  };
  await Promise.all(Array.from({ length: CALLERS }, caller));
}

/** Calls `call` for all items at once. */
export function all<Item, Result>(
  items: readonly Item[],
  call: (item: Item, at: number) => Result,
): Promise<Awaited<Result>[]> {
  return Promise.all(items.map(call));
}

/** Repeats a call that is too short to measure. */
export async function often(call: () => unknown, count = 20): Promise<void> {
  for (let made = 0; made < count; made++) await call();
}

/** Reads the first `count` items, or all. */
export async function read(items: AsyncIterable<unknown>, count = Infinity): Promise<void> {
  let left = count;
  for await (const _ of items) if (--left === 0) return;
}

/** Returns a function, and a promise that resolves at its `count`-th call. */
export function countdown(count: number): { readonly tick: () => void; readonly done: Promise<void> } {
  let left = count;
  let finish!: () => void;
  const done = new Promise<void>((resolve) => (finish = resolve));
  return { tick: () => void (--left === 0 && finish()), done };
}

/** Puts a key below `k/` for each name, and returns the last revision. */
export async function fill({ store, names, op }: StoreRun, value = VALUE): Promise<number> {
  let revision = 0;
  for (let from = 0; from < names.length; from += 100) {
    const puts = names.slice(from, from + 100).map((name) => op.put(`k/${name}`, value));
    ({ revision } = await store
      .txn()
      .do(...puts)
      .commit());
  }
  return revision;
}

export async function fillRedis({ redis, names, restart }: RedisRun): Promise<void> {
  await redis.call(
    'mset',
    names.flatMap((name) => [`k/${name}`, VALUE]),
  );
  await restart();
}

export async function revisionOf({ store }: StoreRun): Promise<number> {
  return (await store.kv.range({ prefix: 'none/' })).revision;
}

/** Makes a call of the page, and continues it until its response has no `next`. */
export async function allPages(run: ServerRun, call: string, request: object, cursor = 'after'): Promise<void> {
  let next: unknown;
  do ({ next } = await run.page<{ next?: unknown }>(call, { ...request, [cursor]: next }));
  while (next !== undefined);
}
