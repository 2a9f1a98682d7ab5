/** Tests a script that opens its store for a single write, again and again. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { test } from 'node:test';
import { open } from '../../src/index.js';

test('history stays within the quota even if the store is closed after every write', async (t) => {
  const dir = mkdtempSync(path.join(tmpdir(), 'quorate-brief-'));
  t.after(() => rmSync(dir, { recursive: true }));
  for (let version = 1; version <= 40; version++) {
    const member = await open({ dir, quotaBytes: 2 ** 21 });
    try {
      await member.kv.put('a', Buffer.alloc(100_000, version));
      assert.equal((await member.kv.get('a'))?.version, version);
    } finally {
      await member.close();
    }
  }
});
