/** Tests how a bootstrap list from another member is read. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readFounders } from '../../src/run/founders.js';

const one = { name: 'one', peerAddress: '10.0.0.1:7000', instance: 'a' };

test('the response of another member about bootstrap members is a list of them, or nothing', () => {
  assert.deepEqual(readFounders([one, { ...one, more: 1 }]), [one, one]);
  for (const wrong of [undefined, null, 'x', {}, [null], [{ ...one, instance: 5 }]]) {
    assert.equal(readFounders(wrong), undefined);
  }
});
