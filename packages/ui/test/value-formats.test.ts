/** Showing a value as JSON or hex must never change it. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  bytesOfHex,
  compactJson,
  formatsOf,
  formatValue,
  hexError,
  hexOf,
  indentJson,
  printableOf,
} from '../src/pages/keys/formats.js';
import { problemOf } from '../src/pages/work/job-value.js';

test('reformatting JSON preserves numbers, escapes, key order and duplicate keys', () => {
  const compact = '{"2":1e400,"1":[-0.10,9007199254740993,{},[]],"1":"\\u00e4 \\" , {\\\\"}';
  const lines = [
    '{',
    '  "2": 1e400,',
    '  "1": [',
    '    -0.10,',
    '    9007199254740993,',
    '    {},',
    '    []',
    '  ],',
    '  "1": "\\u00e4 \\" , {\\\\"',
    '}',
  ];
  assert.equal(indentJson(compact), lines.join('\n'));
  assert.equal(compactJson(lines.join('\r\n').replace('[]', '[ \n]')), compact);
});

test('indenting deeply nested JSON increases its size only linearly', () => {
  assert.ok(indentJson(`${'['.repeat(3000)}${']'.repeat(3000)}`).length < 300_000);
});

test('hex encoding round-trips every byte, and decoding rejects an odd number of digits', () => {
  const bytes = Uint8Array.from({ length: 256 }, (_, byte) => byte);
  assert.deepEqual(bytesOfHex(hexOf(bytes)), bytes);
  assert.deepEqual(
    ['0a F1', '0a f', '0g'].map((text) => hexError(text) === undefined),
    [true, false, false],
  );
});

test('the initial display format of a value is chosen based on its content', () => {
  const best = ['{"a":1}', '12', '{"a"', 'a\tb\n', 'a\0'].map((text) => formatsOf({ base64: '', text })[0]);
  assert.deepEqual(best, ['json', 'text', 'text', 'text', 'hex']);
});

test('multi-line JSON keeps its original line endings and indentation', () => {
  for (const text of ['{\r\n\t"a": 1\r\n}\r\n', '{"a":1}\n']) {
    assert.equal(formatValue({ base64: '', text }, 'json'), text);
  }
  assert.equal(formatValue({ base64: '', text: '{"a":1}' }, 'json'), '{\n  "a": 1\n}');
});

test('a job value is rejected if it contains a number that would lose precision', () => {
  for (const json of ['{"id":9007199254740993}', '[-1e999]']) assert.match(problemOf(json) ?? '', /lose precision/);
  assert.equal(problemOf('[9007199254740991, 0.1, "9007199254740993"]'), undefined);
});

test('the text inside a binary value is shown line by line', () => {
  const envelope = 'k8s\0\n\x0f\x12\tConfigMap\x12\xab\x12\x12postgres://db/shop\x1a\0"\0';
  assert.equal(printableOf(envelope), 'ConfigMap\npostgres://db/shop');
  assert.equal(printableOf('\0\x80ab\xff'), '');
});
