/**
 * Measures how long small requests wait while another client sends each of the heavy requests in heavy.ts.
 *
 *     node bench/dist/etcd/heavy-requests.js [--system etcd,quorate] [--keys 10000,1000000] [--rounds 3] [--rows pages]
 *
 * Prints a table of medians: the longest wait in milliseconds, and in brackets the duration of the heavy request. A cell also says if any
 * round had refusals or an election. The systems take turns, each round with new clusters.
 */
import { parseArgs } from 'node:util';
import { machine, requireTools } from './cluster.js';
import { cell, HEAVY, type Measured, measureRound } from './heavy.js';

const { values } = parseArgs({
  options: {
    system: { type: 'string', default: 'quorate' },
    keys: { type: 'string', default: '1000000' },
    rounds: { type: 'string', default: '3' },
    rows: { type: 'string', default: '' },
  },
});
const rows = HEAVY.filter(({ name }) => new RegExp(values.rows).test(name));
const columns = values.keys.split(',').flatMap((count) =>
  values.system.split(',').map((name) => {
    const keys = Number(count);
    if (name !== 'quorate' && name !== 'etcd') throw new Error('--system is quorate, etcd or etcd,quorate');
    if (!(keys > 0 && keys % 10 === 0)) throw new Error('--keys takes multiples of 10, separated by commas');
    return { name, keys, rounds: [] as Measured[][] } as const;
  }),
);
if (columns.some(({ name }) => name === 'etcd')) requireTools();
for (let round = 0; round < Number(values.rounds); round++) {
  for (const { name, keys, rounds } of columns) rounds.push(await measureRound(name, rows, keys));
}
const heads = columns.map(({ name, keys }) => `${name}, ${keys.toLocaleString('en')} keys`);
console.log(`${machine()}\n\n| the other client | ${heads.join(' | ')} |\n|---|${'---|'.repeat(heads.length)}`);
for (const [at, { name }] of rows.entries()) {
  const cells = columns.map(({ rounds }) => cell(rounds.map((round) => round[at] as Measured)));
  console.log(`| ${name} | ${cells.join(' | ')} |`);
}
