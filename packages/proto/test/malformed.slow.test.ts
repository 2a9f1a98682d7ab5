/** Decoders reject malformed bytes quickly and with little memory, and throw a ProtoError that gives the reason. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { corruptedCopy } from '@quorate/testkit';
import * as fc from 'fast-check';
import {
  CODECS,
  type Codec,
  KeyValue,
  LeaseKeepAliveRequest,
  MAX_DEPTH,
  MemberAddRequest,
  ProtoError,
  PutRequest,
  RangeRequest,
  RequestOp,
  TxnRequest,
  WatchCreateRequest,
} from '../src/index.js';
import { MESSAGE_NAMES, message } from './arbitrary.js';

const bytes = (hex: string): Uint8Array => Uint8Array.from(Buffer.from(hex.replaceAll(' ', ''), 'hex'));

const refused = (codec: Codec<unknown>, hex: string, reason: RegExp): void => {
  assert.throws(
    () => codec.decode(bytes(hex)),
    (error) => error instanceof ProtoError && reason.test(error.message),
    hex,
  );
};

test('a message truncated in the middle of a field is rejected', () => {
  for (const hex of ['0a', '0a 05 61', '18', '18 80', '0a ff ff ff ff 0f 61', '80', '39 00 00', '3d 00', '3a 7f']) {
    refused(PutRequest, hex, /^the message is truncated at byte \d+, in the middle of a field$/);
  }
});

test('a nested message that extends past the end of its parent is rejected', () => {
  // The bytes encode a transaction: success { request_put { key: "abc" } }. The `success` field wrongly declares a
  // length of 4, although its content takes 7 bytes.
  refused(TxnRequest, '12 04 12 05 0a 03 61 62 63', /truncated at byte 6/);
  refused(TxnRequest, '12 03 12 03 0a', /truncated/);
});

test('a varint longer than ten bytes or 64 bits is rejected', () => {
  refused(PutRequest, '18 ff ff ff ff ff ff ff ff ff ff 01', /varint exceeds/);
  refused(PutRequest, '18 ff ff ff ff ff ff ff ff ff 02', /varint exceeds 64 bits/);
  refused(PutRequest, '18 80 80 80 80 80 80 80 80 80 80 00', /varint exceeds 64 bits/);
});

test('varints with redundant bytes are accepted', () => {
  assert.equal(PutRequest.decode(bytes('18 81 80 80 80 80 80 80 80 80 00')).lease, 1n);
  assert.equal(RangeRequest.decode(bytes('98 00 81 00')).limit, 1);
  assert.equal(RangeRequest.decode(bytes('18 ff ff ff ff ff ff ff ff ff 01')).limit, -1);
});

test('a known field with the wrong wire type is rejected', () => {
  refused(PutRequest, '08 01', /^wrong wire type 0 for field 1$/);
  refused(PutRequest, '1a 00', /^wrong wire type 2 for field 3$/);
  refused(RequestOp, '08 01', /^wrong wire type 0 for field 1/);
});

test('protobuf groups, unknown wire types and field number 0 are rejected', () => {
  refused(PutRequest, '3b 3c', /^field 7 has unsupported wire type 3 \(group or unknown\)$/);
  refused(PutRequest, '3c', /wire type 4/);
  refused(PutRequest, '3e', /wire type 6/);
  refused(PutRequest, '3f', /wire type 7/);
  refused(PutRequest, '02 00', /number 0/);
  refused(PutRequest, '80 80 80 80 10 00', /field number exceeds/);
});

test('a string that is not valid UTF-8 is rejected', () => {
  refused(MemberAddRequest, '0a 01 ff', /not valid UTF-8/);
  refused(MemberAddRequest, '0a 03 ed a0 80', /not valid UTF-8/);
});

test('unknown fields of every wire type are ignored', () => {
  const known = PutRequest.encode({ key: Uint8Array.of(1) });
  for (const unknown of ['38 96 01', '39 0000000000000000', '3a 03 616263', '3d 00000000', 'fa ff ff ff 0f 00']) {
    assert.deepEqual(PutRequest.decode(Uint8Array.of(...bytes(unknown), ...known)), PutRequest.decode(known));
  }
});

/** Encodes a length-delimited field of up to 16 KiB. */
const field = (tag: number, inner: Uint8Array): Uint8Array => {
  const length = inner.length < 128 ? [inner.length] : [(inner.length & 127) | 128, inner.length >>> 7];
  return Uint8Array.of(tag, ...length, ...inner);
};

test('transactions can be nested up to the depth limit, but no deeper', () => {
  let levels = TxnRequest.encode({});
  // Each nested transaction adds two levels of messages: a RequestOp and the TxnRequest inside it.
  for (let depth = 0; depth < MAX_DEPTH; depth += 2) {
    levels = TxnRequest.encode({ success: [{ requestTxn: TxnRequest.decode(levels) }] });
  }
  assert.doesNotThrow(() => TxnRequest.decode(levels));
  const writerRefuses = { success: [{ requestTxn: TxnRequest.decode(levels) }] };
  assert.throws(() => TxnRequest.encode(writerRefuses), RangeError);
  assert.throws(() => TxnRequest.toJson(writerRefuses), RangeError);
  assert.throws(() => TxnRequest.toJson(writerRefuses), new RegExp(`nested deeper than ${MAX_DEPTH}`));
  const deeper = field(0x12, field(0x22, levels));
  assert.throws(
    () => TxnRequest.decode(deeper),
    new RegExp(`^ProtoError: messages are nested deeper than ${MAX_DEPTH} levels$`),
  );
});

test('a decoding error does not affect the decoding of the next message', () => {
  refused(TxnRequest, '12 03 12 03 0a', /truncated/);
  assert.throws(() => TxnRequest.encode({ success: [{ requestPut: { lease: 2n ** 64n } }] }), RangeError);
  assert.equal(LeaseKeepAliveRequest.decode(LeaseKeepAliveRequest.encode({ ID: 5n })).ID, 5n);
});

test('both packed and unpacked enums are decoded', () => {
  assert.deepEqual(WatchCreateRequest.decode(bytes('28 01 28 00 2a 02 01 05')).filters, [
    'NODELETE',
    'NOPUT',
    'NODELETE',
    5,
  ]);
  assert.deepEqual(
    WatchCreateRequest.encode({ filters: ['NODELETE', -1] }),
    bytes('2a 0b 01 ff ff ff ff ff ff ff ff ff 01'),
  );
  refused(WatchCreateRequest, '2a 01 80', /truncated/);
});

test('the last field wins when the input sets several fields of the same oneof', () => {
  const put = RequestOp.encode({ requestPut: { key: Uint8Array.of(1), lease: 3n } });
  const range = RequestOp.encode({ requestRange: { limit: 2 } });
  const again = RequestOp.encode({ requestPut: { lease: 4n } });
  assert.equal(RequestOp.decode(Uint8Array.of(...put, ...range)).requestPut, undefined);
  assert.equal(RequestOp.decode(Uint8Array.of(...put, ...range)).requestRange?.limit, 2);
  assert.deepEqual(RequestOp.decode(Uint8Array.of(...put, ...again)).requestPut, {
    ...PutRequest.create(),
    key: Uint8Array.of(1),
    lease: 4n,
  });
});

test('byte fields are views into the input, even if the input is a Buffer slice', () => {
  const input = Buffer.from([99, ...PutRequest.encode({ key: Uint8Array.of(1, 2) })]).subarray(1);
  const { key } = PutRequest.decode(input);
  assert.equal(key.buffer, input.buffer);
  assert.equal(Object.getPrototypeOf(key), Uint8Array.prototype);
  assert.deepEqual(key, Uint8Array.of(1, 2));
});

test('integers above 2^53 are rounded in `number` fields but exact in `bigint` fields', () => {
  const most = bytes('10 ff ff ff ff ff ff ff ff 7f 30 ff ff ff ff ff ff ff ff 7f');
  const pair = KeyValue.decode(most);
  assert.equal(pair.createRevision, 2 ** 63);
  assert.equal(pair.lease, 2n ** 63n - 1n);
  assert.deepEqual(KeyValue.encode(pair), most, 'the largest int64 is written as it came');
  assert.equal(KeyValue.toJson(pair)['create_revision'], '9223372036854775807');
  const least = bytes('10 80 80 80 80 80 80 80 80 80 01');
  assert.equal(KeyValue.decode(least).createRevision, -(2 ** 63));
  assert.deepEqual(KeyValue.encode(KeyValue.decode(least)), least);
});

/** Decodes the input. Any error other than a ProtoError fails the test. */
function attempt(codec: Codec<unknown>, input: Uint8Array): void {
  try {
    codec.decode(input);
  } catch (error) {
    assert.ok(error instanceof ProtoError, String(error));
  }
}

for (const name of MESSAGE_NAMES) {
  const codec = CODECS.get(name) as Codec<unknown>;
  test(`${name}: arbitrary bytes either decode or throw a ProtoError`, () => {
    fc.assert(
      fc.property(fc.uint8Array({ maxLength: 64 }), (input) => attempt(codec, input)),
      { numRuns: 60 },
    );
    fc.assert(
      fc.property(message(name), fc.nat(), fc.nat({ max: 255 }), (original, at, value) => {
        const input = codec.encode(original);
        if (input.length > 0) input[at % input.length] = value;
        attempt(codec, input);
      }),
      { numRuns: 30 },
    );
  });
}

test('a message with arbitrary field values either round-trips or is rejected', () => {
  for (const name of MESSAGE_NAMES) {
    const codec = CODECS.get(name) as Codec<unknown>;
    fc.assert(
      fc.property(message(name), fc.nat(), fc.nat(), (original, where, what) => {
        let bytes: Uint8Array;
        try {
          bytes = codec.encode(corruptedCopy(original, where, what));
        } catch {
          return;
        }
        const read = codec.decode(bytes) as object;
        assert.deepEqual(codec.decode(codec.encode(read)), read);
      }),
      { numRuns: 100 },
    );
  }
});

test('a 1 MiB message made of empty nested messages can be decoded', () => {
  const input = new Uint8Array(1_048_576);
  for (let at = 0; at < input.length; at += 2) input[at] = 0x12;
  assert.equal(TxnRequest.decode(input).success.length, input.length / 2);
});
