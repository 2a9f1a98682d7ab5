/**
 * Measures how many times faster than real time the simulator runs clusters. Prints a table, and writes bench/results/simulation.json.
 *
 *     taskset -c 0 node bench/dist/simulation.js [--seed 1] [--runs 200]
 *
 * On Linux, `taskset` keeps V8's helper threads on the same CPU as the simulator.
 *
 * Each seed generates a random scenario with faults. Every cluster has three members and six clients. The table has three configurations:
 *
 * - `default settings`: the members use their default settings, and values have up to 256 bytes.
 * - `drawn settings`: the members use random settings that make rare cases common, such as short heartbeat intervals and small log
 *   segments. Each second of virtual time then takes more work to simulate.
 * - `busy`: the members use random settings, and each client pauses for only 2 ms between operations.
 *
 * The `speed` column is virtual time divided by real time. The `by CPU time` column divides by the CPU time of all threads instead, so
 * other processes do not affect that column. The table also shows the warm-up runs (FIRST_RUNS) separately, because V8 is still compiling
 * during them.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { type FaultName, run, type Scenario, withoutFaults } from '@quorate/simulator';
import { tuneEngine } from '@quorate/simulator/cli';

const ROOT = path.join(path.dirname(fileURLToPath(import.meta.url)), '..', '..');
const RESULTS = path.join(ROOT, 'bench', 'results');
/** Number of warm-up runs. After these runs, V8 has compiled most of the code. */
const FIRST_RUNS = 40;

/**
 * Faults that the benchmark disables. The `add` fault is disabled because it adds members for good, and could grow a cluster from three
 * members to nine.
 */
const WITHOUT: readonly FaultName[] = ['add'];

const CROWD = { members: 3, clients: 6 } as const;

const MiB = 1024 * 1024;
/** The default settings of a member, copied from packages/replica/src/member/arguments/options.ts. */
const DEFAULTS: Partial<Scenario> = {
  tickMs: 20,
  heartbeatTicks: 5,
  electionTicks: 25,
  requestTimeoutTicks: 1000,
  segmentBytes: 64 * MiB,
  historyBytesMax: 64 * MiB,
  snapshotLogBytesMin: 32 * MiB,
  snapshotBytesPerSecondMax: 128 * MiB,
  limits: {},
};

const LOADS: Readonly<Record<string, Partial<Scenario>>> = {
  'default settings, faults': { ...CROWD, ...DEFAULTS, valueBytesMax: 256 },
  'drawn settings, faults': CROWD,
  'drawn settings, busy, faults': { ...CROWD, thinkMs: 2 },
};

interface Measured {
  readonly load: string;
  readonly runs: number;
  readonly virtualSeconds: number;
  readonly operationsPerVirtualSecond: number;
  readonly events: number;
  readonly failures: number;
  /** Virtual time divided by real time. */
  readonly speed: number;
  readonly speedOfFirst: number;
  readonly speedOfOthers: number;
  readonly speedByProcessorTime: number;
}

interface Part {
  virtualMs: number;
  realMs: number;
}

function speed({ virtualMs, realMs }: Part): number {
  return virtualMs / realMs;
}

function measure(load: string, change: Partial<Scenario>, seed: number, runs: number): Measured {
  const first: Part = { virtualMs: 0, realMs: 0 };
  const others: Part = { virtualMs: 0, realMs: 0 };
  let [events, operations, failures] = [0, 0, 0];
  const usedBefore = process.cpuUsage();
  for (let i = 0; i < runs; i++) {
    const part = i < FIRST_RUNS ? first : others;
    const beganMs = performance.now();
    const result = run({ seed: seed + i, change: withoutFaults(seed + i, WITHOUT, change) });
    part.realMs += performance.now() - beganMs;
    part.virtualMs += result.virtualMs;
    events += result.events;
    operations += result.operations.ok + result.operations.rejected + result.operations.unknown;
    failures += result.failure === undefined ? 0 : 1;
  }
  const { user, system } = process.cpuUsage(usedBefore);
  const virtualMs = first.virtualMs + others.virtualMs;
  return {
    load,
    runs,
    virtualSeconds: virtualMs / 1000,
    operationsPerVirtualSecond: (1000 * operations) / virtualMs,
    events,
    failures,
    speed: virtualMs / (first.realMs + others.realMs),
    speedOfFirst: speed(first),
    speedOfOthers: speed(others),
    speedByProcessorTime: (1000 * virtualMs) / (user + system),
  };
}

function print(measured: readonly Measured[]): void {
  const columns = [
    'load',
    'virtual s',
    'operations/s',
    'speed',
    `first ${FIRST_RUNS}`,
    'others',
    'by CPU time',
    'failed',
  ];
  const rows = measured.map((one) => [
    one.load,
    one.virtualSeconds.toFixed(0),
    one.operationsPerVirtualSecond.toFixed(0),
    ...[one.speed, one.speedOfFirst, one.speedOfOthers, one.speedByProcessorTime].map(
      (factor) => `${factor.toFixed(0)}x`,
    ),
    `${one.failures}`,
  ]);
  console.log(`${os.cpus().length} x ${os.cpus()[0]?.model}, Node.js ${process.version}, ${new Date().toISOString()}`);
  for (const row of [columns, ...rows]) {
    console.log(row.map((cell, i) => (i === 0 ? cell.padEnd(36) : cell.padStart(13))).join(''));
  }
}

const { values } = parseArgs({
  options: { seed: { type: 'string', default: '1' }, runs: { type: 'string', default: '200' } },
});
// Use the same V8 settings as `quorate simulate`.
tuneEngine();
const measured = Object.entries(LOADS).map(([load, change]) =>
  measure(load, change, Number(values.seed), Number(values.runs)),
);
print(measured);
mkdirSync(RESULTS, { recursive: true });
const file = path.join(RESULTS, 'simulation.json');
writeFileSync(file, `${JSON.stringify({ date: new Date().toISOString(), ...values, measured }, undefined, 2)}\n`);
console.log(`\nwritten to ${path.relative(ROOT, file)}`);
