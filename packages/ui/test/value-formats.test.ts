/** Showing a value as JSON or hex must never change it. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import {
  bytesOfHex,
  formatsOf,
  formatValue,
  hexError,
  hexOf,
  indentJson,
  printableOf,
  withSpacingOf,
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
  assert.equal(withSpacingOf(compact, lines.join('\r\n').replace('[]', '[ \n]')), compact);
});

const space = fc.constantFrom('', '', ' ', '  ', '\t');
const scalar = fc.constantFrom('1', '1', '1.50', '-0', '1e400', '9007199254740993', 'null', '" , {\\\\"', '"\\u00e4ä"');
const padded = (inner: fc.Arbitrary<string>): fc.Arbitrary<string> =>
  fc.tuple(space, inner, space).map((parts) => parts.join(''));
const enclosed = (open: string, item: fc.Arbitrary<string>, close: string): fc.Arbitrary<string> =>
  fc.tuple(fc.array(item, { maxLength: 4 }), space).map(([items, end]) => open + items.join(',') + end + close);
const oneLineJson = fc.letrec<{ value: string }>((tie) => {
  const member = fc.tuple(padded(fc.constantFrom('"a"', '"b"')), tie('value')).map((pair) => pair.join(':'));
  return {
    value: padded(fc.oneof({ maxDepth: 3 }, scalar, enclosed('[', tie('value'), ']'), enclosed('{', member, '}'))),
  };
}).value;

test('editing indented JSON changes only the edited values, whatever the spacing was', () => {
  const edits = [
    (json: string) => json,
    (json: string) => json.replace('null', 'true'),
    (json: string) => json.replaceAll(/null|1\.50/g, (found) => (found === 'null' ? '1.50' : 'null')),
    (json: string) => json.replaceAll('"a"', '"b"'),
  ];
  const property = fc.property(oneLineJson, fc.constantFrom(...edits), (json, edit) => {
    assert.equal(withSpacingOf(json, edit(indentJson(json))), edit(json));
  });
  fc.assert(property, { numRuns: 500 });
});

test('restoring the spacing never changes what the edited JSON says', () => {
  const property = fc.property(oneLineJson, oneLineJson, (source, edited) => {
    assert.equal(indentJson(withSpacingOf(source, edited)), indentJson(edited));
  });
  fc.assert(property, { numRuns: 300 });
});

test('a member that is added or removed leaves the spaces of the others', () => {
  assert.equal(withSpacingOf(' { "a": [1,  2] } ', '{"a":[1,2],"b":3}'), ' { "a": [1,  2],  "b": 3 } ');
  assert.equal(withSpacingOf('{"a": 1}', '{"a":1,"b":2}'), '{"a": 1, "b": 2}');
  assert.equal(withSpacingOf('[1, 2 ,3 ]', '[2,3]'), '[2 ,3 ]');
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
  for (const text of ['{\r\n\t"a": 1\r\n}\r\n', '{"a":\n1}\n']) {
    assert.equal(formatValue({ base64: '', text }, 'json'), text);
  }
  assert.equal(formatValue({ base64: '', text: '{"a":1}' }, 'json'), '{\n  "a": 1\n}');
});

test('JSON on one line is indented despite a final newline, which an edit keeps', () => {
  const text = '{"a":1}\n';
  assert.equal(formatValue({ base64: '', text }, 'json'), '{\n  "a": 1\n}');
  assert.equal(withSpacingOf(text, '{\n  "a": 2\n}'), '{"a":2}\n');
});

test('a job value is rejected if it contains a number that would lose precision', () => {
  for (const json of ['{"id":9007199254740993}', '[-1e999]']) assert.match(problemOf(json) ?? '', /lose precision/);
  assert.equal(problemOf('[9007199254740991, 0.1, "9007199254740993"]'), undefined);
});

test('the text inside a binary value is shown line by line', () => {
  const envelope = 'k8s\0\n\x0f\x12\tConfigMap\x12\xab\x12\x12postgres://db/shop\x1a\0"\0';
  assert.equal(printableOf(Buffer.from(envelope, 'latin1')), 'ConfigMap\npostgres://db/shop');
  assert.equal(printableOf(Buffer.from('\0\x80ab\xff', 'latin1')), '');
  assert.equal(printableOf(Buffer.concat([Buffer.of(0xff), Buffer.from('héllo wörld')])), 'héllo wörld');
});
