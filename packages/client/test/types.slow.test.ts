import assert from 'node:assert/strict';
import { test } from 'node:test';
import { compileErrorsOf } from '@quorate/testkit';

test('arguments that would be refused do not compile, with and without exact optional properties', () => {
  assert.equal(compileErrorsOf('packages/client/test/types.ts'), '');
});
