/** Tests that our codecs and protobufjs agree on the wire format and the JSON, for random messages of every type. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { CODECS, type Codec, type JsonObject } from '../src/index.js';
import type { JsonPart } from '../src/serving.js';
import { FOREIGN, MESSAGE_NAMES, message } from './arbitrary.js';

const RUNS = 40;

/** Fields that Quorate's JSON codec writes even when they are 0, whereas protobufjs omits them. */
const SHOWN_AT_ZERO: Readonly<Record<string, readonly string[]>> = {
  'etcdserverpb.StatusResponse': ['dbSize', 'dbSizeInUse'],
  'etcdserverpb.HashResponse': ['hash'],
  'etcdserverpb.HashKVResponse': ['hash', 'compact_revision'],
};

function withoutZeros(name: string, json: JsonObject): JsonObject {
  const shown = SHOWN_AT_ZERO[name] ?? [];
  return Object.fromEntries(
    Object.entries(json).filter(([field, value]) => !shown.includes(field) || Number(value) !== 0),
  );
}

function textOf(parts: readonly JsonPart[]): string {
  return parts.map(({ bytes, isBase64 }) => Buffer.from(bytes).toString(isBase64 ? 'base64' : 'utf8')).join('');
}

for (const name of MESSAGE_NAMES) {
  test(`${name}: the binary encoding is compatible with protobufjs`, () => {
    const codec = CODECS.get(name) as Codec<unknown>;
    const type = FOREIGN.lookupType(name);
    fc.assert(
      fc.property(message(name), (original) => {
        const bytes = codec.encode(original);
        const json = withoutZeros(name, codec.toJson(original));
        assert.equal(textOf(codec.toJsonParts(original)), JSON.stringify(codec.toJson(original)));
        const theirs = type.encode(type.fromObject(json)).finish();
        assert.deepEqual(bytes, Uint8Array.from(theirs));
        const read = type.toObject(type.decode(bytes), { longs: String, enums: String, bytes: String });
        assert.deepEqual(read, json);
        const message = codec.decode(bytes);
        assert.deepEqual(codec.encode(message as object), bytes);
        assert.deepEqual(withoutZeros(name, codec.toJson(message as object)), json);
        assert.deepEqual(codec.fromJson(JSON.parse(JSON.stringify(json))), message);
      }),
      { numRuns: RUNS },
    );
  });
}
