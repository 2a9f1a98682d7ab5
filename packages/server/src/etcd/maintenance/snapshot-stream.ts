/**
 * Streams a member's state for `etcdctl snapshot save` [E37]: 32 KiB chunks followed by their SHA-256.
 *
 * The state is padded with zeros to a multiple of 512 bytes, because etcdctl expects such a length from an etcd
 * database. The padding is ignored when the snapshot is loaded.
 */

import { createHash } from 'node:crypto';
import { paddingAfter } from '@quorate/etcd-files/seal';
import { type StateSnapshot, StoreError } from '@quorate/member';
import { GRPC_CODES, type SnapshotRequest, SnapshotResponse, Writer } from '@quorate/proto';
import { type CallContext, type Duplex, REFERENCED_BYTES_MIN } from '../common/service.js';

const BLOB_BYTES = 32 * 1024;

export function streamSnapshot(
  snapshot: StateSnapshot,
  blobs: Duplex<SnapshotRequest, SnapshotResponse>,
  call: CallContext,
  version: string,
): void {
  const digest = createHash('sha256');
  const writer = new Writer(undefined, REFERENCED_BYTES_MIN);
  let sentBytes = 0;
  let isOver = false;
  let next: NodeJS.Immediate | undefined;

  const send = (blob: Uint8Array): void => {
    sentBytes += blob.length;
    digest.update(blob);
    // The number of remaining bytes is an estimate, because the snapshot's exact length is known only after it has been
    // encoded.
    const remainingBytes = Math.max(BLOB_BYTES, snapshot.bytesEstimate - sentBytes);
    // The message refers to the blob instead of copying it. A snapshot never changes a piece that it has returned.
    SnapshotResponse.encodeInto(writer, { remainingBytes, blob, version });
    blobs.sendEncoded(writer.takeParts());
  };

  // Send one chunk per event loop iteration, so that a fast reader does not starve other clients.
  const sendChunk = (): void => {
    next = undefined;
    if (isOver || call.isCancelled || blobs.isFull) return;

    let chunk: Uint8Array | undefined;
    try {
      chunk = snapshot.next();
    } catch (error) {
      if (!(error instanceof StoreError)) throw error;
      isOver = true;
      blobs.end({ code: GRPC_CODES.UNAVAILABLE, refusal: 'Interrupted', message: `etcdserver: ${error.message}` });
      return;
    }

    if (chunk === undefined) {
      end();
      return;
    }
    for (let from = 0; from < chunk.length; from += BLOB_BYTES) send(chunk.subarray(from, from + BLOB_BYTES));
    next = setImmediate(sendChunk);
  };

  const end = (): void => {
    isOver = true;
    send(paddingAfter(sentBytes));
    blobs.send({ header: undefined, remainingBytes: 0, blob: digest.digest(), version });
    blobs.end();
    snapshot.release();
  };

  call.onCancel(() => {
    snapshot.release();
    blobs.end();
  });
  blobs.onDrain(() => {
    if (next === undefined) sendChunk();
  });

  sendChunk();
}
