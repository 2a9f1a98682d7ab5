/**
 * Measures how long a small store is away while a deployment hands it over through a local S3 server, and the requests
 * of an idle store.
 *
 *     node bench/dist/handover.js [deployments] [delay in ms]     default 20 and 0; the delay is added each way
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { type MemberStore, open } from '@quorate/member';
import { Link } from '@quorate/testkit/servers/link';
import { startS3Server } from '@quorate/testkit/servers/s3';

const IDLE_MS = 60_000;
const DAY_MS = 86_400_000;
/** Milliseconds for which each instance serves, and for which the next one waits beside it. */
const SERVE_MS = 600;

const [deployments = 20, delayMs = 0] = process.argv.slice(2).map(Number);
const root = mkdtempSync(path.join(tmpdir(), 'quorate-handover-'));
const server = await startS3Server();
const link = await Link.to(server.s3.endpoint);
link.delayMs = delayMs;

function start(isLinked: boolean): Promise<MemberStore> {
  const s3 = { ...server.s3, ...(isLinked && { endpoint: `http://${link.endpoint}` }) };
  const backup = { url: server.url('handover'), keyFile: 'none', s3 };
  return open({ dir: mkdtempSync(path.join(root, 'data-')), backup, restore: 'if-empty', trace: { event: () => {} } });
}

function report(name: string, times: readonly number[]): void {
  const sorted = times.map(Math.round).toSorted((one, other) => one - other);
  const figures = `median ${sorted[Math.floor(sorted.length / 2)]} ms, longest ${sorted.at(-1)} ms`;
  process.stdout.write(`${name}: ${figures}, last ${Math.round(times.at(-1) ?? 0)} ms\n`);
}

try {
  const times = { 'start-first': [] as number[], 'stop-first': [] as number[] };
  let store = await start(delayMs > 0);
  for (let at = 1; at <= deployments; at += 1) {
    const kind = at % 2 === 0 ? 'stop-first' : 'start-first';
    const waiting = kind === 'start-first' ? start(delayMs > 0) : undefined;
    await delay(SERVE_MS);
    await store.kv.increment('invoices');
    const stoppedAtMs = performance.now();
    await store.close();
    store = await (waiting ?? start(delayMs > 0));
    if ((await store.kv.increment('invoices')) !== 2 * at) throw new Error('a write was lost');
    times[kind].push(performance.now() - stoppedAtMs);
  }
  for (const [kind, measured] of Object.entries(times)) report(`from close() to the next write, ${kind}`, measured);

  await store.close();
  store = await start(true);
  // The notes that follow the last write come within a minute.
  await delay(1.5 * IDLE_MS);
  link.kept = [];
  await delay(IDLE_MS);
  const methods = String(Buffer.concat(link.kept)).match(/\b[A-Z]+(?= \/\S* HTTP\/1\.1)/g) ?? [];
  for (const method of new Set(methods)) {
    const count = methods.filter((one) => one === method).length;
    process.stdout.write(`idle: ${(count * DAY_MS) / IDLE_MS} ${method} requests a day\n`);
  }
  await store.close();
} finally {
  await Promise.all([link.close(), server.stop()]);
  rmSync(root, { recursive: true });
}
