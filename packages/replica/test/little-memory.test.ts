/** A member that is low on memory refuses new keys before it runs out, and can still restart with its existing keys. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { test } from 'node:test';
import { promisify } from 'node:util';

/** Limit of the JavaScript heap in MiB. */
const HEAP_MIB = 40;
const KEY_BYTES = 20_000;
/** Number of keys to write. They do not all fit into the heap. */
const KEYS = 2_500;

/** A script that writes long keys until a write fails. It prints the key counts before and after, the error code and the alarm state. */
const FILLER = `
  import { open } from ${JSON.stringify(new URL('../src/index.js', import.meta.url).href)};
  const member = await open({ dir: process.argv[1] });
  const before = member.cluster.status().keys;
  let code;
  for (let from = before; from < before + ${KEYS} && code === undefined; from += 50) {
    await Promise.all(Array.from({ length: 50 }, (_, n) =>
      member.kv.put(String(from + n).padStart(${KEY_BYTES}, 'k'), '').catch((error) => { code = error.code; })));
  }
  const { keys, alarms } = member.cluster.status();
  await member.close();
  console.log(JSON.stringify({ before, keys, code, alarms: alarms.length }));
`;

interface Filled {
  readonly before: number;
  readonly keys: number;
  readonly code?: string;
  readonly alarms: number;
}

async function fill(dir: string): Promise<Filled> {
  const limit = `--max-old-space-size=${HEAP_MIB}`;
  const run = promisify(execFile)(process.execPath, [limit, '--input-type=module', '-e', FILLER, dir]);
  return JSON.parse((await run).stdout) as Filled;
}

test('long keys activate the alarm before the heap is full', async (t) => {
  const dir = mkdtempSync(path.join(tmpdir(), 'quorate-little-memory-'));
  t.after(() => rmSync(dir, { recursive: true, force: true }));
  const first = await fill(dir);
  assert.deepEqual({ ...first, keys: 0 }, { before: 0, keys: 0, code: 'no-space', alarms: 1 });
  assert.ok(first.keys > 300 && first.keys * KEY_BYTES < HEAP_MIB * 1024 * 1024, `${first.keys} keys`);
  const again = await fill(dir);
  assert.deepEqual(again, { before: first.keys, keys: first.keys, code: 'no-space', alarms: 1 });
});
