import assert from 'node:assert/strict';
import { test } from 'node:test';
import { compileErrorsOf } from '@quorate/testkit';

test('invalid arguments do not compile, with or without exactOptionalPropertyTypes', () => {
  assert.equal(compileErrorsOf('packages/client/test/types.ts'), '');
});
