import assert from 'node:assert/strict';
import { test } from 'node:test';
import { compiled } from '@quorate/testkit';

test('calls that would be refused do not compile, with and without exactOptionalPropertyTypes', () => {
  assert.equal(compiled('packages/replica/test/types.ts'), '');
});
