/** Compares the requests of Socket.IO servers with a model of who is connected, while all of them come and go. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { waitUntil } from '@quorate/testkit';
import { rounds } from '@quorate/testkit/common/rounds';
import * as fc from 'fast-check';
import { storeForUser } from '../stores.js';
import { idsOf, type Site, site, warningsOf } from './sites.js';

const NAMESPACES = ['/team-1', '/team-2', '/team-3'];
/** A crash delays the next requests by about ten seconds. */
const STEPS_PER_CRASH = 70;

interface Host {
  readonly name: string;
  readonly site: Site;
  readonly store: { close(): Promise<void> };
  /** The clients of each namespace that is open at this server. */
  readonly clients: Map<string, Site['socket'][]>;
}

const acknowledging = (socket: Site['socket']) => socket.on('ask', (reply) => reply(socket.id));

test('requests cover exactly the connected clients and the running servers', async (t) => {
  warningsOf(t);
  const seed = Number(process.env['TEST_SEED'] ?? 1);
  const steps = rounds(480);
  const draws = fc.sample(fc.noBias(fc.nat(599)), { seed, numRuns: 5 * steps });
  const below = (bound: number): number => (draws.pop() as number) % bound;
  const pick = <Item>(items: readonly Item[]): Item => items[below(items.length)] as Item;
  const world = storeForUser(t, 'socket.io/');
  const hosts: Host[] = [];

  async function start(name: string): Promise<Host> {
    const store = world.another();
    const started = await site(t, store);
    started.io.on('who', (reply) => reply(name));
    started.io.on('new_namespace', (namespace) => namespace.on('who', (reply) => reply(name)));
    const host = { name, site: started, store, clients: new Map([['/', [acknowledging(started.socket)]]]) };
    hosts.push(host);
    return host;
  }

  async function join({ site: at, clients }: Host, name: string): Promise<void> {
    const { socket } = await at.visit(name);
    clients.set(name, [...(clients.get(name) ?? []), acknowledging(socket)]);
  }

  async function leave({ site: at, clients }: Host, name: string): Promise<void> {
    const socket = clients.get(name)?.pop();
    if (socket === undefined) return;
    const [namespace, id] = [at.io.of(name), String(socket.id)];
    socket.close();
    await waitUntil(() => !namespace.sockets.has(id));
    if (namespace.sockets.size === 0) clients.delete(name);
    namespace.emit('said', 'left');
  }

  async function end(host: Host, isCrash: boolean): Promise<void> {
    hosts.splice(hosts.indexOf(host), 1);
    // Without its store, the server says no goodbye.
    if (isCrash) await host.store.close();
    await host.site.io.close();
  }

  async function compare(host: Host, name: string, step: number): Promise<void> {
    const namespace = host.site.io.of(name);
    host.clients.set(name, host.clients.get(name) ?? []);
    const ids = idsOf(hosts.flatMap(({ clients }) => clients.get(name) ?? []));
    const others = hosts.filter((other) => other !== host && other.clients.has(name)).map((other) => other.name);

    const acknowledged = () => namespace.timeout(30_000).emitWithAck('ask');
    const fetched = namespace.fetchSockets();
    const [sockets, servers, acks] = await Promise.all([
      fetched,
      namespace.serverSideEmitWithAck('who'),
      // Acknowledgements cover the servers that are known at the call, and a new server knows none.
      host.name === `server ${step}` ? fetched.then(acknowledged) : acknowledged(),
    ]);
    assert.deepEqual(
      { sockets: idsOf(sockets), servers: servers.map(String).toSorted(), acks: acks.map(String).toSorted() },
      { sockets: ids, servers: others.toSorted(), acks: ids },
      `seed ${seed}, step ${step}: ${name} at ${host.name}`,
    );
  }

  for (let step = 1; step <= steps; step += 1) {
    const chance = below(100);
    let caller: Host | undefined;
    if (hosts.length < 2 || (chance < 8 && hosts.length < 5)) caller = await start(`server ${step}`);
    else if (step % STEPS_PER_CRASH === 0) await end(pick(hosts), true);
    else if (chance < 13) await end(pick(hosts), false);
    else if (chance < 57) await join(pick(hosts), pick(NAMESPACES));
    else await leave(pick(hosts), pick(NAMESPACES));

    await compare(caller ?? pick(hosts), pick(['/', ...NAMESPACES]), step);
  }
});
