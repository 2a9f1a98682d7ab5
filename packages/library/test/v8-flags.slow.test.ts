/** Tests that the library leaves V8's flags alone, because the process belongs to its user. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { test } from 'node:test';
import v8 from 'node:v8';

test('open() sets no V8 flags', async (t) => {
  const { mock } = t.mock.method(v8, 'setFlagsFromString', () => {});
  syncBuiltinESMExports();
  const { open } = await import('../src/index.js');
  const dir = mkdtempSync(path.join(tmpdir(), 'quorate-flags-'));
  t.after(() => rmSync(dir, { recursive: true }));
  for (const opening of [() => open({ dir }), () => open({ dir, shared: true })]) {
    const store = await opening();
    await store.kv.put('key', 'value');
    await store.close();
  }
  assert.equal(mock.callCount(), 0);

  // The programs' tuning shows that the mock would have seen a flag.
  (await import('@quorate/server/runtime/early-optimization')).optimizeEarly();
  assert.notEqual(mock.callCount(), 0);
});
