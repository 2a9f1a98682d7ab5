/** The measured program. main.ts starts one for each system and round, so that no system inherits another's heap or compiled code. */
import { connected, embedded } from './quorate.js';
import { redis } from './redis.js';
import { type Jobs, ROWS } from './rows.js';

export type Target =
  | { readonly kind: 'redis'; readonly port: number }
  | { readonly kind: 'connect'; readonly checkout: string; readonly endpoints: string }
  | { readonly kind: 'open'; readonly checkout: string; readonly dir: string };

export interface Task {
  readonly target: Target;
  readonly rows: readonly string[];
  readonly ms: number;
}

/** Calls per second, by row. */
export type Rates = Record<string, number>;

async function jobsOf(target: Target): Promise<Jobs> {
  if (target.kind === 'redis') return redis(target.port);
  return await (target.kind === 'open'
    ? embedded(target.checkout, target.dir)
    : connected(target.checkout, target.endpoints));
}

const { target, rows, ms } = JSON.parse(process.argv[2] ?? '') as Task;
const jobs = await jobsOf(target);
const rates: Rates = {};
for (const [index, [row, measure]] of Object.entries(ROWS).entries()) {
  if (!rows.includes(row)) continue;
  await measure(jobs, `warm-up-${index}`, ms);
  rates[row] = await measure(jobs, `row-${index}`, ms);
}
process.stdout.write(JSON.stringify(rates), () => process.exit(0));
