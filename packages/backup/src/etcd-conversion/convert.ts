/**
 * Turns a Quorate backup into a snapshot of etcd. The state is loaded into memory, because etcd's rows are in another
 * order.
 */

import { withDigestTrailer } from '@quorate/etcd-files/seal';
import { nodePlatform } from '@quorate/io/node';
import { ReplicatedState } from '@quorate/replica';
import { SnapshotUnframer } from '@quorate/wal';
import { conversionWarnings, etcdDatabaseOf } from './to-etcd.js';

export interface EtcdConversion {
  readonly pieces: AsyncGenerator<Uint8Array>;
  /** One warning for each kind of data that etcd cannot represent. */
  readonly losses: readonly string[];
}

/** The blocks of the backup are checked, and its SHA-256 is not. `bytes` is its approximate size. */
export async function convertToEtcd(backup: AsyncIterable<Uint8Array>, bytes: number): Promise<EtcdConversion> {
  const loader = ReplicatedState.loader(nodePlatform);
  loader.expect(bytes);
  const unframer = new SnapshotUnframer(nodePlatform, 'the snapshot', (block) => loader.push(block));
  for await (const piece of backup) unframer.push(piece);
  const { ids, metadata } = unframer.finish();
  const state = loader.finish(metadata).freeze();
  return { pieces: withDigestTrailer(etcdDatabaseOf(ids, state)), losses: conversionWarnings(state.store) };
}
