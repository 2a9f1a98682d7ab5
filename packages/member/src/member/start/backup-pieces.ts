/** Reads the source of a restore, which may be a backup of Quorate or a snapshot of etcd. */
import { isBolt, META } from '@quorate/etcd-files/bolt-format';
import type { SavedState } from '../arguments/restore-options.js';

/** Bytes read or written at a time. Small chunks limit how much data is buffered for the disk. */
export const PIECE_BYTES: number = 1024 * 1024;

/** Yields a Quorate backup in chunks of at most PIECE_BYTES. Calls `onEtcdFormat` first if it must convert. */
export async function* piecesOf(source: SavedState, onEtcdFormat?: () => void): AsyncGenerator<Uint8Array> {
  const rest = split(source);
  try {
    let head = Buffer.alloc(0);
    while (head.length < META.version) {
      const next = await rest.next();
      if (next.done === true) break;
      head = Buffer.concat([head, next.value]);
    }

    const whole = joined(head, rest);
    if (!isBolt(head)) {
      yield* whole;
      return;
    }

    onEtcdFormat?.();
    const backup = await (await import('@quorate/backup/etcd')).spoolEtcdBackup(whole);
    try {
      yield* split(backup.pieces());
    } finally {
      await backup.close();
    }
  } finally {
    await rest.return(undefined);
  }
}

async function* split(source: SavedState): AsyncGenerator<Uint8Array, undefined> {
  for await (const piece of source instanceof Uint8Array ? [source] : source) {
    for (let at = 0; at < piece.length; at += PIECE_BYTES) yield piece.subarray(at, at + PIECE_BYTES);
  }
}

async function* joined(head: Uint8Array, rest: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  yield head;
  yield* rest;
}
