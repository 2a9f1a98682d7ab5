import assert from 'node:assert/strict';
import { it } from 'node:test';
import { withDigestTrailer } from '@quorate/etcd-files/seal';
import { inspectSnapshot } from '@quorate/member';
import { plainDatabaseOf, sampleState } from './samples.js';

it('an etcd file is rejected if its SHA-256 does not match or it is truncated', async () => {
  const pieces: Uint8Array[] = [];
  for await (const piece of withDigestTrailer([plainDatabaseOf(sampleState(2, 100))])) pieces.push(piece);
  const file = Buffer.concat(pieces);
  assert.equal((await inspectSnapshot(file)).hasDigest, true);
  assert.equal((await inspectSnapshot(file.subarray(0, -32))).hasDigest, false);
  await assert.rejects(inspectSnapshot(file.subarray(0, -5000)), /the file is truncated: it has \d+ of \d+ bytes/);
  (file[20_000] as number) ^= 1;
  await assert.rejects(inspectSnapshot(file), /its SHA-256 does not match/);
});
