/** The byte-level fast path for reads must give the same results as the path that decodes messages. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { MemberExecutor } from '@quorate/member';
import { RangeRequest, RangeResponse } from '@quorate/proto';
import * as fc from 'fast-check';
import { Headers } from '../../../src/etcd/common/header.js';
import { rangeMessage, rangeOperation } from '../../../src/etcd/common/translate.js';
import { parsePlainGet, respondToPlainGet } from '../../../src/etcd/kv/plain-get.js';

/**
 * Returns whether the request takes the fast path. If it does, also asserts that the fast and ordinary paths parse it
 * identically.
 */
function isPlain(bytes: Uint8Array): boolean {
  const get = parsePlainGet(bytes);
  if (get === undefined) return false;
  const request = RangeRequest.decode(bytes);
  assert.deepEqual(get, { operation: rangeOperation(request), isSerializable: request.serializable });
  return true;
}

test('only a get with a short key and no options takes the fast path', () => {
  const options = [
    { limit: 1 },
    { revision: 1 },
    { keysOnly: true },
    { countOnly: true },
    { rangeEnd: Uint8Array.of(0) },
  ];
  for (const length of [0, 1, 2, 127, 128, 300]) {
    for (const serializable of [false, true]) {
      const request = { key: new Uint8Array(length).fill(0xf8), serializable };
      assert.equal(isPlain(RangeRequest.encode(request)), length > 0 && length < 128);
      for (const option of options) assert.equal(isPlain(RangeRequest.encode({ ...request, ...option })), false);
    }
  }
});

test('malformed reads never take the fast path', () => {
  const rest = fc.array(fc.constantFrom(0, 1, 2, 0x0a, 0x38, 0x81), { maxLength: 6 });
  const taken = fc.sample(rest, { numRuns: 3_000, seed: 18 }).filter((bytes) => isPlain(Uint8Array.of(0x0a, ...bytes)));
  assert.ok(taken.length > 0);
});

test('the optimized and general encoders produce identical get responses', () => {
  const number = fc.constantFrom(1, 127, 128, 2 ** 31, Number.MAX_SAFE_INTEGER);
  const keyValue = fc.record({
    key: fc.constantFrom(1, 49, 127).map((length) => '\xff'.repeat(length)),
    value: fc.constantFrom(0, 1, 127, 128, 4_095, 4_096).map((length) => new Uint8Array(length).fill(7)),
    createRevision: number,
    modRevision: number,
    version: number,
    lease: fc.constantFrom(0n, 0n, -5n),
  });
  fc.assert(
    fc.property(number, fc.array(keyValue, { maxLength: 1 }), (revision, keyValues) => {
      const header = { clusterId: revision, memberId: revision, revision, raftTerm: revision };
      const headers = new Headers({ header } as unknown as MemberExecutor);
      const response = { kind: 'range', revision, keyValues, more: false, count: keyValues.length } as const;
      const sent: Buffer[] = [];
      respondToPlainGet(response, headers, {
        ok: (message) => sent.push(Buffer.from(RangeResponse.encode(message as RangeResponse))),
        okEncoded: (bytes) => sent.push(Buffer.from(bytes)),
      });
      assert.deepEqual(sent, [Buffer.from(RangeResponse.encode(rangeMessage(response, headers.now())))]);
    }),
    { numRuns: 1_000, seed: 18 },
  );
});
