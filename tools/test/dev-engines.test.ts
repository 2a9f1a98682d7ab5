import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';

test('devEngines lists its package manager, because Corepack 0.34 refuses a single one without a version', () => {
  const { devEngines } = JSON.parse(readFileSync('package.json', 'utf8'));
  assert.deepEqual(devEngines.packageManager, [{ name: 'npm', onFail: 'error' }]);
});
