import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, mkdtempSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { test } from 'node:test';
import { ROOT } from '../files.js';
import { LIBRARIES } from '../libraries.js';
import { usesBundle } from '../tests/bundles.js';

test('usesBundle() returns false for unit tests', () => {
  assert.equal(usesBundle('packages/wal/test/identity.test.ts'), false);
  assert.equal(usesBundle('packages/store/test/store.test.ts'), false);
});

test('usesBundle() returns true for tests that run a bundled program directly or indirectly', () => {
  assert.ok(usesBundle('packages/cli/test/serve/signals.slow.test.ts'));
  assert.ok(usesBundle('packages/cli/test/keys/output-file.slow.test.ts'));
  assert.ok(usesBundle('packages/api/test/contract.test.ts'));
});

test('--remove-stale deletes a bundle only if it is older than the compiled code', (t) => {
  const checkout = mkdtempSync(path.join(tmpdir(), 'quorate-bundles-'));
  t.after(() => rmSync(checkout, { recursive: true }));
  const write = (name: string, minutesAhead: number): void => {
    const file = path.join(checkout, 'packages', name);
    const time = new Date(Date.now() + minutesAhead * 60_000);
    mkdirSync(path.dirname(file), { recursive: true });
    writeFileSync(file, '');
    utimesSync(file, time, time);
  };
  const isBundleKept = (): boolean => {
    execFileSync(process.execPath, [path.join(checkout, 'tools/dist/bundle.js'), '--remove-stale']);
    return existsSync(path.join(checkout, 'packages/server/dist/programs/quorate.js'));
  };

  for (const part of ['package.json', 'tools/dist']) {
    cpSync(path.join(ROOT, part), path.join(checkout, part), { recursive: true });
  }
  for (const name of ['ui/src/a.ts', 'ui/dist/src/a.js', 'wal/src/a.ts', 'wal/dist/src/a.js']) write(name, 0);
  write('ui/dist/files.js', 1);
  for (const name of ['quorate', 'quorate-etcd', ...LIBRARIES.map((library) => library.name)]) {
    write(`server/dist/programs/${name}.js`, 2);
  }
  assert.equal(isBundleKept(), true);

  write('wal/dist/src/a.js', 3);
  assert.equal(isBundleKept(), false);
});
