/** Tests how a bootstrap list from another member is read. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readBootstrapList } from '../../src/startup/bootstrap-list.js';

const one = { name: 'one', peerAddress: '10.0.0.1:7000', instance: 'a' };

test('readBootstrapList() returns valid member lists and rejects malformed ones', () => {
  assert.deepEqual(readBootstrapList([one, { ...one, more: 1 }]), [one, one]);
  for (const wrong of [undefined, null, 'x', {}, [null], [{ ...one, instance: 5 }]]) {
    assert.equal(readBootstrapList(wrong), undefined);
  }
});
