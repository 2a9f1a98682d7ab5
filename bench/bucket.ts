/**
 * Measures a store that lives in a bucket, embedded and through connect(), beside a bare PUT to the same bucket. A
 * local S3 server stands behind a link that delays each request.
 *
 *     node bench/dist/bucket.js [delay in ms]     default 30
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as delay } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import type { Store } from '@quorate/api';
import { openArchive } from '@quorate/backup';
import { connect } from '@quorate/client';
import { type BucketOptions, open } from '@quorate/member';
import { freePorts, waitUntil } from '@quorate/testkit';
import { startS3Server } from '@quorate/testkit/servers/s3';
import { S3Front } from '@quorate/testkit/servers/s3-front';

const PROGRAM = fileURLToPath(new URL('../../packages/server/dist/programs/quorate.js', import.meta.url));
const KEY = '1'.repeat(64);
const VALUE = 'x'.repeat(100);
const LONE_CALLS = 50;
const LOAD_MS = 5_000;
const IDLE_MS = 120_000;
const DAY_MS = 86_400_000;

const [delayMs = 30] = process.argv.slice(2).map(Number);
const server = await startS3Server();
const front = await S3Front.start(server.s3.endpoint);
front.delayMs = delayMs;

function bucketOf(prefix: string): BucketOptions {
  return { url: server.url(prefix), key: KEY, s3: { ...server.s3, endpoint: front.endpoint } };
}

function print(line: string): void {
  process.stdout.write(`${line}\n`);
}

async function medianMs(call: (at: number) => Promise<unknown>): Promise<number> {
  const times: number[] = [];
  for (let at = 0; at < LONE_CALLS; at += 1) {
    const beganMs = performance.now();
    await call(at);
    times.push(performance.now() - beganMs);
  }
  return times.toSorted((one, other) => one - other)[LONE_CALLS / 2] ?? 0;
}

async function writesPerSecond(store: Store, writers: number): Promise<number> {
  const beganMs = performance.now();
  let writes = 0;
  const write = async (_: unknown, writer: number): Promise<void> => {
    for (; performance.now() - beganMs < LOAD_MS; writes += 1) await store.kv.put(`key/${writer}`, VALUE);
  };
  await Promise.all(Array.from({ length: writers }, write));
  return Math.round((1_000 * writes) / (performance.now() - beganMs));
}

async function measure(name: string, store: Store, bareMs: number): Promise<void> {
  const writeMs = await medianMs(() => store.kv.put('lone', VALUE));
  const readMs = await medianMs(() => store.kv.get('lone'));
  print(
    `${name}: a lone write ${writeMs.toFixed(0)} ms (${(writeMs / bareMs).toFixed(2)} bare PUTs), a read ${readMs.toFixed(1)} ms`,
  );
  for (const writers of [64, 1_000]) {
    print(`${name}: ${writers} writers, ${await writesPerSecond(store, writers)} writes a second`);
  }
}

async function measureServer(bareMs: number): Promise<void> {
  const address = `127.0.0.1:${(await freePorts(1))[0]}`;
  const env = { ...server.env, QUORATE_BACKUP_S3_ENDPOINT: front.endpoint, QUORATE_BUCKET_KEY: KEY };
  const args = [PROGRAM, 'serve', '--listen', address, '--bucket', server.url('served')];
  const child = spawn(process.execPath, args, { env, stdio: 'ignore' });
  try {
    await waitUntil(async () => (await fetch(`http://${address}/readyz`)).ok, 'the server is ready');
    const store = await connect(address);
    await measure('connect()', store, bareMs);
    await store.close();
  } finally {
    child.kill();
    await once(child, 'exit');
  }
}

async function measureIdle(store: Store): Promise<void> {
  void store.queue('idle').work(() => {});
  await store.lock('idle');
  // The notes that follow the last write come within a minute.
  await delay(IDLE_MS);
  front.requests.length = 0;
  await delay(IDLE_MS);
  for (const method of new Set(front.requests.map((request) => request.method))) {
    const count = front.requests.filter((request) => request.method === method).length;
    print(`idle, with a worker and a lock: ${(count * DAY_MS) / IDLE_MS} ${method} requests a day`);
  }
}

try {
  const { bucket: bare } = await openArchive(bucketOf('bare'));
  const bareMs = await medianMs((at) => bare.put(String(at), Buffer.from(VALUE)));
  print(`a bare PUT: ${bareMs.toFixed(0)} ms`);

  const options = { bucket: bucketOf('embedded'), trace: { event: () => {} } };
  const first = await open(options);
  await measure('embedded', first, bareMs);
  await measureServer(bareMs);

  const closedAtMs = performance.now();
  await first.close();
  const next = await open(options);
  await next.kv.put('lone', VALUE);
  print(`from close() to the successor's first write: ${Math.round(performance.now() - closedAtMs)} ms`);
  await measureIdle(next);
  await next.close();
} finally {
  front.close();
  await server.stop();
}
