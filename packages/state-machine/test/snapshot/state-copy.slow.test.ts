/** Reading a snapshot stream directly gives the same results as loading it into a store. */
import assert from 'node:assert/strict';
import { mock, test } from 'node:test';
import { crc32 } from 'node:zlib';
import { apply, hashOf, load, platform, put, serialise, txn } from '@quorate/testkit/common/store';
import * as fc from 'fast-check';
import { StateCopy, StateMachine, StateReader, type StateSink, StateSummary, SYSTEM } from '../../src/index.js';
import { Slabs } from '../../src/keyspace/slabs.js';
import { anyCommand } from '../arbitraries.js';

function read(stream: Uint8Array, chunkBytes: number, sink: StateSink): void {
  const reader = new StateReader(platform, sink);
  for (let at = 0; at < stream.length; at += chunkBytes) {
    // Overwrite each chunk after the reader has seen it, as happens when a file is read into a reused buffer.
    const chunk = stream.slice(at, at + chunkBytes);
    reader.push(chunk);
    chunk.fill(0xff);
  }
  reader.finish();
}

function copied(stream: Uint8Array, chunkBytes: number, raiseBy: number): Uint8Array {
  const pieces: Uint8Array[] = [];
  read(stream, chunkBytes, new StateCopy(platform, raiseBy, (piece) => pieces.push(piece.slice())));
  return new Uint8Array(Buffer.concat(pieces));
}

test('a snapshot can be hashed or copied correctly without being loaded into a store', () => {
  fc.assert(
    fc.property(
      fc.array(anyCommand, { maxLength: 40 }),
      fc.integer({ min: 1, max: 300 }),
      fc.integer({ min: 1, max: 1000 }),
      (commands, chunkBytes, raiseBy) => {
        const store = new StateMachine(platform);
        for (const command of commands) store.apply(command);
        const stream = serialise(store.freeze());
        const summary = new StateSummary(platform);
        read(stream, chunkBytes, summary);
        assert.deepEqual(
          [summary.hash, summary.keys, summary.leases, summary.revision, summary.compactRevision],
          [hashOf(store), store.keyCount, store.leaseCount, store.revision, store.compactRevision],
        );
        // A copy is for a new cluster, and so drops the alarm CORRUPT.
        const raised = load(stream);
        const dropped = store.alarms().filter(({ alarm }) => alarm === 'corrupt');
        for (const one of dropped) {
          raised.apply({
            operation: { kind: 'alarm', action: 'deactivate', ...one },
            limits: undefined,
            author: SYSTEM,
          });
        }
        assert.deepEqual(copied(stream, chunkBytes, 0), dropped.length === 0 ? stream : serialise(raised.freeze()));
        raised.raiseRevision(raiseBy);
        assert.deepEqual(copied(stream, chunkBytes, raiseBy), serialise(raised.freeze()));
      },
    ),
    { numRuns: 300 },
  );
});

test('a small snapshot is copied in one chunk even if its keys have several versions', () => {
  const store = new StateMachine(platform);
  for (let n = 0; n < 200; n++) apply(store, txn([], [put(`a${n % 100}`, 'value'), put(`b${n}`, 'value')]));
  let pieces = 0;
  const stream = serialise(store.freeze());
  read(stream, stream.length, new StateCopy(platform, 0, () => pieces++));
  // The second piece is the trailer.
  assert.equal(pieces, 2);
});

test('a store loaded from a snapshot uses leftover preallocated memory for later writes', () => {
  const slabBytes = 4096;
  let slabs = 0;
  const allocate = (bytes: number): Uint8Array => {
    if (bytes === slabBytes) slabs++;
    return platform.allocate(bytes);
  };
  const loader = StateMachine.loader({ ...platform, allocate }, { slabBytes });
  loader.preallocate(10 * slabBytes, 3 * slabBytes);
  loader.push(serialise(new StateMachine(platform).freeze()));
  const store = loader.finish();
  const fillSlab = (): void => {
    for (let n = 0; n < 10; n++) apply(store, put('key', 'v'.repeat(400)));
  };
  fillSlab();
  fillSlab();
  assert.equal(slabs, 13);
  store.releasePreallocated();
  fillSlab();
  assert.equal(slabs, 14);
});

test('preallocated memory is released when a large value needs a buffer of its own', () => {
  const slabs = new Slabs(platform, 4096);
  slabs.preallocate(3 * 4096);
  const allocate = mock.method(platform, 'allocate');
  slabs.reserve(3 * 4096);
  slabs.reserve(100);
  allocate.mock.restore();
  assert.deepEqual(
    allocate.mock.calls.map((call) => call.arguments[0]),
    [3 * 4096, 4096],
  );
});

test('a snapshot written by an older release can be copied and then loaded', () => {
  const store = new StateMachine(platform);
  store.apply({ operation: put('key', 'value'), limits: undefined });
  store.raiseClusterVersion(2);
  const stream = Buffer.from(serialise(store.freeze()));
  // Build a snapshot as earlier releases wrote it: cluster version 3 in snapshot format 3. The store now writes format
  // 4 for cluster version 3. So take the snapshot at cluster version 2, and patch the cluster version byte to 3.
  stream.writeUInt8(3, stream.indexOf(Buffer.of(3, 2)) + 1);
  stream.writeUInt32LE(crc32(stream.subarray(0, -4)), stream.length - 4);
  const earlier = Uint8Array.from(stream);
  assert.equal(load(earlier).clusterVersion, 3);
  for (const raiseBy of [0, 5]) assert.equal(load(copied(earlier, 1000, raiseBy)).revision, 2 + raiseBy);
});
