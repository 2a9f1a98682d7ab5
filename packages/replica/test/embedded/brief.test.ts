/** Tests a script that opens its store for a single write, again and again. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { test } from 'node:test';
import { open } from '../../src/index.js';

test('the history of a store that is closed before its first tick does not fill the quota', async (t) => {
  const dir = mkdtempSync(path.join(tmpdir(), 'quorate-brief-'));
  t.after(() => rmSync(dir, { recursive: true }));
  for (let run = 0; run < 40; run++) {
    const member = await open({ dir, quotaBytes: 2 ** 21 });
    await member.kv.put('a', Buffer.alloc(100_000, run)).finally(() => member.close());
  }
  const member = await open({ dir, quotaBytes: 2 ** 21 });
  assert.equal((await member.kv.get('a').finally(() => member.close()))?.version, 40);
});
