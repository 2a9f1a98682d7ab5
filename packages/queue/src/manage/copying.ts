/**
 * Rules for tools that copy or restore a queue's keys (keys.ts). They preserve delays and the order of jobs.
 *
 * A group has a prefix, with a position key for each waiting job. The key that equals the prefix names the job that may
 * run. Revisions order the position keys, and values order those of one revision. A copy gets new revisions, so it must
 * write them in their old order. A group's places have a second prefix. A dispatcher deletes a key under either prefix
 * if its job is missing, so a copy writes the jobs first.
 *
 * Only an import keeps the order of ungrouped jobs (import-order.ts), and no copy that of failed ones. Jobs that come
 * back follow those that their group still has.
 */
import { decodeUtf8 } from '@quorate/store/arguments/values';
import type { Operation } from '@quorate/store/backend/backend';
import { op } from '@quorate/store/backend/operations';
import type { BasicStore } from '@quorate/store/basic-store';
import { REPEAT_IDS, unparsedJobIn } from '../common/keys.js';
import { register } from '../common/registry.js';
import { limitRepeatDelay } from '../work/repeats.js';

const GROUPS = '/.queue/groups/';
const PLACES = '/.queue/places/';
/** Maximum digits of a position key's value. */
const DIGITS_MAX = 20;
/** Length of a time in milliseconds since 1970. */
const DUE_DIGITS = 13;

/** A key that is copied. As text, `key` has one character for each byte. */
export interface CopiedKey {
  readonly key: Buffer | string;
  readonly value: Uint8Array;
  /** The key's revision at the source, if known. */
  readonly modRevision?: number | undefined;
}

/** Returns the prefix of the group's line or places to which a key belongs, if any. */
export function groupPrefixOf(key: Buffer | string): string | undefined {
  const infix = key.includes(GROUPS) ? GROUPS : PLACES;
  const at = key.indexOf(infix);
  const end = at === -1 ? 0 : key.indexOf('/', at + infix.length) + 1;
  if (end === 0) return undefined;
  return typeof key === 'string' ? key.slice(0, end) : key.toString('latin1', 0, end);
}

/** Returns the number that orders the position keys of one revision, or 0 for any other key. */
export function sequenceOf({ key, value }: CopiedKey): number {
  const isPosition = value.length <= DIGITS_MAX && (groupPrefixOf(key) ?? key).length < key.length;
  return (isPosition && Number(String.fromCharCode(...value))) || 0;
}

/** Sorts keys of groups into the order in which a copy writes them: the position keys come last. */
export function inGroupOrder<Item>(items: readonly Item[], keyOf: (item: Item) => CopiedKey | undefined): Item[] {
  return items
    .map((item) => {
      const copied = keyOf(item);
      const sequence = copied === undefined ? 0 : sequenceOf(copied);
      return { item, sequence, revision: sequence === 0 ? 0 : (copied?.modRevision ?? 0) };
    })
    .toSorted((one, other) => one.revision - other.revision || one.sequence - other.sequence)
    .map(({ item }) => item);
}

/**
 * Returns the time at which a queue's job is due, in milliseconds since 1970, if the key is the job's delay. A delay
 * has a lease, but no owner who would write it again. A deleted delay must therefore come back with the rest of its
 * time, or its job would start at once.
 */
export function dueMsOf(past: {
  readonly key: Buffer | string;
  readonly value: Uint8Array;
  readonly lease: bigint;
}): number | undefined {
  const { key, value, lease } = past;
  if (lease === 0n || value.length !== DUE_DIGITS || !key.includes('/delays/')) return undefined;
  const text = String.fromCharCode(...value);
  return /^\d+$/.test(text) ? Number(text) : undefined;
}

/** Returns the TTL of a delay that is written now. The due time may have passed meanwhile. */
export function ttlMsUntil(dueMs: number): number {
  return Math.max(1, dueMs - Date.now());
}

/** Returns the put that brings a deleted delay back. */
export function delayPutOf(key: Buffer, value: Uint8Array, dueMs: number): Operation {
  const put = op.put(key, value, { ttlMs: ttlMsUntil(dueMs) });
  return key.includes(`/delays/${REPEAT_IDS}`) ? limitRepeatDelay(put) : put;
}

/**
 * Puts the queues of copied jobs on the list of queues, whose keys lie outside their prefixes. Never rejects. A queue
 * whose name cannot be told from the job's id is listed by its next producer or worker.
 */
export async function listQueuesOf(
  store: BasicStore,
  written: readonly { key: Buffer; value: Uint8Array }[],
): Promise<void> {
  const names = new Set<string>();
  for (const { key, value } of written) {
    const marks = [...decodeUtf8(key).matchAll(/\/(?:jobs|failed)(?=\/)/g)];
    const name = decodeUtf8(key).slice(0, marks.at(-1)?.index ?? 0);
    const job = name === '' || names.has(name) ? undefined : unparsedJobIn(value);
    if (job !== undefined && (marks.length === 1 || (job.randomId && job.plannedAt === undefined))) names.add(name);
  }
  for (const name of names) await register(store, name, {});
}
