/**
 * Compares the Socket.IO adapters of two built checkouts: broadcasts a second from one server to a client of another.
 *
 *     node bench/dist/broadcasts.js ../before .
 *
 * Run `make package` in both checkouts first. They take turns at one Quorate server, and the ratio is the median of the
 * rounds' ratios, of the second checkout to the first.
 */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import { EtcdServers, QUORATE_ETCD } from '@quorate/testkit';
import { Server } from 'socket.io';
import { io as connectSocket } from 'socket.io-client';
import { median } from './etcd/statistics.js';

const [WARM_UP_ROUNDS, ROUNDS] = [3, 15];
const [BURSTS, BURST_SIZE] = [40, 256];

/** Starts two servers and a client, and returns a function that measures their broadcasts a second. */
async function sideOf(checkout: string, endpoints: readonly string[], prefix: string): Promise<() => Promise<number>> {
  const entry = (name: string) => import(pathToFileURL(path.resolve(checkout, `dist/programs/${name}.js`)).href);
  const [{ connect }, { createAdapter }] = await Promise.all([entry('client'), entry('socket.io')]);
  const http = createServer().listen(0, '127.0.0.1');
  await once(http, 'listening');
  const sender = new Server({ adapter: createAdapter(await connect(endpoints), { prefix }) });
  const receiver = new Server(http, { adapter: createAdapter(await connect(endpoints), { prefix }) });

  const client = connectSocket(`http://127.0.0.1:${(http.address() as AddressInfo).port}`, {
    transports: ['websocket'],
  });
  await once(receiver.sockets, 'connection');
  await receiver.fetchSockets();

  return async () => {
    const startMs = performance.now();
    for (let burst = 0; burst < BURSTS; burst += 1) {
      for (let line = 1; line < BURST_SIZE; line += 1) sender.emit('chat', { line, text: 'a line of a chat' });
      sender.emit('last');
      await new Promise((resolve) => client.once('last', resolve));
    }
    return (1000 * BURSTS * BURST_SIZE) / (performance.now() - startMs);
  };
}

const [before, after] = process.argv.slice(2);
if (before === undefined || after === undefined) {
  throw new Error('name two built checkouts, as in: broadcasts.js ../before .');
}

const servers = await EtcdServers.start({ command: QUORATE_ETCD });
try {
  const [old, now] = [await sideOf(before, servers.endpoints, 'one/'), await sideOf(after, servers.endpoints, 'two/')];
  const pairs: (readonly [number, number])[] = [];
  for (let round = -WARM_UP_ROUNDS; round < ROUNDS; round += 1) {
    const early = round % 2 === 0 ? await now() : undefined;
    const pair = [await old(), early ?? (await now())] as const;
    if (round >= 0) pairs.push(pair);
  }

  const [oldRate, newRate] = [median(pairs.map(([rate]) => rate)), median(pairs.map(([, rate]) => rate))];
  const ratio = median(pairs.map(([one, other]) => other / one));
  console.log(`broadcasts a second: ${Math.round(oldRate)} → ${Math.round(newRate)} (${ratio.toFixed(2)})`);
} finally {
  await servers.stop();
}
process.exit();
