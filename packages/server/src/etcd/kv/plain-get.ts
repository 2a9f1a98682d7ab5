/**
 * Fast path for the most common read: a single key, with no option except `serializable`. It reads and writes protobuf
 * bytes directly and creates no message objects.
 *
 * In these layouts, each hexadecimal byte before a name is that field's protobuf tag. Parentheses enclose the nested
 * KeyValue message.
 *
 *     request   0a key-length key, followed by 38 01 (serializable = true) if the read is serializable
 *     response  header | 12 length ( 0a key | 10 create_revision | 18 mod_revision | 20 version | 2a value ) | 20 count
 *
 * The general protobuf codec decodes all other requests. It also encodes the response if the key has a lease, or if the
 * value is empty or has at least REFERENCED_BYTES_MIN bytes. Tests compare the fast path with the general codec.
 */

import { varintBytes, writeVarint } from '@quorate/common/integers';
import { nodePlatform } from '@quorate/io/node';
import type { KeyValue, RangeOperation, RangeResponse } from '@quorate/state-machine';
import type { Headers } from '../common/header.js';
import { type DirectCall, REFERENCED_BYTES_MIN } from '../common/service.js';
import { rangeMessage } from '../common/translate.js';

const KEY = 0x0a;
const SERIALIZABLE = 0x38;
const KVS = 0x12;
const CREATE_REVISION = 0x10;
const MOD_REVISION = 0x18;
const VERSION = 0x20;
const VALUE = 0x2a;
const COUNT = 0x20;
/** Maximum key size whose length prefix fits in one byte. */
const KEY_BYTES_MAX = 0x7f;
/** Maximum size of a response without its key and value, that is, of the header, tags, lengths and numbers. */
const OTHER_BYTES_MAX = 128;

/** Buffer for encoding responses. It is safe to reuse, because gRPC copies each response. */
const memory = new ArrayBuffer(REFERENCED_BYTES_MIN + KEY_BYTES_MAX + OTHER_BYTES_MAX);
const responseBuffer = new Uint8Array(memory);

export interface PlainGet {
  readonly operation: RangeOperation;
  readonly isSerializable: boolean;
}

/** Parses an encoded RangeRequest. Returns undefined if the request does not qualify for the fast path. */
export function parsePlainGet(request: Uint8Array): PlainGet | undefined {
  const keyBytes = request[1] ?? 0;
  if (request[0] !== KEY || keyBytes === 0 || keyBytes > KEY_BYTES_MAX) return undefined;

  const keyEnd = 2 + keyBytes;
  const isSerializable = request.length === keyEnd + 2 && request[keyEnd] === SERIALIZABLE && request[keyEnd + 1] === 1;
  if (!isSerializable && request.length !== keyEnd) return undefined;

  const operation: RangeOperation = {
    kind: 'range',
    key: nodePlatform.latin1(request, 2, keyEnd),
    rangeEnd: undefined,
    limit: 0,
    revision: 0,
    sortOrder: 'none',
    sortTarget: 'key',
    keysOnly: false,
    countOnly: false,
    minModRevision: 0,
    maxModRevision: 0,
    minCreateRevision: 0,
    maxCreateRevision: 0,
  };
  return { operation, isSerializable };
}

/** Encodes and sends the result of a fast-path read. */
export function respondToPlainGet(
  response: RangeResponse,
  headers: Headers,
  call: Pick<DirectCall, 'ok' | 'okEncoded'>,
): void {
  const header = headers.encodeEmptyResponse(response.revision);
  if (response.keyValues.length === 0) {
    call.okEncoded(header);
    return;
  }

  const { key, createRevision, modRevision, version, value, lease } = response.keyValues[0] as KeyValue;
  if (lease !== 0n || value.length === 0 || value.length >= REFERENCED_BYTES_MIN) {
    call.ok(rangeMessage(response, headers.now(response.revision)));
    return;
  }

  const numberBytes = 3 + varintBytes(createRevision) + varintBytes(modRevision) + varintBytes(version);
  const valueBytes = 1 + varintBytes(value.length) + value.length;
  responseBuffer.set(header);
  let at = writeField(header.length, KVS, 2 + key.length + numberBytes + valueBytes);
  at = writeField(at, KEY, key.length);
  at += nodePlatform.writeLatin1(key, responseBuffer, at);
  at = writeField(at, CREATE_REVISION, createRevision);
  at = writeField(at, MOD_REVISION, modRevision);
  at = writeField(at, VERSION, version);
  at = writeField(at, VALUE, value.length);
  responseBuffer.set(value, at);

  call.okEncoded(new Uint8Array(memory, 0, writeField(at + value.length, COUNT, 1)));
}

/** Writes a tag and a number or length. Returns the offset after them. */
function writeField(at: number, tag: number, number: number): number {
  responseBuffer[at] = tag;
  return writeVarint(responseBuffer, at + 1, number);
}
