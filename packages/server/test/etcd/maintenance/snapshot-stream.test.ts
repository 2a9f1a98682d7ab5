/** Tests the end of a backup's stream when the member has aborted the snapshot. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { StoreError } from '@quorate/member';
import { GRPC_CODES } from '@quorate/proto';
import { streamSnapshot } from '../../../src/etcd/maintenance/snapshot-stream.js';

function next(): never {
  throw new StoreError('busy', 'rejected', 'the snapshot was read too slowly');
}

test('an aborted snapshot stream fails with UNAVAILABLE and omits the final checksum', (t) => {
  const blobs = { isFull: false, send: t.mock.fn(), end: t.mock.fn(), onDrain: () => {} };
  const call = { isCancelled: false, onCancel: () => {} };
  streamSnapshot({ revision: 1, bytesEstimate: 1, next, release: () => {} }, blobs as never, call as never, '3.7.0');
  assert.equal(blobs.send.mock.callCount(), 0);
  assert.deepEqual(
    blobs.end.mock.calls.map((one) => one.arguments),
    [
      [
        {
          code: GRPC_CODES.UNAVAILABLE,
          refusal: 'Interrupted',
          message: 'etcdserver: the snapshot was read too slowly',
        },
      ],
    ],
  );
});
