/**
 * Measures `quorate get --offline` beside a restart of the same member, which ends when the member has served that key.
 *
 *     node bench/dist/offline.js [megabytes]     default 1,000
 *
 * The two alternate for three rounds, with the files in the system's cache. Memory is the peak of the resident set.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { freePorts, waitUntil } from '@quorate/testkit';
import { bulkFill, KEY_BYTES, spreadKey, VALUE } from './load/fill.js';

const PROGRAM = fileURLToPath(new URL('../../packages/server/dist/programs/quorate.js', import.meta.url));
const ROUNDS = 3;
const START_TIMEOUT_MS = 600_000;
const KEY = Buffer.from(spreadKey(0)).toString();

interface Cost {
  readonly seconds: number;
  readonly megabytes: number;
}

const megabytes = Number(process.argv[2] ?? 1_000);
if (!(megabytes > 0)) throw new Error('the argument is the size of keys and values in megabytes');
const root = mkdtempSync(path.join(tmpdir(), 'quorate-bench-offline-'));
const [dir, peakFile] = [path.join(root, 'data'), path.join(root, 'peak')];
const [port, peerPort] = await freePorts(2);
const origin = `http://127.0.0.1:${port}`;

/** Runs the program. `use` returns when the measured work is done, and the program then has to end. */
async function measure(args: readonly string[], use?: () => Promise<unknown>): Promise<Cost> {
  const report = `import { writeFileSync } from 'node:fs';
    process.on('exit', () => writeFileSync(${JSON.stringify(peakFile)}, String(process.resourceUsage().maxRSS)));`;
  const begunMs = performance.now();
  const child = spawn(process.execPath, ['--import', `data:text/javascript,${report}`, PROGRAM, ...args], {
    stdio: 'ignore',
  });
  const exited = once(child, 'exit');

  let endedMs = 0;
  try {
    await Promise.race([use?.() ?? exited, exited]);
    endedMs = performance.now();
  } finally {
    child.kill('SIGTERM');
  }
  if ((await exited)[0] !== 0) throw new Error(`quorate ${args.join(' ')} has failed`);
  return { seconds: (endedMs - begunMs) / 1e3, megabytes: Number(readFileSync(peakFile, 'utf8')) / 1e3 };
}

function serve(use: () => Promise<unknown>): Promise<Cost> {
  const addresses = ['--listen', `127.0.0.1:${port}`, '--peer-listen', `127.0.0.1:${peerPort}`];
  return measure(
    ['serve', '--name', 'a', '--data-dir', dir, ...addresses, '--bootstrap', 'true', '--quota', '8GiB'],
    use,
  );
}

function served(route: string): Promise<unknown> {
  return waitUntil(async () => (await fetch(origin + route)).ok, route, { timeoutMs: START_TIMEOUT_MS });
}

function medianOf(costs: readonly Cost[], figure: keyof Cost): number {
  return costs.map((cost) => cost[figure]).toSorted((a, b) => a - b)[Math.floor(costs.length / 2)] ?? Number.NaN;
}

try {
  const keys = Math.ceil((megabytes * 1e6) / (KEY_BYTES + VALUE.length));
  await serve(async () => (await served('/readyz'), await bulkFill(origin, keys)));
  console.log(`${megabytes} MB in ${keys} keys`);

  const [restarts, reads]: [Cost[], Cost[]] = [[], []];
  for (let round = 0; round < ROUNDS; round += 1) {
    reads.push(await measure(['get', KEY, '--offline', dir]));
    restarts.push(await serve(() => served(`/key/${encodeURIComponent(KEY)}`)));
  }

  for (const figure of ['seconds', 'megabytes'] as const) {
    const [restart, read] = [medianOf(restarts, figure), medianOf(reads, figure)];
    console.log(
      `${figure}: restart ${restart.toFixed(1)}, --offline ${read.toFixed(1)}, ratio ${(read / restart).toFixed(2)}`,
    );
  }
} finally {
  rmSync(root, { recursive: true });
}
