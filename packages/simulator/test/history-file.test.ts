/** Tests the checking of history files: parsing, rejecting malformed lines and detecting violations. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { HistoryFormatError, judgeHistory, readHistory } from '../src/index.js';

interface Line {
  readonly [field: string]: unknown;
}

function line(fields: Line): string {
  return JSON.stringify({ client: 1, key: 'k', outcome: 'ok', ...fields });
}

const WRITTEN = line({ kind: 'put', value: 'a', invokedMs: 1, endedMs: 2, existed: false });

function violations(...lines: readonly string[]): readonly string[] {
  return judgeHistory(readHistory(lines.join('\n'))).violations;
}

test('a history file is checked per key, regardless of line order', () => {
  const read = line({ kind: 'get', found: 'a', invokedMs: 3, endedMs: 4 });
  const other = line({ kind: 'get', key: 'other', found: null, invokedMs: 3, endedMs: 4 });
  const judged = judgeHistory(readHistory(`${read}\n\n${other}\n${WRITTEN}\n`));
  assert.deepEqual(judged, { operations: 3, keys: 2, violations: [] });
});

test('the checker detects stale reads, lost writes and other impossible results', () => {
  const later = line({ kind: 'put', value: 'b', invokedMs: 3, endedMs: 4, existed: true });
  const at = { invokedMs: 5, endedMs: 6 };
  assert.match(
    violations(WRITTEN, later, line({ kind: 'get', found: 'a', ...at })).join(),
    /^no linearizable order explains .*get k: found a/,
  );
  assert.equal(violations(WRITTEN, line({ kind: 'get', found: null, ...at })).length, 1);
  assert.equal(violations(WRITTEN, line({ kind: 'get', found: 'c', ...at })).length, 1);
  assert.equal(violations(WRITTEN, line({ kind: 'swap', expected: null, value: 'c', swapped: true, ...at })).length, 1);
  assert.equal(violations(WRITTEN, line({ kind: 'swap', expected: 'a', value: 'c', swapped: false, ...at })).length, 1);
  assert.deepEqual(violations(WRITTEN, line({ kind: 'swap', expected: null, value: 'c', swapped: false, ...at })), []);
});

test('the checker validates the "existed" field of put and delete responses', () => {
  const at = { invokedMs: 3, endedMs: 4 };
  assert.deepEqual(violations(WRITTEN, line({ kind: 'delete', existed: true, ...at })), []);
  assert.equal(violations(WRITTEN, line({ kind: 'delete', existed: false, ...at })).length, 1);
  assert.equal(violations(line({ kind: 'put', value: 'a', existed: true, ...at })).length, 1);
  // The next put has an unknown outcome, and no read sees its value. The history is still valid: the delete reports
  // that the key existed, which shows that the put took effect.
  const unknown = line({ kind: 'put', value: 'u', outcome: 'unknown', invokedMs: 1 });
  assert.deepEqual(violations(unknown, line({ kind: 'delete', existed: true, ...at })), []);
});

test('revisions are checked only for responses that include them', () => {
  const write = line({ kind: 'put', value: 'a', revision: 7, invokedMs: 1, endedMs: 2 });
  const read = { kind: 'get', key: 'other', found: null, invokedMs: 3, endedMs: 4 };
  assert.deepEqual(violations(write, line(read)), []);
  assert.deepEqual(violations(write, line({ ...read, revision: 7 })), []);
  assert.match(
    violations(write, line({ ...read, revision: 6 })).join(),
    /has a stale revision: it started after the end of/,
  );
});

test('a malformed history file is rejected with the line number and reason', () => {
  const cases: readonly (readonly [string, RegExp])[] = [
    ['{', /^line 2: invalid JSON/],
    ['5', /^line 2: expected a JSON object/],
    [line({ kind: 'watch', invokedMs: 1, endedMs: 2 }), /^line 2: field "kind" must be one of get, put, delete, swap/],
    [line({ kind: 'get', found: 'a', endedMs: 2 }), /^line 2: field "invokedMs" must be a number/],
    [line({ kind: 'get', found: 'a', invokedMs: 1 }), /^line 2: field "endedMs" must be a number/],
    [
      line({ kind: 'get', found: 'a', invokedMs: 2, endedMs: 1 }),
      /^line 2: "endedMs" must not be less than "invokedMs"/,
    ],
    [
      line({ kind: 'get', invokedMs: 1, endedMs: 2 }),
      /^line 2: a get operation with outcome "ok" requires the "found" field/,
    ],
    [line({ kind: 'put', invokedMs: 1, endedMs: 2 }), /^line 2: a put operation requires the "value" field/],
    [
      line({ kind: 'swap', value: 'a', invokedMs: 1, endedMs: 2 }),
      /^line 2: a swap operation with outcome "ok" requires the "swapped" field/,
    ],
    [
      line({ kind: 'put', value: 'a', outcome: 'fine', invokedMs: 1, endedMs: 2 }),
      /^line 2: field "outcome" must be one of/,
    ],
    [
      line({ kind: 'delete', existed: 'no', invokedMs: 1, endedMs: 2 }),
      /^line 2: field "existed" must be true or false/,
    ],
    [
      JSON.stringify({ kind: 'delete', outcome: 'ok', invokedMs: 1, endedMs: 2 }),
      /^line 2: the "key" field is required/,
    ],
  ];
  for (const [text, message] of cases) {
    assert.throws(
      () => readHistory(`${WRITTEN}\n${text}`),
      (error) => error instanceof HistoryFormatError && message.test(error.message),
      text,
    );
  }
});

test('the checker allows two deletes of a missing key to return the same revision', () => {
  const deletion = { key: 'a', kind: 'delete', outcome: 'ok', existed: false, revision: 5 };
  const lines = [1, 3].map((invokedMs) => JSON.stringify({ ...deletion, invokedMs, endedMs: invokedMs + 1 }));
  assert.deepEqual(judgeHistory(readHistory(lines.join('\n'))).violations, []);
});
