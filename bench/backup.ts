/**
 * Measures what continuous backup costs a member's puts, and prints a table.
 *
 *     node bench/dist/backup.js [--rounds 5] [--seconds 10] [--keys 100000] [--value-bytes 100]
 *                               [--in-flight 256] [--url s3://bucket/prefix]
 *
 * Rounds without a backup alternate with rounds with an encrypted one, each on a new member in this process. An
 * embedded put is the cheapest one, so the backup's share is larger here than at a server. A round overwrites the keys
 * in turn, with values that are half random. It includes the full backups that its log causes.
 *
 * The bucket is a temporary directory, unless --url names one. S3 is then reached through the variables AWS_*, and the
 * files stay there.
 */

import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { monitorEventLoopDelay } from 'node:perf_hooks';
import { pathToFileURL } from 'node:url';
import { parseArgs } from 'node:util';
import { type MemberStore, open } from '@quorate/member';
import { median } from './etcd/statistics.js';

const { values } = parseArgs({
  options: {
    rounds: { type: 'string', default: '5' },
    seconds: { type: 'string', default: '10' },
    keys: { type: 'string', default: '100000' },
    'value-bytes': { type: 'string', default: '100' },
    'in-flight': { type: 'string', default: '256' },
    url: { type: 'string' },
  },
});
const keys = Number(values.keys);
const valueBytes = Number(values['value-bytes']);
/** Hexadecimal digits compress to half. The text is longer than a compressor's window. */
const TEXT = Buffer.from(randomBytes(8 * 1024 * 1024 + valueBytes).toString('hex'));

interface Round {
  readonly putsPerSecond: number;
  /** Microseconds of all threads. */
  readonly cpuPerPut: number;
  /** The longest time for which the event loop was blocked. */
  readonly stallMs: number;
  /** The highest age of a write that was not uploaded. */
  readonly pendingMs: number;
  readonly gaps: number;
}

/** Returns the number of puts. */
async function load(member: MemberStore, forMs: number): Promise<number> {
  const endMs = performance.now() + forMs;
  let puts = 0;
  const writer = async (): Promise<void> => {
    while (performance.now() < endMs) {
      const at = (puts * valueBytes) % (TEXT.length - valueBytes);
      await member.kv.put(`key/${puts++ % keys}`, TEXT.subarray(at, at + valueBytes));
    }
  };
  await Promise.all(Array.from({ length: Number(values['in-flight']) }, writer));
  return puts;
}

async function measure(member: MemberStore, seconds: number): Promise<Round> {
  await load(member, 1_000);

  let pendingMs = 0;
  const watching = setInterval(() => {
    pendingMs = Math.max(pendingMs, member.cluster.status().backup?.pendingMs ?? 0);
  }, 100);
  const delays = monitorEventLoopDelay({ resolution: 1 });
  delays.enable();

  const [cpu, begunMs] = [process.cpuUsage(), performance.now()];
  const puts = await load(member, 1000 * seconds);
  const [{ user, system }, tookMs] = [process.cpuUsage(cpu), performance.now() - begunMs];
  delays.disable();
  clearInterval(watching);

  const { gaps = 0, problem } = member.cluster.status().backup ?? {};
  if (problem !== undefined) throw new Error(problem);
  const cpuPerPut = (user + system) / puts;
  return { putsPerSecond: (1000 * puts) / tookMs, cpuPerPut, stallMs: delays.max / 1e6, pendingMs, gaps };
}

async function round(hasBackup: boolean, seconds: number): Promise<Round> {
  const root = mkdtempSync(join(tmpdir(), 'quorate-bench-backup-'));
  const keyFile = join(root, 'key');
  writeFileSync(keyFile, randomBytes(32).toString('hex'));
  const url = `${values.url ?? pathToFileURL(root).href}/${randomBytes(8).toString('hex')}`;
  const member = await open({
    dir: join(root, 'data'),
    restore: 'never',
    ...(hasBackup && { backup: { url, keyFile } }),
  });
  try {
    return await measure(member, seconds);
  } finally {
    await member.close({ timeoutMs: 60_000 });
    rmSync(root, { recursive: true });
  }
}

function summary(rounds: readonly Round[]): Record<string, number> {
  return {
    'puts a second': Math.round(median(rounds.map(({ putsPerSecond }) => putsPerSecond))),
    'CPU per put, µs': Number(median(rounds.map(({ cpuPerPut }) => cpuPerPut)).toFixed(2)),
    'longest stall, ms': Math.round(Math.max(...rounds.map(({ stallMs }) => stallMs))),
    'oldest pending write, ms': Math.max(...rounds.map(({ pendingMs }) => pendingMs)),
    gaps: rounds.reduce((sum, { gaps }) => sum + gaps, 0),
  };
}

// The first round only compiles the code.
await round(true, 1);
const pairs: (readonly [Round, Round])[] = [];
for (let at = 0; at < Number(values.rounds); at += 1) {
  pairs.push([await round(false, Number(values.seconds)), await round(true, Number(values.seconds))]);
}
console.table({
  'without backup': summary(pairs.map(([one]) => one)),
  'with backup': summary(pairs.map(([, one]) => one)),
});
const ratios = pairs.map(([without, backed]) => backed.putsPerSecond / without.putsPerSecond);
console.log(
  `puts with a backup / without: ${median(ratios).toFixed(3)} (rounds: ${ratios.map((one) => one.toFixed(2)).join(', ')})`,
);
