/**
 * Measures a sale: four processes take seats from one stock, and write each order to a key of its own.
 *
 *     node bench/dist/transactions/sale.js [--seconds 3] [--rounds 3] [--buyers 64] [--systems REGEX]
 *
 * --buyers    the concurrent buyers in each process
 *
 * Each row gets new servers and new processes. The program fails unless the orders equal the seats that have left the
 * stock. `tools/install-test-tools.sh redis` installs Redis.
 */
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { EtcdServers, freePorts } from '@quorate/testkit';
import { machine, requireTools, today, versionOf } from '../etcd/cluster.js';
import { positive } from '../etcd/options.js';
import { medianAndRange } from '../etcd/statistics.js';
import { ETCD, ROOT } from '../etcd/systems.js';
import { programOf } from '../jobs/quorate.js';
import { startRedis } from '../jobs/redis.js';
import type { Order, Report, Way } from './sale-client.js';

const { values } = parseArgs({
  options: {
    seconds: { type: 'string', default: '3' },
    rounds: { type: 'string', default: '3' },
    buyers: { type: 'string', default: '64' },
    systems: { type: 'string', default: '' },
  },
});
const [forMs, rounds] = [1_000 * positive('seconds', values.seconds), positive('rounds', values.rounds)];
const buyers = positive('buyers', values.buyers);
const PROCESSES = 4;

interface Servers {
  readonly endpoints: readonly string[];
  stop(): Promise<unknown>;
}

type Start = (members: number) => Promise<Servers>;

const quorate: Start = (members) =>
  EtcdServers.start({ command: [process.execPath, programOf(ROOT, 'quorate-etcd')], members });

const etcd: Start = (members) => EtcdServers.start({ command: [ETCD], members });

const redis: Start = async () => {
  const [dir, [port = 0]] = [mkdtempSync(path.join(tmpdir(), 'quorate-sale-')), await freePorts(1)];
  const { stop } = await startRedis(dir, port);
  return { endpoints: [String(port)], stop: () => stop().then(() => rmSync(dir, { recursive: true })) };
};

const SYSTEMS: Readonly<Record<string, readonly [Start, Way]>> = {
  'a bounded increment': [quorate, 'increment'],
  '`tx.update()`': [quorate, 'update'],
  'a bounded increment, emulated at etcd': [etcd, 'increment'],
  'etcd with `etcd3`': [etcd, 'etcd3'],
  'Redis with a Lua script': [redis, 'lua'],
};

async function replyOf(client: ChildProcess, order?: Order): Promise<Report> {
  if (order !== undefined) client.send(order);
  return ((await once(client, 'message')) as [Report])[0];
}

/** Returns the orders a second of each round. One more round warms up. */
async function ratesOf(start: Start, way: Way, members: number): Promise<number[]> {
  const servers = await start(members);
  const clients = Array.from({ length: PROCESSES }, () =>
    fork(new URL('sale-client.js', import.meta.url), [way, ...servers.endpoints]),
  );
  for (const client of clients) {
    client.on('exit', (code) => code && client.emit('error', new Error(`a client that sells by ${way} has failed`)));
  }

  try {
    await Promise.all(clients.map((client) => replyOf(client)));
    const first = clients[0] as ChildProcess;
    await replyOf(first, { step: 'open' });

    const rates: number[] = [];
    for (let round = 0; round <= rounds; round++) {
      const sold = await Promise.all(clients.map((client) => replyOf(client, { step: 'sell', buyers, forMs })));
      if (round > 0) rates.push((1_000 * sold.reduce((sum, { orders }) => sum + orders, 0)) / forMs);
    }

    await replyOf(first, { step: 'audit' });
    return rates;
  } finally {
    for (const client of clients) if (client.connected) client.disconnect();
    await servers.stop();
  }
}

requireTools();
console.log(`${machine()}. Node.js ${process.versions.node}, ${versionOf(ETCD)}, ${today()}.\n`);
console.log('| orders a second | one member | three members |\n|---|--:|--:|');
for (const [name, [start, way]] of Object.entries(SYSTEMS)) {
  if (!new RegExp(values.systems).test(name)) continue;
  const one = medianAndRange(await ratesOf(start, way, 1));
  const three = start === redis ? '' : medianAndRange(await ratesOf(start, way, 3));
  console.log(`| ${name} | ${one} | ${three} |`);
}
