/** Tests how a backup file reaches the disk. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { Readable } from 'node:stream';
import { test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { SYNC_BYTES_MAX, writeWithPeriodicSync } from '../../src/member/backup/syncing-writer.js';

const MIB = Buffer.alloc(1024 * 1024);
const mebibytes = (length: number): Buffer[] => Array.from({ length }, () => MIB);
const succeed = (): Promise<void> => Promise.resolve();

async function write(pieces: Buffer[], file: Partial<Parameters<typeof writeWithPeriodicSync>[1]>): Promise<void> {
  const whole = { writeFile: succeed, datasync: succeed, sync: succeed, ...file };
  for await (const buffer of writeWithPeriodicSync(Readable.from(pieces), whole)) assert.ok(buffer.length > 0);
}

test('a buffer is not reused while its write is in progress', async () => {
  const pieces = [1, 0, 700_000, 86_431, 300_000].map((length) => randomBytes(length));
  const written: Buffer[] = [];
  const writeFile = async (bytes: unknown): Promise<void> => {
    await setImmediate();
    written.push(Buffer.from(bytes as Uint8Array));
  };
  await write(pieces, { writeFile });
  assert.ok(Buffer.concat(written).equals(Buffer.concat(pieces)));
});

test('writes continue during a slow sync until the limit on unsynced bytes is reached', async () => {
  let unsyncedBytes = 0;
  const synced: number[] = [];
  const sync = async (): Promise<void> => {
    synced.push(unsyncedBytes);
    unsyncedBytes = 0;
    await setImmediate();
  };
  const writeFile = (bytes: unknown): Promise<void> => {
    unsyncedBytes += (bytes as Uint8Array).length;
    return succeed();
  };
  await write(mebibytes(80), { writeFile, sync, datasync: sync });
  assert.deepEqual([Math.max(...synced), unsyncedBytes], [SYNC_BYTES_MAX, 0]);
});

for (const operation of ['writeFile', 'datasync', 'sync']) {
  test(`writing the file fails if a single ${operation}() call fails`, async () => {
    let calls = 0;
    const failOnce = (): Promise<void> => (calls++ === 0 ? Promise.reject(new Error('EIO')) : succeed());
    await assert.rejects(write(mebibytes(10), { [operation]: failOnce }), /EIO/);
  });
}
