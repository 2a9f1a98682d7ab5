/** A difference shows every change, or says that it is cut. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Line, linesOf } from '../src/pages/keys/diff-lines.js';

function diff(before: string | Buffer, after: string | Buffer, zoom = 1): Line[] {
  const [left, right] = [before, after].map((value) => ({
    base64: Buffer.from(value).toString('base64'),
    ...(typeof value === 'string' && { text: value }),
  }));
  return linesOf(left, right, zoom);
}

function marked(lines: readonly Line[]): string[] {
  return lines.flatMap(({ parts }) => parts).flatMap(({ kind, text }) => (kind === 'marked' ? text : []));
}

function textsOf(lines: readonly Line[]): string[] {
  return lines.map(({ parts }) => parts.map(({ text }) => text).join(''));
}

function isCut(lines: readonly Line[]): boolean {
  return lines.some((line) => line.kind === 'cut' || line.parts.some(({ kind }) => kind === 'cut'));
}

test('both ends of a long line show their changes', () => {
  for (const middle of ['x'.repeat(600), '"k":1,'.repeat(30_000)]) {
    const lines = diff(`host=a;${middle};pw=old`, `host=b;${middle};pw=new`);
    assert.deepEqual([marked(lines), isCut(lines)], [['a', 'old', 'b', 'new'], false]);
  }
});

test('every change of a large binary value is shown', () => {
  const before = Buffer.from(Array.from({ length: 300_000 }, (_, at) => at % 251));
  const after = Buffer.from(before).fill(1, 10, 11).fill(2, 250_000, 250_001);
  assert.deepEqual(marked(diff(before, after)), ['0a', '01', '04', '02']);
});

test('a change of spacing in JSON is shown beside a change of a value', () => {
  assert.deepEqual(textsOf(diff('{"a": 1}', '{"a":2}')), ['{"a": 1}', '{"a":2}']);
  assert.deepEqual(textsOf(diff('{"a": 1}', '{"a": 2}')), ['{', '  "a": 1', '  "a": 2', '}']);
});

test('a difference that is too long is marked as cut, and a larger zoom shows all of it', () => {
  const pairs = [
    ['', 'line\n'.repeat(500)],
    ['a', 'b'.repeat(1000)],
    ['a,'.repeat(50), 'b,'.repeat(50)],
    ['a\nsame\n'.repeat(120), 'b\nsame\n'.repeat(120)],
  ] as const;
  for (const [before, after] of pairs) {
    assert.deepEqual([isCut(diff(before, after)), isCut(diff(before, after, 8))], [true, false]);
  }
});
