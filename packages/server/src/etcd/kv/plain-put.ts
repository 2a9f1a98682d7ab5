/**
 * Fast path for the most common put request: a key and a value, and at most what Quorate's client adds, which is `prev_kv`, `ttl_ms`,
 * `omit_prev` and a ticket. Converts the encoded request directly to a log command, without creating a message object.
 *
 * Requests fall back to the ordinary path if they have a lease, another flag, an empty key, unknown or reordered fields, non-minimal varints
 * or malformed bytes. Tests compare both paths.
 */

import { readVarint, varintBytes } from '@quorate/common/integers';
import type { Ticket } from '@quorate/proto/tickets';
import type { PutWaiter } from '@quorate/replica';
import { nodePlatform } from '@quorate/replica/machine';
import { hasCreated, ownStoreOf, type Result, updateOf } from '@quorate/replica/serving';
import { encodeCommand, NO_LEASE, PLAIN_PUT_HEAD, type PutOperation, type Response } from '@quorate/store';
import { writeFailure } from '../common/errors.js';
import type { EtcdOwner } from '../common/owner.js';
import type { DirectCall } from '../common/service.js';
import { putMessage } from '../common/translate.js';
import { refusedWrite } from '../common/writes.js';

const KEY_TAG = 0x0a;
const VALUE_TAG = 0x12;
const PREV_KV: readonly number[] = [0x20, 1];
const OMIT_PREV: readonly number[] = [0xd8, 0x3e, 1];
/** The fields before a time to live: `lease` 1, `prev_kv`, `ignore_lease`, and the tag of `ttl_ms`. */
const BEFORE_TTL: readonly number[] = [0x18, 1, ...PREV_KV, 0x30, 1, 0xd0, 0x3e];
/**
 * The log command for a put is this many bytes longer than the encoded PutRequest. The command adds a four-byte header and drops two
 * one-byte tags.
 */
const MORE_BYTES = 2;

/** The response's field `prev_kv`, with an empty pair of version 0 or 1. */
const [WAS_ABSENT, WAS_PRESENT] = [Uint8Array.of(0x12, 0), Uint8Array.of(0x12, 2, 0x20, 1)];
const NO_VALUE = new Uint8Array(0);

/** Converts an encoded PutRequest to a log command. Returns undefined if the request needs the ordinary path. */
export function plainPutCommand(request: Uint8Array, ticket?: Ticket): Uint8Array | undefined {
  const read = readPut(request, ticket === undefined);
  if (read === undefined || read instanceof Uint8Array) return read;
  return encodeCommand(nodePlatform, { operation: read, limits: undefined, ticket });
}

/** Returns the operation of an encoded PutRequest that has `prev_kv` and ends with `omit_prev`. */
export function omittingPut(request: Uint8Array): PutOperation | undefined {
  const end = request.length - OMIT_PREV.length;
  const read = isAt(request, end, OMIT_PREV) ? readPut(request.subarray(0, end), false) : undefined;
  return read instanceof Uint8Array || read?.returnPrevious !== true ? undefined : read;
}

/** Returns the request's operation. If `mayBeBare`, a request with only a key and a value becomes a log command at once. */
function readPut(request: Uint8Array, mayBeBare: boolean): PutOperation | Uint8Array | undefined {
  if (request[0] !== KEY_TAG) return undefined;
  const keyBytes = readVarint(request, 1, request.length);
  // Leave empty keys to the ordinary path, which rejects them.
  if (keyBytes <= 0) return undefined;
  const keyEnd = 1 + varintBytes(keyBytes) + keyBytes;
  if (request[keyEnd] !== VALUE_TAG) return undefined;
  const valueBytes = readVarint(request, keyEnd + 1, request.length);
  if (valueBytes < 0) return undefined;
  const valueEnd = keyEnd + 1 + varintBytes(valueBytes) + valueBytes;
  if (valueEnd === request.length && mayBeBare) return bareCommand(request, keyEnd);
  const ttlMs = ttlIn(request, valueEnd);
  if (ttlMs === undefined) return undefined;
  const made = ttlMs === 0 ? undefined : updateOf({ ttlMs, value: NO_VALUE });
  return {
    kind: 'put',
    key: nodePlatform.latin1(request, keyEnd - keyBytes, keyEnd),
    value: request.subarray(valueEnd - valueBytes, valueEnd),
    lease: made?.lease ?? NO_LEASE,
    returnPrevious: valueEnd < request.length,
    ignoreValue: false,
    ignoreLease: false,
    update: made?.update,
  };
}

/** Returns the time to live in the fields after the value, or 0 if there is none. Returns undefined for any other fields. */
function ttlIn(request: Uint8Array, start: number): number | undefined {
  const { length } = request;
  if (start === length || (start + PREV_KV.length === length && isAt(request, start, PREV_KV))) return 0;
  if (!isAt(request, start, BEFORE_TTL)) return undefined;
  const ttlAt = start + BEFORE_TTL.length;
  const ttlMs = readVarint(request, ttlAt, length);
  return ttlMs > 0 && ttlAt + varintBytes(ttlMs) === length ? ttlMs : undefined;
}

function isAt(request: Uint8Array, start: number, bytes: readonly number[]): boolean {
  for (let at = 0; at < bytes.length; at++) if (request[start + at] !== bytes[at]) return false;
  return true;
}

/**
 * Converts a request that has only a key and a value. The two formats are almost the same (0a and 12 are protobuf tags):
 *
 *     request            0a key-length key 12 value-length value
 *     command       head(4) key-length key    value-length value
 *
 * This function copies the request, shifts the key by one byte to overwrite the value's tag, and writes the command's head in front.
 */
function bareCommand(request: Uint8Array, keyEnd: number): Uint8Array {
  const command = nodePlatform.allocate(request.length + MORE_BYTES);
  command.set(request, MORE_BYTES);
  command.copyWithin(PLAIN_PUT_HEAD.length, MORE_BYTES + 1, MORE_BYTES + keyEnd);
  for (let at = 0; at < PLAIN_PUT_HEAD.length; at++) command[at] = PLAIN_PUT_HEAD[at] as number;
  return command;
}

/** A put request that is waiting for its result. */
export class PendingPut implements PutWaiter {
  readonly #call: DirectCall;
  readonly #owner: EtcdOwner;
  readonly #omittedKey: string | undefined;

  /** `omittedKey` is the key of a put with `omit_prev`. */
  constructor(call: DirectCall, owner: EtcdOwner, omittedKey?: string) {
    this.#omittedKey = omittedKey;
    this.#call = call;
    this.#owner = owner;
  }

  put(revision: number): void {
    if (this.#omittedKey === undefined) this.#call.okEncoded(this.#owner.headers.answer(revision));
    else this.#putOmitting(this.#omittedKey, revision);
  }

  #putOmitting(key: string, revision: number): void {
    const { door, headers } = this.#owner;
    const created = hasCreated(ownStoreOf(door), key, revision);
    if (!created.ok) this.#call.fail(writeFailure(created));
    else this.#call.okEncoded(Buffer.concat([headers.answer(revision), created.value ? WAS_ABSENT : WAS_PRESENT]));
  }

  done(result: Result<Response>): void {
    if (!result.ok) return this.#call.fail(writeFailure(result));
    const response = result.value;
    if (response.kind === 'error') this.#call.fail(refusedWrite(this.#owner, response));
    else if (response.kind === 'put') this.#call.ok(putMessage(response, this.#owner.headers.now(response.revision)));
  }
}
