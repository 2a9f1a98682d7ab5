/**
 * Adds the user and the keys to a "permission denied" error. A server cannot, because etcd's clients recognise the
 * error by its exact text.
 */

import { type TxnKeyRange, txnKeyRanges } from '@quorate/proto/txn-parts';
import { decodeUtf8 } from '@quorate/store/arguments';
import { isGrpcError } from './errors.js';

const KEYS_MAX = 5;
const KEY_BYTES_MAX = 100;

/** Returns `error`, with a longer message if it is "permission denied". `request` is any message of etcd's API. */
export function explainDenial(error: unknown, user: string | undefined, request: object): unknown {
  if (!isGrpcError(error) || error.refusal !== 'PermissionDenied') return error;
  const keys = [...new Set([request, ...txnKeyRanges(request)].flatMap(keysOf))];
  const facts = [...(user === undefined ? [] : [`user ${JSON.stringify(user)}`]), ...mostDistinct(keys)];
  if (keys.length > KEYS_MAX) facts.push(`and ${keys.length - KEYS_MAX} more`);
  if (facts.length === 0) return error;
  const message = `${error.message} (${facts.join(', ')})`;
  // The error is changed in place, because only its own stack reaches the caller's code.
  return Object.assign(error, { message, stack: error.stack?.replace(error.message, () => message) });
}

/**
 * Chooses up to KEYS_MAX descriptions, each with the shortest prefix in common with those chosen before. A server does
 * not say which key it has denied, but permissions usually cover prefixes.
 */
function mostDistinct(descriptions: readonly string[]): readonly string[] {
  const keys = descriptions.map((text) => ({
    text,
    key: text.slice(text.indexOf('"') + 1),
    shared: 0,
    isChosen: false,
  }));

  for (let left = Math.min(KEYS_MAX, keys.length); left > 0; left -= 1) {
    const next = keys
      .filter(({ isChosen }) => !isChosen)
      .reduce((best, one) => (one.shared < best.shared ? one : best));
    next.isChosen = true;
    for (const one of keys) one.shared = Math.max(one.shared, sharedLength(one.key, next.key));
  }

  return keys.filter(({ isChosen }) => isChosen).map(({ text }) => text);
}

function sharedLength(one: string, other: string): number {
  let length = 0;
  while (length < one.length && one[length] === other[length]) length += 1;
  return length;
}

function keysOf({ key, rangeEnd }: Partial<TxnKeyRange>): readonly string[] {
  if (key === undefined) return [];
  if (rangeEnd === undefined || rangeEnd.length === 0) return [`key ${quoted(key)}`];
  if (isUnbounded(rangeEnd)) return [isUnbounded(key) ? 'every key' : `keys from ${quoted(key)}`];
  const last = key.length - 1;
  const isPrefix =
    key.length === rangeEnd.length && key.every((byte, at) => rangeEnd[at] === byte + Number(at === last));
  return [isPrefix ? `prefix ${quoted(key)}` : `keys from ${quoted(key)} to ${quoted(rangeEnd)}`];
}

function isUnbounded(bound: Uint8Array): boolean {
  return bound.length === 1 && bound[0] === 0;
}

function quoted(key: Uint8Array): string {
  return JSON.stringify(decodeUtf8(key.subarray(0, KEY_BYTES_MAX))) + (key.length > KEY_BYTES_MAX ? '...' : '');
}
