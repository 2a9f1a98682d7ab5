/** Tests the protobuf writer: multiple messages, gRPC framing, buffer growth, and messages that cannot be encoded. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import {
  CODECS,
  type Codec,
  CompactionRequest,
  Compare,
  KeyValue,
  MessageTooLargeError,
  PutRequest,
  PutResponse,
  RangeResponse,
  RequestOp,
  TxnResponse,
  WatchResponse,
  Writer,
} from '../src/index.js';
import { MESSAGE_NAMES, message } from './arbitrary.js';

test('a message of more than 2^31 - 1 bytes is refused before the writer allocates memory', () => {
  const value = { length: 2 ** 31 } as Uint8Array;
  const writer = new Writer();
  KeyValue.encodeInto(writer, { version: 1 });
  const before = writer.copy();
  assert.throws(() => KeyValue.encodeInto(writer, { version: 2, value }), MessageTooLargeError);
  assert.deepEqual(writer.copy(), before);
  assert.throws(() => RangeResponse.encode({ kvs: [{ value }] }), MessageTooLargeError);
  assert.deepEqual(KeyValue.decode(KeyValue.encode({ version: 3 })).version, 3);
});

test('a writer can hold several messages, each with its own gRPC length prefix', () => {
  fc.assert(
    fc.property(fc.array(message('etcdserverpb.TxnResponse'), { maxLength: 5 }), (messages) => {
      const writer = new Writer(1);
      for (const each of messages) {
        const start = writer.beginFrame();
        TxnResponse.encodeInto(writer, each);
        writer.endFrame(start);
      }
      const bytes = writer.take();
      assert.equal(writer.length, 0);
      let at = 0;
      for (const each of messages) {
        const view = new DataView(bytes.buffer, bytes.byteOffset + at);
        const length = view.getUint32(1);
        assert.equal(view.getUint8(0), 0);
        assert.deepEqual(bytes.slice(at + 5, at + 5 + length), TxnResponse.encode(each));
        at += 5 + length;
      }
      assert.equal(at, bytes.length);
    }),
  );
});

test('nested messages are encoded correctly at the size boundaries of the varint length prefix', () => {
  for (const around of [0, 100, 127, 128, 16_383, 16_384, 2_097_151, 2_097_152]) {
    for (let length = Math.max(0, around - 24); length < around + 4; length += 1) {
      const value = new Uint8Array(length).fill(length);
      const bytes = RangeResponse.encode({ kvs: [{ value, version: 1 }], count: 1 });
      const { kvs, count } = RangeResponse.decode(bytes);
      assert.equal(count, 1);
      assert.ok(Buffer.from(value).equals(kvs[0]?.value ?? new Uint8Array(1)), String(length));
    }
  }
});

test('later writes do not modify bytes already taken from the writer', () => {
  const writer = new Writer();
  PutRequest.encodeInto(writer, { key: Uint8Array.of(1) });
  const taken = writer.take();
  PutRequest.encodeInto(writer, { key: Uint8Array.of(2) });
  assert.deepEqual(PutRequest.decode(taken).key, Uint8Array.of(1));
  assert.deepEqual(PutRequest.decode(writer.view()).key, Uint8Array.of(2));
  writer.clear();
  writer.raw(Uint8Array.of(7));
  assert.deepEqual(writer.copy(), Uint8Array.of(7));
});

test('a writer is left unchanged when a message fails to encode', () => {
  const writer = new Writer();
  PutRequest.encodeInto(writer, { key: Uint8Array.of(1) });
  const before = writer.copy();
  const impossible: (() => void)[] = [
    () => PutRequest.encodeInto(writer, { key: Uint8Array.of(2), lease: 2n ** 63n }),
    () => PutResponse.encodeInto(writer, { header: { clusterId: -1n } }),
    () => KeyValue.encodeInto(writer, { version: 1.5 }),
    () => KeyValue.encodeInto(writer, { version: 2 ** 64 }),
    () => KeyValue.encodeInto(writer, { version: Number.NaN }),
    () => CompactionRequest.encodeInto(writer, { revision: Number.NaN }),
    () => PutResponse.encodeInto(writer, { header: { raftTerm: -1 } }),
    () => RequestOp.encodeInto(writer, { requestPut: {}, requestRange: {} }),
    () => Compare.encodeInto(writer, { version: 0, modRevision: 0 }),
    () => WatchResponse.encodeInto(writer, { events: [{ type: 2 ** 31 }] }),
  ];
  for (const encode of impossible) {
    assert.throws(encode, RangeError);
    assert.deepEqual(writer.copy(), before);
  }
  assert.throws(() => writer.truncate(before.length + 1), RangeError);
});

test('encoding a message in parts yields the same bytes without copying long byte strings', () => {
  fc.assert(
    fc.property(
      fc.constantFrom(...MESSAGE_NAMES).chain((name) => fc.tuple(fc.constant(name), message(name))),
      fc.nat(4),
      ([name, each], min) => {
        const codec = CODECS.get(name) as Codec<unknown>;
        const writer = new Writer(1, min + 1);
        codec.encodeInto(writer, each);
        assert.deepEqual(Uint8Array.from(Buffer.concat(writer.takeParts())), codec.encode(each));
        assert.equal(writer.hasReferences, false);
      },
    ),
    { numRuns: 400 },
  );
  const value = new Uint8Array(20_000);
  const writer = new Writer(1, 16_384);
  RangeResponse.encodeInto(writer, { kvs: [{ value }, { value: value.subarray(1) }], count: 1 });
  const parts = writer.takeParts();
  assert.equal(parts.filter((part) => part.buffer === value.buffer).length, 2);
  assert.ok(parts.reduce((bytes, part) => bytes + (part.buffer === value.buffer ? 0 : part.length), 0) < 30);
});

test('a zero-copy writer is left unchanged when a message fails to encode', () => {
  const writer = new Writer(1, 2);
  KeyValue.encodeInto(writer, { value: Uint8Array.of(1, 2, 3) });
  assert.throws(() => KeyValue.encodeInto(writer, { value: Uint8Array.of(4, 5, 6), lease: 2n ** 70n }), RangeError);
  assert.deepEqual(KeyValue.decode(Buffer.concat(writer.takeParts())).value, Uint8Array.of(1, 2, 3));
  assert.throws(() => KeyValue.encodeInto(writer, { value: { length: 2 ** 31 } as Uint8Array }), MessageTooLargeError);
});
