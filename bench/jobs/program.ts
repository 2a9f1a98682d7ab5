/**
 * The measured program. main.ts starts one for each system and round, so that no system inherits another's heap or
 * compiled code.
 */
import { bytesPerKey, MEMORY_ROWS } from './memory.js';
import { connected, embedded } from './quorate.js';
import { redis } from './redis.js';
import { type Jobs, ROWS, steadyRate, TIME_ROWS } from './rows.js';

export type Target =
  | { readonly kind: 'redis'; readonly port: number }
  | { readonly kind: 'connect'; readonly checkout: string; readonly endpoints: string }
  | { readonly kind: 'open'; readonly checkout: string; readonly dir: string };

export interface Task {
  readonly target: Target;
  readonly rows: readonly string[];
  readonly ms: number;
  /** Number of keys in a row of memory. */
  readonly keys: number;
  /** The process whose memory counts. Default: the program. */
  readonly pid: number | undefined;
}

/** Calls per second, microseconds or bytes per key, by row. */
export type Rates = Record<string, number>;

async function jobsOf(target: Target): Promise<Jobs> {
  if (target.kind === 'redis') return redis(target.port);
  return await (target.kind === 'open'
    ? embedded(target.checkout, target.dir)
    : connected(target.checkout, target.endpoints));
}

const { target, rows, ms, keys, pid = process.pid } = JSON.parse(process.argv[2] ?? '') as Task;
const jobs = await jobsOf(target);
const rates: Rates = {};
for (const [index, [row, measure]] of Object.entries(ROWS).entries()) {
  if (rows.includes(row)) rates[row] = await steadyRate((turn) => measure(jobs, `row-${index}-${turn}`, ms));
}
for (const [index, [row, measure]] of Object.entries(TIME_ROWS).entries()) {
  const inverse = async (turn: number): Promise<number> => 1 / (await measure(jobs, `time-${index}-${turn}`, ms));
  if (rows.includes(row)) rates[row] = 1 / (await steadyRate(inverse));
}
for (const [row, call] of Object.entries(MEMORY_ROWS)) {
  if (rows.includes(row)) rates[row] = await bytesPerKey(jobs[call], pid, keys);
}
process.stdout.write(JSON.stringify(rates), () => process.exit(0));
