/**
 * Runs the three loads from load.ts at full size on three members, and prints the latency that another client sees
 * meanwhile:
 *
 *     node packages/server/dist/test/foreign/slow-readers/bin.js [--system etcd]
 *
 * Members keep their data under TMPDIR. The clients share one machine with the members, and reading the responses takes
 * most of the time.
 */
import { parseArgs } from 'node:util';
import { ForeignSystem, type SystemName } from '../support/systems.js';
import { FLAGS, listAtOnce, timeOutTogether, watchSlowly } from './load.js';
import type { ProbeResult } from './probe.js';

const { values } = parseArgs({ options: { system: { type: 'string', default: 'quorate' } } });
const system = await ForeignSystem.start(values.system as SystemName, { size: 3, flags: FLAGS });
const leader = await system.leader();

async function report(name: string, load: () => Promise<ProbeResult>): Promise<void> {
  const startMs = performance.now();
  const outcome = await load().then(
    ({ calls, failures, medianMs, worstMs }) =>
      `another client: ${calls} calls, ${failures.length} failed, median ${medianMs.toFixed(1)} ms, longest ${worstMs.toFixed(0)} ms`,
    (error: Error) => {
      process.exitCode = 1;
      return `failed: ${error.message}`;
    },
  );
  const seconds = ((performance.now() - startMs) / 1000).toFixed(1);
  const memory = system.members.map((member) => `${Math.round((member.residentBytes() ?? 0) / 1e6)} MB`).join(', ');
  process.stdout.write(`${name}: ${seconds} s, members have ${memory}\n  ${outcome}\n`);
}

try {
  await report('1,000 watches read 5 puts of 1.4 MB, slowly', () =>
    watchSlowly(leader, { watches: 1000, connections: 10, puts: 5, valueBytes: 1_400_000, busyMs: 2000 }),
  );
  await report('4,000 reads time out together', () => timeOutTogether(system, { reads: 4000, timeoutMs: 2000 }));
  await report('100 lists of 10,000 keys at once', () => listAtOnce(leader, { lists: 100, keys: 10_000 }));
} finally {
  await system.stop();
}
