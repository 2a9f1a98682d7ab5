import assert from 'node:assert/strict';
import { test } from 'node:test';
import { compileErrorsOf } from '@quorate/testkit';

test('invalid calls do not compile, with and without exactOptionalPropertyTypes', () => {
  assert.equal(compileErrorsOf('packages/member/test/types.ts'), '');
});
