/** Uses the package under npm. `make test-nodes` repeats this file on each supported Node.js. */
import { test } from 'node:test';
import { WITHOUT_SHELL } from '@quorate/testkit/common/capabilities';
import { usePackage } from './package-manager.js';

test('the package works under npm', { skip: WITHOUT_SHELL }, async (t) => {
  await usePackage(t, {
    program: 'npm',
    add: ['install', '--prefer-online', '--no-audit', '--no-fund'],
    exec: ['exec', '--no', '--'],
  });
});
