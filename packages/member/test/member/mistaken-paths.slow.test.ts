/** Tests the paths and URLs at which a start would hide the data, or put it where the next start does not look. */
import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { type TestContext, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { open } from '@quorate/member';
import { waitUntil } from '@quorate/testkit';

const VARIABLES = ['${HOME}', '$HOME', '$S3_DIR', '$(pwd)', 'kv-${STAGE}'];

function folder(t: TestContext): (...names: string[]) => string {
  const root = mkdtempSync(path.join(tmpdir(), 'quorate-paths-'));
  t.after(() => rmSync(root, { recursive: true }));
  return (...names) => path.join(root, ...names);
}

/** Opens the store, and returns the next number of its counter. */
async function countIn(dir: string): Promise<number> {
  await using store = await open({ dir });
  return await store.kv.increment('invoices');
}

test('open() creates no store around one that was moved one level down', async (t) => {
  const at = folder(t);
  await countIn(at('data'));
  mkdirSync(at('disk'));
  renameSync(at('data'), at('disk', 'data'));

  await assert.rejects(countIn(at('disk')), /subdirectory "data" has one: use that subdirectory/);
  assert.deepEqual(readdirSync(at('disk')), ['data']);
  assert.equal(await countIn(at('disk', 'data')), 2);
});

test('a store still opens after another was created inside its directory', async (t) => {
  const at = folder(t);
  await countIn(at('outer'));
  await countIn(at('outer', 'inner'));
  assert.equal(await countIn(at('outer')), 2);
});

test('open() creates no directory that is named after a variable, but uses one that exists', async (t) => {
  for (const name of [...VARIABLES, '%APPDATA%']) {
    const at = folder(t);
    await assert.rejects(countIn(at(name, 'kv')), (error: Error) => error.message.includes(`a variable in ${name},`));
    assert.deepEqual(readdirSync(at()), []);

    mkdirSync(at(name));
    assert.equal(await countIn(at(name, 'kv')), 1);
  }
});

test('a $ or a % that is no variable may be in the name of a new data directory', async (t) => {
  const at = folder(t);
  for (const name of ['US$', '$5', '100%', encodeURIComponent('ïABC é')]) assert.equal(await countIn(at(name)), 1);
});

test("open() refuses a variable in the backup's URL, but takes a directory of that name with %24", async (t) => {
  const at = folder(t);
  const base = pathToFileURL(at()).href;
  for (const name of VARIABLES) {
    const backup = { url: `${base}/${name}`, keyFile: 'none' };
    await assert.rejects(open({ dir: at('data'), backup }), /the backup URL has the variable \$.*write the URL out/);
  }

  mkdirSync(at('$HOME'));
  await using store = await open({ dir: at('data'), backup: { url: `${base}/%24HOME`, keyFile: 'none' } });
  await waitUntil(() => store.cluster.status().backup?.state === 'ok', 'the first full');
  assert.notDeepEqual(readdirSync(at('$HOME')), []);
});
