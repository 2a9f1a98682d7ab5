/** Tests how the new value is computed for a put request that has a `change` field. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { type Computation, updatedValue } from '../src/updates.js';

function update(computation: Computation, present: string | undefined, operand: string): string {
  const before = present === undefined ? undefined : Buffer.from(present);
  const value = updatedValue(computation, before, Buffer.from(operand));
  return typeof value === 'string' ? `refused: ${value}` : Buffer.from(value).toString();
}

test('an increment adds two integers and rejects non-integer values', () => {
  assert.equal(update('increment', undefined, '5'), '5');
  assert.equal(update('increment', '41', '1'), '42');
  assert.equal(update('increment', '3', '-3'), '0');
  assert.equal(update('increment', '9007199254740990', '1'), '9007199254740991');
  const refused = 'refused: not-a-number';
  for (const present of ['', ' 1', '1 ', '1.5', '1e3', '0x1', 'one', '9007199254740992', '9'.repeat(99)]) {
    assert.equal(update('increment', present, '1'), refused, present);
    assert.equal(update('increment', '1', present), refused, present);
  }
  assert.equal(update('increment', '9007199254740991', '1'), refused);
});

test('a merge produces the expected results for the examples in RFC 7396', () => {
  for (const [target, patch, result] of [
    ['{"a":"b"}', '{"a":"c"}', '{"a":"c"}'],
    ['{"a":"b"}', '{"b":"c"}', '{"a":"b","b":"c"}'],
    ['{"a":"b"}', '{"a":null}', '{}'],
    ['{"a":"b","b":"c"}', '{"a":null}', '{"b":"c"}'],
    ['{"a":["b"]}', '{"a":"c"}', '{"a":"c"}'],
    ['{"a":"c"}', '{"a":["b"]}', '{"a":["b"]}'],
    ['{"a":{"b":"c"}}', '{"a":{"b":"d","c":null}}', '{"a":{"b":"d"}}'],
    ['{"a":[{"b":"c"}]}', '{"a":[1]}', '{"a":[1]}'],
    ['["a","b"]', '["c","d"]', '["c","d"]'],
    ['{"a":"b"}', '["c"]', '["c"]'],
    ['{"a":"foo"}', 'null', 'null'],
    ['{"a":"foo"}', '"bar"', '"bar"'],
    ['{"e":null}', '{"a":1}', '{"e":null,"a":1}'],
    ['[1,2]', '{"a":"b","c":null}', '{"a":"b"}'],
    ['{}', '{"a":{"bb":{"ccc":null}}}', '{"a":{"bb":{}}}'],
  ] as const) {
    assert.equal(update('merge', target, patch), result);
  }
});

test('a merge preserves the original text of unchanged values', () => {
  const stored = ' { "id" : 12345678901234567890 , "x" : [ 1.50, "}" ] , "\\u0061" : 1, "__proto__": {"é": 2} } ';
  assert.equal(
    update('merge', stored, '{"a":2,"__proto__":{"n":1e400}}'),
    '{"id":12345678901234567890,"x":[ 1.50, "}" ],"\\u0061":2,"__proto__":{"é":2,"n":1e400}}',
  );
  assert.equal(update('merge', undefined, '{"a":{"b":null}}'), '{"a":{}}');
});

test('a merge rejects invalid or too deeply nested JSON', () => {
  for (const wrong of ['', '{', 'text', '{"a":1,}', '"\u0001"', `${'['.repeat(1001)}${']'.repeat(1001)}`, '\uFEFF{}']) {
    assert.equal(update('merge', wrong, '{}'), 'refused: not-json', wrong.slice(0, 9));
    assert.equal(update('merge', '{}', wrong), 'refused: not-json', wrong.slice(0, 9));
  }
  assert.equal(updatedValue('merge', Uint8Array.of(0x22, 0xff, 0x22), Buffer.from('{}')), 'not-json');
  const deep = `${'{"a":'.repeat(1000)}1${'}'.repeat(1000)}`;
  assert.equal(update('merge', deep, deep), deep);
});

/** Reference implementation of JSON Merge Patch: a direct translation of the pseudocode in RFC 7396. */
function mergePatch(target: unknown, patch: unknown): unknown {
  if (typeof patch !== 'object' || patch === null || Array.isArray(patch)) return patch;
  const isObject = typeof target === 'object' && target !== null && !Array.isArray(target);
  const result = new Map(isObject ? Object.entries(target) : []);
  for (const [name, value] of Object.entries(patch)) {
    if (value === null) result.delete(name);
    else result.set(name, mergePatch(result.get(name), value));
  }
  return Object.fromEntries(result);
}

test('a merge matches the RFC 7396 algorithm regardless of whitespace', () => {
  const anyJson = fc.oneof(
    fc.jsonValue({ maxDepth: 4 }),
    fc.dictionary(fc.constantFrom('a', 'b', 'c"'), fc.jsonValue()),
  );
  const anySpace = fc.constantFrom(undefined, 1, '\t');
  fc.assert(
    fc.property(anyJson, anyJson, anySpace, anySpace, (target, patch, space, other) => {
      const merged = update('merge', JSON.stringify(target, null, space), JSON.stringify(patch, null, other));
      const expected = JSON.stringify(
        mergePatch(JSON.parse(JSON.stringify(target)), JSON.parse(JSON.stringify(patch))),
      );
      assert.deepEqual(JSON.parse(merged), JSON.parse(expected));
    }),
  );
});
