/** Tests scripts that replace the files of a closed store. Their `*` must leave no file that refuses the start. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { test } from 'node:test';
import { open } from '../../src/index.js';

const SEGMENT_BYTES = 256 * 1024;
const skip = process.platform === 'win32' && 'needs a POSIX shell';

/** Writes 100 kB to each key, and returns all keys of the store. */
async function keysAfterWriting(dir: string, keys: string): Promise<string> {
  await using store = await open({ dir, segmentBytes: SEGMENT_BYTES });
  for (const key of keys) await store.kv.put(key, 'v'.repeat(100_000));
  const { keyValues } = await store.kv.range({ prefix: '' });
  return keyValues.map(({ key }) => key).join('');
}

for (const [script, expected] of [
  ['rm data/wal/* && cp older/wal/* data/wal/', 'abcd'],
  ['rm data/identity.json data/*/*', ''],
] as const) {
  test(`a store opens after \`${script}\``, { skip }, async (t) => {
    const cwd = mkdtempSync(path.join(tmpdir(), 'quorate-replaced-'));
    t.after(() => rmSync(cwd, { recursive: true }));
    const dir = path.join(cwd, 'data');

    await keysAfterWriting(dir, 'abcd');
    execFileSync('cp', ['-R', 'data', 'older'], { cwd });
    await keysAfterWriting(dir, 'efghijkl');
    execFileSync('sh', ['-c', script], { cwd });

    assert.equal(await keysAfterWriting(dir, ''), expected);
  });
}
