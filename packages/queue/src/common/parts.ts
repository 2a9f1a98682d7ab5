/**
 * A job may wait for other jobs, its *parts*, which may be in other queues. Each part has one key in the queue of its
 * *parent*:
 *
 *     <queue>/.queue/parts/<parent>/<index>   {"id":…,"queue":…} while the part can still run: it is *pending*.
 *                                             Then {"state":…,"id":…,"queue":…}, with its result or its error
 *     <queue>/.queue/parts/<parent>/expiry    expires, and its lease ends those keys soon after a failed parent
 *
 * The parent waits behind a delay with the value WAITS_FOR_PARTS. The transaction that ends its last part deletes that
 * delay. The worker that claims a parent reads the parts' keys, and delays it again if one is pending. So a delay that
 * ends early does no harm, and its expiry serves as a rare check for parts that destroy() or an operator has deleted.
 */

import { messageOf } from '@quorate/common/message-of';
import type { CallOptions } from '@quorate/store/arguments/call-options';
import { describeValue } from '@quorate/store/arguments/values';
import type { Condition, Operation } from '@quorate/store/backend/backend';
import { op, when } from '@quorate/store/backend/operations';
import type { BasicStore } from '@quorate/store/basic-store';
import { invalid } from '@quorate/store/common/errors';
import { jsonOf } from '@quorate/store/common/json';
import { octets } from '@quorate/store/common/octets';
import { parseRecord } from '@quorate/store/common/records';
import { attach } from '@quorate/store/kv/expiries';
import { type PartLink, QueueKeys, RESULT_BYTES_MAX, type StoredJob } from './keys.js';

/** How a part has ended. */
export type JobPart<Result = unknown> =
  | { readonly id: string; readonly state: 'done'; readonly result: Result; readonly error?: string }
  | { readonly id: string; readonly state: 'failed'; readonly result?: undefined; readonly error: string }
  | { readonly id: string; readonly state: 'removed'; readonly result?: undefined; readonly error?: undefined };

/** A part as its parent's queue has recorded it. */
export interface QueuedPart {
  readonly id: string;
  /** The name of the part's queue. */
  readonly queue: string;
  /** `pending` while the part can still run. */
  readonly state: 'pending' | JobPart['state'];
  /** The handler's return value, if the part is done. */
  readonly result?: unknown;
  /** Message of the last error. A part that is done has one only if its result could not be kept. */
  readonly error?: string;
}

type PartName = Pick<QueuedPart, 'id' | 'queue'>;

/** The end of a part, ready to be written. */
export interface PartEnd {
  readonly link: PartLink;
  readonly name: PartName;
  /** The new value of the part's key. */
  readonly record: Uint8Array;
}

export const WAITS_FOR_PARTS = 'parts';
/**
 * Milliseconds between two checks of a parent's parts. The parent counts as ready until a worker has made the check.
 */
const CHECK_MS = 3_600_000;
/** The record of a part that has ended sorts after this text, and that of a pending part before it. */
const ENDED = '{"s';
/** Maximum operations in one level of a nested transaction. etcd allows 128 for all levels together. */
const LEVEL_OPERATIONS_MAX = 16;

/** Returns any number of operations as a few nested transactions, which fit the limits of every server. */
export function nested(operations: readonly Operation[]): readonly Operation[] {
  if (operations.length <= LEVEL_OPERATIONS_MAX) return operations;
  const levels = Array.from({ length: Math.ceil(operations.length / LEVEL_OPERATIONS_MAX) }, (_, at) =>
    op.txn([], operations.slice(at * LEVEL_OPERATIONS_MAX, (at + 1) * LEVEL_OPERATIONS_MAX)),
  );
  return nested(levels);
}

function keyOf({ queue, id, index }: Omit<PartLink, 'count'>): string {
  return new QueueKeys(queue).part(id, index);
}

function pendingRecordOf({ id, queue }: PartName): string {
  return JSON.stringify({ id, queue });
}

/** Returns the beginning of an ended part's record. */
function headOf(state: JobPart['state'], { id, queue }: PartName): string {
  return JSON.stringify({ state, id, queue }).slice(0, -1);
}

export function addPartOperation(link: PartLink, name: PartName): Operation {
  return op.put(keyOf(link), pendingRecordOf(name));
}

/** Returns the end of a job for its parent, or undefined if the job is no part. */
export function partEndOf(
  { name: queue }: QueueKeys,
  id: string,
  { parent: link }: Omit<StoredJob, 'value'>,
  state: JobPart['state'],
  { result, error }: { readonly result?: unknown; readonly error?: string | undefined } = {},
): PartEnd | undefined {
  if (link === undefined) return undefined;
  const name = { id, queue };
  const endWith = (field: string): PartEnd => ({ link, name, record: octets(`${headOf(state, name)}${field}}`) });
  const endWithError = (text: string): PartEnd => endWith(`,"error":${JSON.stringify(text)}`);
  if (error !== undefined) return endWithError(error);

  // The work is done, so a result that cannot be kept must not fail the part. Its parent may not even need it.
  try {
    const end = endWith(result === undefined ? '' : `,"result":${jsonOf('the result', result)}`);
    if (end.record.length <= RESULT_BYTES_MAX) return end;
    return endWithError(`the result is too large to be kept; allowed: ${RESULT_BYTES_MAX} bytes`);
  } catch (cause) {
    return endWithError(messageOf(cause));
  }
}

/** Returns the operations that record the ends of parts, and wake each parent that has no other pending part. */
export function endPartOperations(...given: readonly (PartEnd | undefined)[]): readonly Operation[] {
  const ends = given.filter((end) => end !== undefined);
  if (ends.length === 0) return [];

  const siblings = new Map<string, PartLink[]>();
  const operations = ends.map(({ link, name, record }) => {
    const parent = keyOf({ ...link, index: 0 });
    siblings.set(parent, [...(siblings.get(parent) ?? []), link]);
    // The parent may have been removed, and another job may have its id now.
    const isPending = when.value(keyOf(link), '=', pendingRecordOf(name));
    return op.txn([isPending], [op.put(keyOf(link), record, { keepLease: true })]);
  });
  return [op.txn([], [...operations, ...[...siblings.values()].map(wakeOperation)])];
}

/**
 * Conditions see the keys as they were before the transaction, so they cover only the gaps between the ending parts.
 */
function wakeOperation(links: readonly PartLink[]): Operation {
  const { queue, id, count } = links[0] as PartLink;
  const keys = new QueueKeys(queue);
  const bounds = [-1, ...links.map(({ index }) => index).toSorted((one, other) => one - other), count];
  const gaps = bounds.slice(1).flatMap((to, at) => {
    const from = (bounds[at] as number) + 1;
    return from < to ? [{ from, to }] : [];
  });

  // Parts often end in order. One key then shows that another is pending, and the store need not read a whole range.
  const next = gaps.slice(-1).map(({ from }) => haveEnded(keys, id, from, from + 1));
  const delay = keys.of('delays', id);
  return op.txn(
    [when.value(delay, '=', WAITS_FOR_PARTS), ...next, ...gaps.map(({ from, to }) => haveEnded(keys, id, from, to))],
    [op.delete(delay)],
  );
}

/** Returns the condition that the parts from the index `from` up to `to` have ended. */
export function haveEnded(keys: QueueKeys, id: string, from: number, to: number): Condition {
  return when.value({ from: keys.part(id, from), to: keys.part(id, to) }, '>', ENDED);
}

export function waitOperation(keys: QueueKeys, id: string): Operation {
  return op.put(keys.of('delays', id), WAITS_FOR_PARTS, { ttlMs: CHECK_MS });
}

/** Like waitOperation(), unless the last part has ended since the worker read the parts. */
export function waitAgainOperation(keys: QueueKeys, id: string, count: number): Operation {
  return op.txn([haveEnded(keys, id, 0, count)], [], [waitOperation(keys, id)]);
}

/** Returns the operations that record each pending part as removed if its job is gone. */
export function endLostPartOperations(keys: QueueKeys, id: string, parts: readonly QueuedPart[]): readonly Operation[] {
  const operations = parts.flatMap((part, index) => {
    if (part.state !== 'pending') return [];
    const key = keys.part(id, index);
    const isLost = [
      when.value(key, '=', pendingRecordOf(part)),
      when.absent(new QueueKeys(part.queue).of('jobs', part.id)),
    ];
    return op.txn(isLost, [op.put(key, `${headOf('removed', part)}}`)]);
  });
  return nested(operations);
}

/**
 * A retried part goes to the end of its group. move() puts the jobs that wait for it behind it, so call it after
 * the part has taken its place. `blocked` means that such a job may stay before it, and so must not wait for it.
 */
export type RetryPlan =
  | { readonly compare: readonly Condition[]; readonly move: () => readonly Operation[] }
  | 'blocked'
  | undefined;

/**
 * Returns the operations with which a failed job is retried. A part becomes pending again, and the keys of a parent's
 * parts stop expiring.
 */
export function retryOperations(
  keys: QueueKeys,
  id: string,
  job: Omit<StoredJob, 'value'>,
  plan: RetryPlan,
): readonly Operation[] {
  const { parent: link, parts = 0 } = job;
  const own = leaseOperations(keys, id, parts, 0n);
  if (link === undefined) return own;
  const moving = plan === 'blocked' ? undefined : plan;
  const awaiting = [awaitAgainOperation(link, { id, queue: keys.name }, moving?.move())];
  if (moving !== undefined) return [...own, op.txn(moving.compare, awaiting)];
  if (job.group === undefined || link.isGroupFree) return [...own, ...awaiting];
  // A waiting parent may be in the part's group, and each would await the other.
  // Unless the store rules that out, the part becomes pending only when it starts.
  const ifParentFailed = op.txn([when.exists(new QueueKeys(link.queue).of('failed', link.id))], awaiting);
  return [
    ...own,
    op.txn(
      [when.createRevision({ prefix: keys.allParts }, '=', 0)],
      awaiting,
      plan === 'blocked' ? [] : [ifParentFailed],
    ),
  ];
}

/** Returns the operation that makes a failed part pending, and only then applies `others`. */
export function awaitAgainOperation(link: PartLink, name: PartName, others: readonly Operation[] = []): Operation {
  const [key, head] = [keyOf(link), headOf('failed', name)];
  const hasFailed = [when.value(key, '>', head), when.value(key, '<', `${head}~`)];
  return op.txn(hasFailed, [op.put(key, pendingRecordOf(name), { keepLease: true }), ...others]);
}

/** Returns the operations that attach the keys of a parent's parts to a lease, or to none. */
export function leaseOperations(keys: QueueKeys, id: string, count: number, lease: bigint): readonly Operation[] {
  const names = Array.from({ length: count }, (_, index) => keys.part(id, index));
  return nested(names.map((key) => op.txn([when.exists(key)], [attach(octets(key), lease)])));
}

/** Reads the parts of a parent, in the order in which they were given. */
export async function readParts(
  store: BasicStore,
  keys: QueueKeys,
  id: string,
  count: number,
  call: CallOptions,
): Promise<readonly QueuedPart[]> {
  const parts: QueuedPart[] = [];
  if (count === 0) return parts;
  for await (const { value } of store.kv.scan({ from: keys.part(id, 0), to: keys.part(id, count), ...call })) {
    const part = partIn(value);
    if (part !== undefined) parts.push(part);
  }
  return parts;
}

/** Parses the key of a part. Returns undefined for any other value. */
export function partIn(value: Uint8Array): QueuedPart | undefined {
  const record = parseRecord(value, RESULT_BYTES_MAX) as Partial<QueuedPart> | undefined;
  const isPart = typeof record?.id === 'string' && typeof record.queue === 'string';
  return isPart ? ({ state: 'pending', ...record } as QueuedPart) : undefined;
}

/** Returns a part as a handler gets it. A result that could not be kept throws, instead of passing for `undefined`. */
export function forHandler({ queue: _queue, ...part }: QueuedPart): JobPart {
  if (part.state !== 'done' || part.error === undefined) return part as JobPart;
  const get = (): never => {
    throw invalid(`the part ${describeValue(part.id)} is done, but has no result: ${part.error}`);
  };
  return Object.defineProperty(part, 'result', { get }) as JobPart;
}
