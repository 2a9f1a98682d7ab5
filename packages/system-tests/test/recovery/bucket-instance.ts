/**
 * One instance of bucket-faults.slow.test.ts: it counts, reads, watches and puts, and appends what it sees to a file.
 *
 *     node bucket-instance.js BUCKET-AS-JSON HISTORY-FILE [PLANTED-BUG]
 */
import { appendFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { BackupOwner, BucketLog } from '@quorate/backup';
import { type BucketOptions, open } from '@quorate/member';

export interface Observation {
  readonly kind: 'number' | 'read' | 'event' | 'put';
  readonly value: number;
  /** The revision that wrote a value that was read or watched. */
  readonly revision?: number | undefined;
  /** Both times are of the machine's monotonic clock, which all processes share. */
  readonly beganMs: number;
  readonly endedMs: number;
  readonly pid: number;
}

export type PlantedBug = 'commits before the upload' | 'serves without a look';

type Seen = Pick<Observation, 'kind' | 'value' | 'revision'>;

const [bucket = '', history = '', bug] = process.argv.slice(2) as [string?, string?, PlantedBug?];
if (bug === 'commits before the upload') BucketLog.prototype.has = () => true;
if (bug === 'serves without a look') Object.defineProperty(BackupOwner.prototype, 'mustLook', { value: false });

const nowMs = (): number => Number(process.hrtime.bigint()) / 1e6;

function record(seen: Seen, beganMs: number): void {
  appendFileSync(history, `${JSON.stringify({ ...seen, beganMs, endedMs: nowMs(), pid: process.pid })}\n`);
}

async function repeat(call: () => Promise<Seen>): Promise<never> {
  for (;;) {
    const beganMs = nowMs();
    await call().then(
      (seen) => record(seen, beganMs),
      () => {},
    );
    await sleep(100 * Math.random());
  }
}

const store = await open({ bucket: JSON.parse(bucket) as BucketOptions, requestTimeoutMs: 5_000 });
process.on('SIGTERM', () => void store.close());
void store.stopped.then((error) => {
  process.stdout.write(`stopped: ${error?.message}\n`);
  process.exit(0);
});
process.stdout.write('open\n');

let puts = 0;
for (let writer = 0; writer < 4; writer += 1) {
  void repeat(async () => ({ kind: 'number', value: await store.kv.increment('counter') }));
}
void repeat(async () => {
  const found = await store.kv.get('counter');
  return { kind: 'read', value: Number(found?.value ?? 0), revision: found?.modRevision };
});
void repeat(async () => {
  puts += 1;
  await store.kv.put(`put/${process.pid}/${puts}`, '');
  return { kind: 'put', value: puts };
});
try {
  for await (const { keyValue } of store.watch({ key: 'counter' })) {
    record({ kind: 'event', value: Number(keyValue.value), revision: keyValue.modRevision }, 0);
  }
} catch {
  // The store has stopped, and `stopped` ends the process.
}
