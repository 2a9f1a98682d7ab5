/** Tests the memory that a write with a schema needs. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { test } from 'node:test';
import { promisify } from 'node:util';

test('a process with a small heap survives a typed list that is too large', async () => {
  const program = `
    import { testStore } from '@quorate/member/test-store';
    import { z } from 'zod';
    const list = testStore().value('list', z.array(z.object({ id: z.number(), done: z.boolean().default(false) })));
    await list.put(Array.from({ length: 200_000 }, (_, id) => ({ id }))).catch((error) => console.log(error.code));`;
  const flags = ['--max-old-space-size=256', '--input-type=module', '--eval', program];
  const { stdout } = await promisify(execFile)(process.execPath, flags, { cwd: new URL('.', import.meta.url) });
  assert.equal(stdout.trim(), 'request-too-large');
});
