/**
 * Measures the CPU time and the memory of every feature, through each interface, at a usual size and at ten times that.
 * bench/README.md explains the method. It exits with 1 if a row fails or grows too fast.
 *
 *     node bench/dist/features/main.js [--rows REGEX] [--through REGEX] [--scale 1] [--before CHECKOUT]
 *
 * --through   chooses among embedded, shared, connect, browser, cli and page, and the peers Redis and etcd
 * --scale     multiplies all sizes
 * --before    adds a column for another built checkout
 */
import { parseArgs } from 'node:util';
import { matching, positive } from '../etcd/options.js';
import { ROOT } from '../etcd/systems.js';
import type { Cost } from './meter.js';
import { gapOf, growsTooFast, isExcessive, type Result, tableOf, worstFirst } from './report.js';
import { type Row, SCALE } from './row.js';
import { COMPARED, INTERFACES, type Interface, jobOf, PEERS, type Peer, ROWS } from './rows.js';
import { Runner } from './runner.js';

/** The further runs of a row that looks bad. V8's warm-up or a snapshot of the server may have spoiled the first. */
const RETRIES = 2;
const SUSPECT_GAP = 3;
/** Each call of the browser client is an HTTP request of its own, so its sizes are smaller. */
const BROWSER_SCALE = 0.2;

const { values } = parseArgs({
  options: {
    rows: { type: 'string' },
    through: { type: 'string' },
    scale: { type: 'string' },
    before: { type: 'string' },
  },
});
const scale = positive('scale', values.scale ?? '1');
const rows = matching('rows', values.rows, Object.keys(ROWS));
const chosen = matching('through', values.through, [...PEERS, ...INTERFACES]);

function sizeOf(row: string, through: Interface | Peer): number {
  return Math.ceil((ROWS[row] as Row).size * scale * (through === 'browser' ? BROWSER_SCALE : 1));
}

/** Measures each chosen row that has a job for this interface or peer. */
async function measureAll<Figure>(
  through: Interface | Peer,
  checkout: string,
  measure: (runner: Runner, row: string, size: number) => Promise<Figure>,
): Promise<Map<string, Figure>> {
  const figures = new Map<string, Figure>();
  if (!chosen.includes(through)) return figures;
  console.error(`${Math.round(performance.now() / 1000)} s: ${through}`);

  await using runner = new Runner(through, checkout);
  for (const row of rows.filter((name) => jobOf(name, through) !== undefined)) {
    try {
      // This run is the warm-up. A command starts cold in any case.
      if (through !== 'cli') await runner.run({ row, size: sizeOf(row, through), hasMemory: false });
      figures.set(row, await measure(runner, row, sizeOf(row, through)));
    } catch (error) {
      console.error(error);
      process.exitCode = 1;
    }
  }
  return figures;
}

async function largeMs(runner: Runner, row: string, size: number): Promise<number> {
  const run = async (): Promise<number> => (await runner.run({ row, size: SCALE * size, hasMemory: false })).cpuMs;
  return Math.min(await run(), await run());
}

const peerMs = new Map<Peer, Map<string, number>>();
for (const peer of PEERS) peerMs.set(peer, await measureAll(peer, ROOT, largeMs));

function peersOf(row: string, through: Interface): Record<string, number> {
  const comparable = [...peerMs].filter(([peer, ms]) => ms.has(row) && COMPARED[peer].includes(through));
  return Object.fromEntries(comparable.map(([peer, ms]) => [peer, ms.get(row) as number]));
}

/** The large size runs first. Code that V8 has not optimized yet would otherwise hide a part of the growth. */
async function resultOf(
  runner: Runner,
  row: string,
  through: Interface,
  beforeMs: number | undefined,
): Promise<Result> {
  const size = sizeOf(row, through);
  const runLarge = (): Promise<Cost> => runner.run({ row, size: SCALE * size, hasMemory: true });
  const [large, usual] = [await runLarge(), await runner.run({ row, size, hasMemory: true })];
  const peers = peersOf(row, through);

  let result: Result = {
    row,
    through,
    size,
    outputGrowth: ROWS[row]?.outputGrowth ?? SCALE,
    usual,
    large,
    peers,
    beforeMs,
  };
  for (let retry = 0; retry < RETRIES && (growsTooFast(result) || gapOf(result) > SUSPECT_GAP); retry++) {
    const again = await runLarge();
    result = { ...result, large: { ...result.large, cpuMs: Math.min(result.large.cpuMs, again.cpuMs) } };
    if (!isExcessive(result, 'bytes')) continue;

    // A server that frees the log of earlier runs makes the usual size look too small.
    const { bytes } = await runner.run({ row, size, hasMemory: true });
    result = {
      ...result,
      usual: { ...usual, bytes: Math.max(result.usual.bytes, bytes) },
      large: { ...result.large, bytes: Math.min(result.large.bytes, again.bytes) },
    };
  }
  return result;
}

const results: Result[] = [];
for (const through of INTERFACES) {
  const before = values.before === undefined ? undefined : await measureAll(through, values.before, largeMs);
  results.push(
    ...(await measureAll(through, ROOT, (runner, row) => resultOf(runner, row, through, before?.get(row)))).values(),
  );
}

const excessive = results.filter(growsTooFast).length;
const verdict = `The ${rows.length} features make ${results.length} rows, of which ${excessive} grow too fast.`;
console.log(`${tableOf(worstFirst(results))}\n\n${verdict}`);
if (excessive > 0) process.exitCode = 1;
