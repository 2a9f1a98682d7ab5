/**
 * Measures the latency of lone calls between zones, beside etcd with the npm package `etcd3`.
 *
 *     node bench/dist/zones/main.js [--round-trip-ms 2] [--seconds 1] [--rounds 5]
 *
 * Each system has three members on this machine. A proxy delays every link, between members and from the client.
 * Quorate's client has all addresses, with a follower first. `etcd3` runs twice: with all addresses, and with only the
 * leader's, which is its best case. The clients take turns, and the table has the median of the rounds' medians. The
 * variable ETCD names another etcd.
 */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { parseArgs } from 'node:util';
import { EtcdServers, freePorts, waitUntil } from '@quorate/testkit';
import { machine, requireTools, statusOf, versionOf } from '../etcd/cluster.js';
import { positive } from '../etcd/options.js';
import { median, shown } from '../etcd/statistics.js';
import { ETCD, ROOT } from '../etcd/systems.js';
import { programOf } from '../jobs/quorate.js';
import { etcdCalls, quorateCalls, ROWS } from './calls.js';

const { values } = parseArgs({
  options: {
    'round-trip-ms': { type: 'string', default: '2' },
    seconds: { type: 'string', default: '1' },
    rounds: { type: 'string', default: '5' },
  },
});
const oneWayMs = positive('round-trip-ms', values['round-trip-ms']) / 2;
const [forMs, rounds] = [1_000 * positive('seconds', values.seconds), positive('rounds', values.rounds)];
const cleanUps: (() => unknown)[] = [];

/** Returns a delayed address for each given one. */
async function delayed(addresses: readonly string[]): Promise<string[]> {
  const ports = await freePorts(addresses.length);
  const pairs = addresses.map((address, at) => `${ports[at]}:${address.split(':')[1]}`);
  const proxy = fork(new URL('delays.js', import.meta.url), [String(oneWayMs), ...pairs]);
  cleanUps.push(() => proxy.kill());
  await once(proxy, 'message');
  return ports.map((port) => `127.0.0.1:${port}`);
}

/** Starts three members, and returns their delayed endpoints with the leader's last. */
async function start(command: readonly string[]): Promise<readonly string[]> {
  const servers = await EtcdServers.create({ command, members: 3 });
  const { members, endpoints } = servers;
  const fronts = await delayed([...endpoints, ...members.map(({ peerAddress }) => peerAddress)]);
  const peers = fronts.splice(members.length);
  cleanUps.push(() => servers.stop());

  const cluster = members.map(({ name }, at) => `${name}=http://${peers[at]}`).join(',');
  for (const [at, member] of members.entries()) {
    member.start(`--initial-cluster=${cluster}`, `--initial-advertise-peer-urls=http://${peers[at]}`);
  }

  const leader = await waitUntil(async () => {
    const all = await Promise.all(endpoints.map((endpoint) => statusOf(`http://${endpoint}`)));
    return fronts.find((_, at) => all.every((status) => status && status.leader === all[at]?.header?.memberId));
  }, 'all members know the leader');
  return [...fronts.filter((front) => front !== leader), leader];
}

async function medianMs(call: () => unknown): Promise<number> {
  const times: number[] = [];
  for (const endMs = performance.now() + forMs; performance.now() < endMs; ) {
    const begunMs = performance.now();
    await call();
    times.push(performance.now() - begunMs);
  }
  return median(times);
}

async function roundTripMs(): Promise<number> {
  const echo = createServer((far) => far.pipe(far));
  await once(echo.listen(0, '127.0.0.1'), 'listening');
  const [front = ''] = await delayed([`127.0.0.1:${(echo.address() as AddressInfo).port}`]);
  const socket = connect(Number(front.split(':')[1]), '127.0.0.1');
  const tookMs = await medianMs(() => socket.write('.') && once(socket, 'data'));
  socket.destroy();
  echo.close();
  return tookMs;
}

requireTools();
try {
  console.log(
    `${machine()}; Node.js ${process.version}; ${versionOf(ETCD)}; a round trip takes ${shown(await roundTripMs(), 1)} ms\n`,
  );
  const [ours, theirs] = [await start([process.execPath, programOf(ROOT, 'quorate-etcd')]), await start([ETCD])];
  const clients = [await quorateCalls(ours), etcdCalls(theirs), etcdCalls(theirs.slice(-1))];
  cleanUps.push(...clients.map(({ close }) => close));
  console.log(
    "| call | ms: Quorate | etcd | etcd, at its leader | Quorate's share of etcd's time | at its leader |\n|---|--:|--:|--:|--:|--:|",
  );
  for (const row of ROWS) {
    const times = clients.map((): number[] => []);
    // The first round warms up.
    for (let round = 0; round <= rounds; round++) {
      for (const [at, calls] of clients.entries()) times[at]?.push(await medianMs(calls[row]));
    }
    const [own = 0, ...others] = times.map((all) => median(all.slice(1)));
    const cells = [...[own, ...others].map((ms) => shown(ms, 1)), ...others.map((ms) => shown(own / ms, 2))];
    console.log(`| ${[row, ...cells].join(' | ')} |`);
  }
} finally {
  for (const cleanUp of cleanUps.toReversed()) await cleanUp();
}
