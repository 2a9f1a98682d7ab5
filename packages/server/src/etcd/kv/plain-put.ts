/**
 * Fast path for the most common put request: just a key and a value. Converts the encoded request directly to a log command and encodes
 * the response by hand, without creating message objects.
 *
 * Requests fall back to the ordinary path if they have a lease, a flag, an empty key, unknown or reordered fields, non-minimal varints or
 * malformed bytes. Tests compare both paths.
 */

import { readVarint, varintBytes } from '@quorate/common/integers';
import type { PutWaiter } from '@quorate/replica';
import { nodePlatform } from '@quorate/replica/adapters/system/platform';
import type { Result } from '@quorate/replica/core/common/failure';
import { PLAIN_PUT_HEAD, type Response } from '@quorate/store';
import { storeFailure, writeFailure } from '../common/errors.js';
import type { Headers } from '../common/header.js';
import type { DirectCall } from '../common/service.js';

const KEY_TAG = 0x0a;
const VALUE_TAG = 0x12;
/**
 * The log command for a put is this many bytes longer than the encoded PutRequest. The command adds a four-byte header and drops two
 * one-byte tags.
 */
const MORE_BYTES = 2;

/**
 * Converts an encoded PutRequest to a log command. Returns undefined if the request has more than a key and a value. The two formats are
 * almost the same (0a and 12 are protobuf tags):
 *
 *     request            0a key-length key 12 value-length value
 *     command       head(4) key-length key    value-length value
 *
 * This function copies the request, shifts the key by one byte to overwrite the value's tag, and writes the command's head in front.
 */
export function plainPutCommand(request: Uint8Array): Uint8Array | undefined {
  if (request[0] !== KEY_TAG) return undefined;
  const keyBytes = readVarint(request, 1, request.length);
  // Leave empty keys to the ordinary path, which rejects them.
  if (keyBytes <= 0) return undefined;
  const keyEnd = 1 + varintBytes(keyBytes) + keyBytes;
  if (request[keyEnd] !== VALUE_TAG) return undefined;
  const valueBytes = readVarint(request, keyEnd + 1, request.length);
  if (valueBytes < 0 || keyEnd + 1 + varintBytes(valueBytes) + valueBytes !== request.length) return undefined;
  const command = nodePlatform.allocate(request.length + MORE_BYTES);
  command.set(request, MORE_BYTES);
  command.copyWithin(PLAIN_PUT_HEAD.length, MORE_BYTES + 1, MORE_BYTES + keyEnd);
  for (let at = 0; at < PLAIN_PUT_HEAD.length; at++) command[at] = PLAIN_PUT_HEAD[at] as number;
  return command;
}

/** A put request that is waiting for its result. */
export class PlainPut implements PutWaiter {
  readonly #call: DirectCall;
  readonly #headers: Headers;

  constructor(call: DirectCall, headers: Headers) {
    this.#call = call;
    this.#headers = headers;
  }

  put(revision: number): void {
    this.#call.okEncoded(this.#headers.answer(revision));
  }

  done(result: Result<Response>): void {
    if (!result.ok) this.#call.fail(writeFailure(result));
    else if (result.value.kind === 'error') this.#call.fail(storeFailure(result.value.code));
    else if (result.value.kind === 'put') this.put(result.value.revision);
  }
}
