import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isQuick, testFiles } from '../tests/files.js';
import { usesArchive, usesBundle, usesDeclarations } from '../tests/needs.js';

test('usesBundle() returns false for unit tests', () => {
  assert.equal(usesBundle('packages/wal/test/identity.test.ts'), false);
  assert.equal(usesBundle('packages/state-machine/test/store.test.ts'), false);
});

test('usesBundle() returns true for tests that run a bundled program directly or indirectly', () => {
  assert.ok(usesBundle('packages/cli/test/serve/signals.slow.test.ts'));
  assert.ok(usesBundle('packages/cli/test/keys/output-file.slow.test.ts'));
  assert.ok(usesBundle('packages/api/test/contract.servers.slow.test.ts'));
});

test('no quick file needs a bundle', () => {
  assert.deepEqual(testFiles().filter(isQuick).filter(usesBundle), []);
});

test('only the tests of the package wait for its archive', () => {
  assert.ok(usesArchive('packages/system-tests/test/package/with-pnpm-and-yarn.slow.test.ts'));
  assert.equal(usesArchive('packages/cli/test/serve/signals.slow.test.ts'), false);
});

test('only the tests of types and of the package wait for a type check', () => {
  assert.ok(usesDeclarations('packages/system-tests/test/package/with-pnpm-and-yarn.slow.test.ts'));
  assert.ok(usesDeclarations('packages/system-tests/test/every-call/every-call.slow.test.ts'));
  assert.equal(usesDeclarations('packages/wal/test/wal.slow.test.ts'), false);
});
