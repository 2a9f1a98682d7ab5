/**
 * Runs a small shop at full speed on three members with a backup, and checks that its use of memory and disk levels
 * off.
 *
 *     node packages/system-tests/dist/test/soak/shop.js [--minutes 20] [--customers 64]
 *
 * Exits with 1 if a call has failed, or if a figure's peak in the last third of the run is over a fifth above its peak
 * before. Steady growth would put it half above. A shorter stretch makes a poor baseline, because the figures follow
 * the rate, which varies with the machine. The members' figures are those of the largest member.
 */
import { readdirSync, statSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { parseArgs } from 'node:util';
import type { connect } from '@quorate/client';
import { ProcessCluster, type ProcessMember } from '@quorate/testkit';
import { openShop } from '@quorate/testkit/common/shop';
import { serveCommand } from '../common/support.js';

/** The bundle that users install. */
const CLIENT = new URL('../../../../server/dist/programs/client.js', import.meta.url);
const MiB = 1024 * 1024;
const GROWTH_MAX = 1.2;
const LINES = 40;
/** Samples for each printed line, which shows their peaks. Logs and history rise and fall between two lines. */
const SAMPLES_PER_LINE = 5;
/** Records of `once` last for up to 20 minutes, so they are kept rare. */
const SHOP = { lifetimeMs: 10_000, leaseMs: 10_000, reports: '* * * * *', onceEvery: 1_000 };
const FIGURES = ['member MiB', 'shop MiB', 'store MiB', 'disk MiB', 'backup MiB', 'keys', 'leases'] as const;

type Sample = Readonly<Record<(typeof FIGURES)[number], number>>;

function positive(option: string, text: string): number {
  const value = Number(text);
  if (value > 0 && Number.isFinite(value)) return value;
  throw new Error(`--${option} takes a positive number, not '${text}'`);
}

const { values } = parseArgs({
  options: { minutes: { type: 'string', default: '20' }, customers: { type: 'string', default: '64' } },
});
const runMs = positive('minutes', values.minutes) * 60_000;
const customers = Math.ceil(positive('customers', values.customers));

function bytesBelow(dir: string): number {
  let bytes = 0;
  for (const entry of readdirSync(dir, { withFileTypes: true })) {
    const at = path.join(dir, entry.name);
    // A member may delete a file at any moment.
    bytes += entry.isDirectory() ? bytesBelow(at) : (statSync(at, { throwIfNoEntry: false })?.size ?? 0);
  }
  return bytes;
}

async function sampleOf(member: ProcessMember, backup: string): Promise<Sample> {
  const status = await member.status();
  if (status === undefined) throw new Error(`${member.name} does not respond:\n${member.logText(25)}`);
  const metrics = await (await fetch(`http://${member.address}/metrics`)).text();
  return {
    'member MiB': Number(/^process_resident_memory_bytes (\S+)$/m.exec(metrics)?.[1]) / MiB,
    'shop MiB': process.memoryUsage.rss() / MiB,
    'store MiB': status.storeBytes / MiB,
    'disk MiB': bytesBelow(member.dataDirectory) / MiB,
    'backup MiB': bytesBelow(backup) / MiB,
    keys: status.keys,
    leases: status.leases,
  };
}

function peakOf(samples: readonly Sample[]): Sample {
  return Object.fromEntries(
    FIGURES.map((figure) => [figure, Math.max(...samples.map((one) => one[figure]))]),
  ) as Sample;
}

function print(cells: readonly (string | number)[]): void {
  console.log(cells.map((cell) => (typeof cell === 'number' ? cell.toFixed(0) : cell).padStart(11)).join(''));
}

/** Returns a line for each figure that has not levelled off. */
function growthIn(lines: readonly Sample[]): readonly string[] {
  const third = Math.floor(lines.length / 3);
  const [before, last] = [peakOf(lines.slice(0, -third)), peakOf(lines.slice(-third))];
  return FIGURES.filter((figure) => !(last[figure] <= GROWTH_MAX * before[figure])).map(
    (figure) => `${figure} does not level off: ${before[figure].toFixed(0)}, then ${last[figure].toFixed(0)}`,
  );
}

/** Returns the problems that the run has shown. */
async function run(cluster: ProcessCluster, backup: string): Promise<readonly string[]> {
  const library = (await import(CLIENT.href)) as { connect: typeof connect };
  const store = await library.connect(cluster.addresses());
  const failures: string[] = [];
  const over = new AbortController();
  let [visits, failed] = [0, 0];
  const onError = (error: unknown): void => {
    if (failed++ < 5) failures.push(String(error));
  };
  const shop = openShop(store, { ...SHOP, onError });
  const ended = shop.ended.catch(onError);
  const visitors = Array.from({ length: customers }, async () => {
    while (!over.signal.aborted) await shop.visit(visits++).catch(onError);
  });
  const lines: Sample[] = [];
  print(['seconds', 'visits', 'refused', ...FIGURES]);
  try {
    const startMs = performance.now();
    for (let line = 0; line < LINES; line++) {
      const samples: Sample[] = [];
      for (let sample = 1; sample <= SAMPLES_PER_LINE; sample++) {
        await sleep(Math.max(0, startMs + (runMs * (line + sample / SAMPLES_PER_LINE)) / LINES - performance.now()));
        samples.push(...(await Promise.all(cluster.members.map((member) => sampleOf(member, backup)))));
      }
      const peak = peakOf(samples);
      lines.push(peak);
      print([(performance.now() - startMs) / 1000, visits, failed, ...FIGURES.map((figure) => peak[figure])]);
    }
  } finally {
    over.abort();
    await Promise.all(visitors);
    await store.close();
    await ended;
  }
  const state = (await (await cluster.leader()).status())?.backup?.state;
  return [
    ...(failed > 0 ? [`${failed} calls have failed, first with:`, ...failures] : []),
    ...(state === 'ok' ? [] : [`the backup's state is ${state}`]),
    ...growthIn(lines),
  ];
}

const backup = await mkdtemp(path.join(tmpdir(), 'quorate-shop-'));
try {
  const cluster = await ProcessCluster.start({
    size: 3,
    command: serveCommand,
    env: { QUORATE_BACKUP_URL: pathToFileURL(backup).href, QUORATE_BACKUP_KEY_FILE: 'none', QUORATE_BACKUP_KEEP: '1m' },
  });
  let problems: readonly string[];
  try {
    problems = await run(cluster, backup);
  } finally {
    await cluster.stop();
  }
  console.log(problems.length === 0 ? 'No write was refused, and every figure has levelled off.' : problems.join('\n'));
  process.exitCode = problems.length === 0 ? 0 : 1;
} finally {
  await rm(backup, { recursive: true, force: true });
}
