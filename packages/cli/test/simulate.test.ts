/** Tests the encodings of the file that `quorate simulate --check-history` reads. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { test } from 'node:test';
import { quorate } from '@quorate/testkit/servers/command-line';

test('simulate --check-history reads UTF-8 from Windows and rejects Latin-1 with a clear error', async (t) => {
  const dir = mkdtempSync(path.join(tmpdir(), 'quorate-history-'));
  t.after(() => rmSync(dir, { recursive: true }));
  const file = path.join(dir, 'history.jsonl');
  const line = '{"key":"Zürich","outcome":"ok","kind":"put","value":"a","invokedMs":1,"endedMs":2}\r\n';
  writeFileSync(file, `\ufeff${line}`);
  assert.equal((await quorate(['simulate', '--check-history', file])).out, '1 operation on 1 key: linearizable\n');
  writeFileSync(file, line, 'latin1');
  const { code, err } = await quorate(['simulate', '--check-history', file]);
  assert.deepEqual([code, err], [2, `${file}: is not UTF-8 text: save it as UTF-8\n`]);
});
