/** Node.js 22.2 is supported, and lacks process.getBuiltinModule(). */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { test } from 'node:test';
import { promisify } from 'node:util';

test('a transaction that conflicts with itself is detected on Node.js versions without getBuiltinModule()', async () => {
  const program = `
    delete process.getBuiltinModule;
    const store = (await import(${JSON.stringify(import.meta.resolve('@quorate/replica/test-store'))})).testStore();
    const work = async (tx) => (await tx.get('a'), await store.kv.increment('a'), tx.put('b', ''));
    const kind = store.transact(work).catch((error) => error.kind);
    await store.clock.advance(20_000);
    console.log(await kind, String((await store.kv.get('a')).value));`;
  const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '--eval', program]);
  assert.equal(stdout, 'invalid 3\n');
});
