/** The checks of keys and values, which the member and the client share. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runInNewContext } from 'node:vm';
import { checks } from '@quorate/store/arguments/store-checks';

const BYTE_CHECKS = [checks.textOrBytes, checks.uint8Array, checks.sharedBytes, checks.bytes];

test('a type error reports the type without revealing the value', () => {
  const rows = [
    [4711, 'a number'],
    [4711n, 'a bigint'],
    [Object('4711'), 'an object'],
    [new Error('4711'), 'an object'],
    [null, 'null'],
    [undefined, 'missing'],
  ] as const;
  for (const check of BYTE_CHECKS) {
    for (const [value, type] of rows) {
      assert.throws(() => check('value', value), { message: new RegExp(`^value is ${type}; expected `) });
    }
  }
});

test('a Uint8Array from any JavaScript realm is accepted as bytes, but similar types are rejected', () => {
  const lookalike = { length: 1, [Symbol.toStringTag]: 'Uint8Array' };
  for (const check of BYTE_CHECKS) {
    for (const value of [Buffer.of(7), runInNewContext('Uint8Array.of(7)')]) assert.equal(check('value', value)[0], 7);
    for (const value of [Int8Array.of(7), Uint8ClampedArray.of(7), new DataView(new ArrayBuffer(1)), lookalike]) {
      assert.throws(() => check('value', value), { kind: 'invalid' });
    }
  }
});
