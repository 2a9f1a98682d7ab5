/** Tests the limit on a wait without progress. */
import assert from 'node:assert/strict';
import { appendFileSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { waitWhileGrowing } from '../../src/disk/growth.js';

test('waitWhileGrowing() does not time out while files in the directory are still growing', async (t) => {
  const dir = mkdtempSync(join(tmpdir(), 'quorate-growth-'));
  let writesLeft = 20;
  const timer = setInterval(() => writesLeft-- > 0 && appendFileSync(join(dir, 'file'), 'x'), 200);
  t.after(() => {
    clearInterval(timer);
    rmSync(dir, { recursive: true });
  });
  await waitWhileGrowing(dir, 2_000, new Promise(() => {}));
  assert.ok(writesLeft <= 0);
});
