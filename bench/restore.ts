/**
 * Measures the way back from a continuous backup on a local S3 server: the time of a restore, and the writes that a
 * crash loses.
 *
 *     node bench/dist/restore.js [megabytes]     default 1,000; four fifths are in a full snapshot,
 *                                                and the rest in the log
 *
 * Each step runs in a process of its own, as this file with the step's name. The values are half random, so they
 * compress to about half.
 */
import { execFile, spawn } from 'node:child_process';
import { randomBytes, randomFillSync } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { type MemberStore, type OpenOptions, open } from '@quorate/member';
import { waitUntil } from '@quorate/testkit';
import { quorate } from '@quorate/testkit/servers/command-line';
import { startS3Server } from '@quorate/testkit/servers/s3';
import { KEY_BYTES, spreadKey, VALUE } from './load/fill.js';

const SELF = fileURLToPath(import.meta.url);
const WRITERS = 512;
const CRASHES = 5;
const FULL_SHARE = 0.8;
const FULL_TIMEOUT_MS = 3_600_000;
/** Longer than a restoring member waits for the next upload of a cluster that may be alive. */
const QUIET_MS = 3_000;

interface Job {
  readonly options: Required<Pick<OpenOptions, 'dir' | 'backup' | 'quotaBytes'>>;
  readonly env: Record<string, string>;
  readonly keys: number;
}

async function fill({ kv }: MemberStore, from: number, to: number): Promise<void> {
  let next = from;
  const write = async (): Promise<void> => {
    while (next < to) await kv.put(spreadKey(next++), randomFillSync(Buffer.from(VALUE), 0, VALUE.length / 2));
  };
  await Promise.all(Array.from({ length: WRITERS }, write));
}

function firstFull(store: MemberStore): Promise<unknown> {
  return waitUntil(() => store.cluster.status().backup?.state === 'ok', 'a full', { timeoutMs: FULL_TIMEOUT_MS });
}

async function command(env: Job['env'], ...args: readonly string[]): Promise<void> {
  const { code, err } = await quorate(['backup', ...args], env);
  if (code !== 0) throw new Error(err);
}

const STEPS: Readonly<Record<string, (job: Job) => Promise<unknown>>> = {
  async fill({ options: { backup, ...plain }, keys }) {
    const inFull = Math.round(FULL_SHARE * keys);
    const before = await open(plain);
    await fill(before, 0, inFull);
    await before.close();
    const store = await open({ ...plain, backup });
    await firstFull(store);
    await fill(store, inFull, keys);
    await store.close({ timeoutMs: FULL_TIMEOUT_MS });
  },
  verify: ({ env }) => command(env, 'verify'),
  restore: ({ env, options }) => command(env, 'restore', '--latest', '--data-dir', options.dir),
  async 'if-empty'({ options, keys }) {
    const store = await open({ ...options, restore: 'if-empty' });
    await store.ready();
    if (store.cluster.status().keys !== keys) {
      throw new Error(`${store.cluster.status().keys} of ${keys} keys are back`);
    }
  },
  /** Writes the time until it is killed. */
  async write({ options }) {
    const store = await open(options);
    await firstFull(store);
    console.log('writing');
    for (;;) await store.kv.put('time', String(Date.now()));
  },
};

async function measure(step: string, job: Job): Promise<string> {
  const { stdout } = await promisify(execFile)(process.execPath, [
    ...process.execArgv,
    SELF,
    step,
    JSON.stringify(job),
  ]);
  rmSync(job.options.dir, { recursive: true, force: true });
  return stdout.trim();
}

/** Returns the milliseconds from the last restored write to the kill. */
async function crash(job: Job): Promise<number> {
  const writer = spawn(process.execPath, [SELF, 'write', JSON.stringify(job)], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  await once(writer.stdout, 'data');
  await delay(2_000 + 1_000 * Math.random());

  const killedAtMs = Date.now();
  writer.kill('SIGKILL');
  await once(writer, 'exit');
  rmSync(job.options.dir, { recursive: true });

  const store = await open({ ...job.options, restore: 'if-empty' });
  const lostMs = killedAtMs - Number(String((await store.kv.get('time'))?.value));
  await store.close();
  rmSync(job.options.dir, { recursive: true });
  return lostMs;
}

async function main(megabytes: number): Promise<void> {
  if (!(megabytes > 0)) throw new Error('the argument is the size of keys and values in megabytes');

  const server = await startS3Server();
  const root = mkdtempSync(path.join(tmpdir(), 'quorate-bench-restore-'));
  const keyFile = path.join(root, 'key');
  const keys = Math.ceil((megabytes * 1e6) / (KEY_BYTES + VALUE.length));
  const jobIn = (prefix: string): Job => ({
    options: {
      dir: path.join(root, 'data'),
      quotaBytes: -1,
      backup: { url: server.url(prefix), keyFile, s3: server.s3 },
    },
    env: { ...server.env, QUORATE_BACKUP_URL: server.url(prefix), QUORATE_BACKUP_KEY_FILE: keyFile },
    keys,
  });

  try {
    writeFileSync(keyFile, randomBytes(32).toString('hex'));
    console.log(`${megabytes} MB in ${keys} keys`);
    await measure('fill', jobIn('large'));
    await delay(QUIET_MS);

    for (const step of ['verify', 'restore', 'if-empty']) {
      console.log(`${step.padEnd(10)}${await measure(step, jobIn('large'))}`);
    }

    const losses: number[] = [];
    for (let count = 0; count < CRASHES; count++) losses.push(await crash(jobIn(`crash${count}`)));
    console.log(`${'kill -9'.padEnd(10)}lost the writes of the last ${losses.join(', ')} ms`);
  } finally {
    await server.stop();
    rmSync(root, { recursive: true });
  }
}

const [first = '1000', job] = process.argv.slice(2);
if (job === undefined) await main(Number(first));
else {
  const begunMs = performance.now();
  await STEPS[first]?.(JSON.parse(job) as Job);
  const { userCPUTime, systemCPUTime, maxRSS } = process.resourceUsage();
  const [seconds, cpuSeconds] = [(performance.now() - begunMs) / 1e3, (userCPUTime + systemCPUTime) / 1e6];
  console.log(`${seconds.toFixed(1)} s, ${cpuSeconds.toFixed(1)} s of CPU, ${Math.round(maxRSS / 1e3)} MB of memory`);
  // The member that has restored would otherwise go on to upload a full.
  process.exit(0);
}
