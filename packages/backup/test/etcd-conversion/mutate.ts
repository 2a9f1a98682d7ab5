/**
 * A program that reads damaged databases, so that its memory can be capped. The files have no SHA-256, which would
 * catch every change. It prints how often each cause was named, and its largest size.
 */

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { EtcdFileError, META, metaChecksum } from '@quorate/etcd-files/bolt-format';
import { inspectSnapshot, StoreError } from '@quorate/member';
import { openEtcdBackup } from '../../src/etcd-conversion/etcd-backup.js';
import { etcdDatabaseOf } from '../../src/etcd-conversion/to-etcd.js';
import { IDS, plainDatabaseOf, randomOf, sampleState } from './samples.js';

const PAGE_BYTES = 4096;
const state = sampleState(1, 300);
const files = [plainDatabaseOf(state), Buffer.concat([...etcdDatabaseOf(IDS, state.freeze())])];

function mutated(seed: number): Buffer {
  const random = randomOf(seed);
  const file = Buffer.from(files[random(2)] as Buffer);
  const pages = Math.floor(file.length / PAGE_BYTES);
  const starts = [...Array(pages).keys()].filter((page) => file.readUInt32LE(page * PAGE_BYTES) === page);
  const node = (starts[random(starts.length)] as number) * PAGE_BYTES;
  const field = node + 4 * random(20);
  const ways = [
    () => file.subarray(0, META.version + random(file.length - META.version)),
    () => file.writeUInt32LE([0, 1, 2 ** 31, 2 ** 32 - 1, random(2 ** 16)][random(5)] as number, field),
    () => file.writeUInt32LE(starts[random(starts.length)] as number, field),
    () => file.copy(file, node + 8, (starts[random(starts.length)] as number) * PAGE_BYTES + 8).toString(),
    () => ((file[node + random(PAGE_BYTES)] as number) ^= 1 << random(8)),
    () => ((file[file.length - 1 - random(2000)] as number) ^= 1 << random(8)),
  ];
  const result = (ways[random(ways.length)] as () => unknown)();
  if (Buffer.isBuffer(result)) return result;
  if (random(4) > 0) {
    for (const meta of [0, PAGE_BYTES]) file.writeBigUInt64LE(metaChecksum(file.subarray(meta)), meta + META.checksum);
  }
  return file;
}

const folder = mkdtempSync(path.join(tmpdir(), 'quorate-mutations-'));
const causes: Record<string, number> = {};
try {
  for (let seed = 1; seed <= Number(process.argv[2]); seed++) {
    const file = path.join(folder, 'db');
    writeFileSync(file, mutated(seed));
    let cause = 'read';
    try {
      const backup = await openEtcdBackup(file);
      try {
        await inspectSnapshot(backup.pieces());
      } finally {
        await backup.close();
      }
    } catch (error) {
      const inner = error instanceof StoreError ? error.cause : error;
      // The command line prints a stack trace for any other error.
      const isDamage = error instanceof StoreError && /^(StoreCodec|Wal)Error$/.test((inner as Error).name);
      const isRefusal = inner instanceof EtcdFileError || isDamage;
      if (!isRefusal) throw new Error(`seed ${seed}`, { cause: error });
      cause = (inner as Error).message.replaceAll(/\d+/g, 'N');
    }
    causes[cause] = (causes[cause] ?? 0) + 1;
  }
} finally {
  rmSync(folder, { recursive: true });
}
process.stdout.write(JSON.stringify({ causes, mebibytes: process.resourceUsage().maxRSS / 1024 }));
