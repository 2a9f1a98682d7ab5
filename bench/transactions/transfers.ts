/**
 * Measures bank transfers with transact(), beside etcd with the software transactions of the npm package `etcd3`.
 *
 *     node bench/dist/transactions/transfers.js [--seconds 1] [--rounds 3] [--no-etcd] [CHECKOUT...]
 *
 * Each system is one member on loopback and one client process. The systems take turns, and the table has the medians.
 * The client's CPU time shows how much of a difference is due to the client library. Several built checkouts show the
 * cost of a change. The program fails if money is made or lost.
 */
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { parseArgs } from 'node:util';
import { EtcdServers } from '@quorate/testkit';
import { requireTools } from '../etcd/cluster.js';
import { positive } from '../etcd/options.js';
import { median, medianAndRange, shown } from '../etcd/statistics.js';
import { ETCD, ROOT } from '../etcd/systems.js';
import { programOf } from '../jobs/quorate.js';
import type { Figures, Load } from './transfer-client.js';

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    seconds: { type: 'string', default: '1' },
    rounds: { type: 'string', default: '3' },
    'no-etcd': { type: 'boolean', default: false },
  },
});
const [forMs, rounds] = [1_000 * positive('seconds', values.seconds), positive('rounds', values.rounds)];
const WARM_UP: Load = { accounts: 10_000, callers: 100, forMs: 3 * forMs };
const ROWS: Readonly<Record<string, Load>> = {
  '1 caller': { accounts: 10_000, callers: 1, forMs },
  '100 callers, no conflicts': { accounts: 10_000, callers: 100, forMs, isApart: true },
  '100 callers, 10,000 accounts': { accounts: 10_000, callers: 100, forMs },
  '100 callers, 10 accounts': { accounts: 10, callers: 100, forMs },
  'thousands of other promises, beside 1 caller': { accounts: 10_000, callers: 1, forMs, countsPromises: true },
};

const servers: EtcdServers[] = [];
const clients = new Map<string, ChildProcess>();

async function replyOf(client: ChildProcess): Promise<Figures> {
  return ((await once(client, 'message')) as [Figures])[0];
}

function measure(client: ChildProcess, load: Load): Promise<Figures> {
  client.send(load);
  return replyOf(client);
}

async function start(name: string, command: readonly string[], checkout: string): Promise<void> {
  const server = await EtcdServers.start({ command });
  servers.push(server);
  const client = fork(new URL('transfer-client.js', import.meta.url), [...server.endpoints, checkout]);
  client.on('exit', (code) => code && client.emit('error', new Error(`the client of ${name} has failed`)));
  clients.set(name, client);
  await replyOf(client);
  await measure(client, WARM_UP);
}

try {
  for (const checkout of positionals.length > 0 ? positionals : [ROOT]) {
    await start(
      positionals.length > 0 ? checkout : 'Quorate',
      [process.execPath, programOf(checkout, 'quorate-etcd')],
      checkout,
    );
  }
  if (!values['no-etcd']) {
    requireTools();
    await start('etcd with etcd3', [ETCD], '');
  }
  console.log(
    "| load | system | a second | µs of the client's CPU for each | runs for each transfer |\n|---|---|--:|--:|--:|",
  );
  for (const [row, load] of Object.entries(ROWS)) {
    const systems = Array.from(clients, ([name, client]) => ({ name, client, results: [] as Figures[] }));
    for (let round = 0; round < rounds; round++) {
      for (const { client, results } of systems) results.push(await measure(client, load));
    }
    for (const { name, results } of systems) {
      const all = (figure: keyof Figures): number[] => results.map((result) => result[figure]);
      const cells = [medianAndRange(all('rate')), shown(median(all('cpuUs'))), shown(median(all('runs')), 2)];
      console.log(`| ${[row, name, ...cells].join(' | ')} |`);
    }
  }
} finally {
  for (const client of clients.values()) client.kill();
  await Promise.all(servers.map((server) => server.stop()));
}
