/**
 * The measured program: `node NODE_FLAGS program.js INTERFACE CHECKOUT`. It starts its server, and responds to each
 * Task of its parent with a Cost. An error ends the program.
 */
import { hash } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { type Cost, Meter } from './meter.js';
import type { Run } from './row.js';
import { type Interface, jobOf, type Peer, ROWS } from './rows.js';
import { SYSTEMS } from './systems.js';

export interface Task {
  readonly row: string;
  readonly size: number;
  /** Whether to measure the memory, which takes several garbage collections. */
  readonly hasMemory: boolean;
}

const [through, checkout] = process.argv.slice(2) as [Interface | Peer, string];
const root = mkdtempSync(path.join(tmpdir(), 'quorate-features-'));
for (const event of ['disconnect', 'SIGINT', 'SIGTERM']) process.once(event, () => process.exit());
const system = await SYSTEMS[through](checkout, root).finally(() => {
  process.once('exit', () => rmSync(root, { recursive: true, force: true, maxRetries: 5 }));
});

async function measure({ row, size, hasMemory }: Task): Promise<Cost> {
  const meter = new Meter(system.server, hasMemory);
  const dir = mkdtempSync(path.join(root, 'run-'));
  const deferred: (() => unknown)[] = [() => rmSync(dir, { recursive: true })];
  const run: Run = {
    size,
    names: Array.from({ length: size }, (_, at) => hash('sha1', `${row}/${at}`).slice(0, 12)),
    restart: () => meter.restart(),
    atPeak: () => meter.atPeak(),
    defer: (step) => deferred.unshift(step),
  };

  const { given, job } = await system.begin(run, meter, dir);
  if (given !== undefined) await ROWS[row]?.given?.(given);
  await meter.restart();
  // The job's result stays reachable until its memory has been measured.
  const result = await jobOf(row, through)?.(job as never);
  run.defer(() => result);
  const cost = await meter.stop();

  for (const step of deferred) await step();
  return cost;
}

process.on('message', (task: Task) => void measure(task).then((cost) => process.send?.(cost)));
process.send?.('ready');
