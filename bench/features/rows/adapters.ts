/** The rows of the adapters for other libraries. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { Keyv } from 'keyv';
import { Server, type ServerOptions } from 'socket.io';
import { io as connectSocket, type Socket } from 'socket.io-client';
import { createStorage, type Driver, type Storage } from 'unstorage';
import { PAYLOAD, TTL_MS, WINDOW_MS } from '../../jobs/rows.js';
import { all, countdown, each, often, type Rows, read, type StoreRun, VALUE } from '../row.js';

type Adapter = Record<string, (...given: unknown[]) => unknown>;
type Call = (method: string, ...given: unknown[]) => Promise<unknown>;

async function adapterOf(run: StoreRun, entry: string, name: string, options?: object): Promise<Adapter> {
  const classes = await run.load<Record<string, new (store: unknown, options?: object) => Adapter>>(entry);
  return new (classes[name] as (typeof classes)[string])(run.store, options);
}

async function keyvOf(run: StoreRun, options?: object): Promise<Keyv> {
  return new Keyv({ store: await adapterOf(run, 'keyv', 'KeyvStore', options), throwOnErrors: true });
}

async function sessionsOf(run: StoreRun, entry = 'express-session'): Promise<Call> {
  const adapter = await adapterOf(run, entry, 'SessionStore');
  return (method, ...given) =>
    new Promise((resolve, reject) =>
      adapter[method]?.(...given, (error: unknown, result: unknown) => (error ? reject(error) : resolve(result))),
    );
}

function session(data: unknown = PAYLOAD): object {
  return { cookie: { expires: new Date(Date.now() + TTL_MS) }, data };
}

async function storageOf(run: StoreRun): Promise<Storage> {
  const { storageDriver } = await run.load<{ storageDriver: (store: unknown) => Driver }>('unstorage');
  const storage = createStorage({ driver: storageDriver(run.store) });
  run.defer(() => storage.dispose());
  return storage;
}

/** Starts two Socket.IO servers, of which the second has `count` clients. */
async function socketsOf(run: StoreRun, count: number): Promise<{ sender: Server; clients: Socket[] }> {
  const { createAdapter } = await run.load<{ createAdapter: (store: unknown) => ServerOptions['adapter'] }>(
    'socket.io',
  );
  const start = async (): Promise<Server> => {
    const http = createServer().listen(0, '127.0.0.1');
    await once(http, 'listening');
    const server = new Server(http, { adapter: createAdapter(await run.another()) });
    run.defer(() => server.close());
    return server;
  };
  const [sender, receiver] = [await start(), await start()];

  const url = `http://127.0.0.1:${(receiver.httpServer.address() as AddressInfo).port}`;
  const clients = Array.from({ length: count }, () =>
    connectSocket(url, { transports: ['websocket'], forceNew: true }),
  );
  run.defer(() => all(clients, (client) => client.close()));
  while ((await sender.fetchSockets()).length < count);
  await run.restart();
  return { sender, clients };
}

export const ADAPTER_ROWS: Rows = {
  'Keyv: set and get': {
    size: 150,
    async store(run) {
      const keyv = await keyvOf(run);
      await each(run.names, (name) => keyv.set(name, PAYLOAD, TTL_MS).then(() => keyv.get(name)));
    },
    redis: ({ redis, names }) =>
      each(names, (name) => redis.set(name, VALUE, 'PX', TTL_MS).then(() => redis.get(name))),
  },
  'Keyv: concurrent calls on one key': {
    size: 150,
    async store(run) {
      const keyv = await keyvOf(run);
      await all(run.names, () => keyv.get('a').then(() => keyv.set('a', PAYLOAD)));
    },
  },
  'Keyv: set with bytesMax': {
    size: 150,
    async store(run) {
      const keyv = await keyvOf(run, { bytesMax: 4_096 + 200 * run.size });
      await each(run.names, (name) => keyv.set(name, PAYLOAD));
    },
  },
  'Keyv: setMany, getMany, iterate and deleteMany': {
    size: 150,
    async store(run) {
      const keyv = await keyvOf(run);
      await keyv.setMany(run.names.map((key) => ({ key, value: PAYLOAD })));
      await keyv.getMany([...run.names]);
      await read(keyv.iterator?.(undefined) as AsyncIterable<unknown>);
      await keyv.deleteMany([...run.names]);
    },
  },
  'express-session: set, get and touch': {
    size: 100,
    async store(run) {
      const call = await sessionsOf(run);
      await each(run.names, (id) =>
        call('set', id, session())
          .then(() => call('get', id))
          .then((loaded) => call('touch', id, loaded)),
      );
    },
    redis: ({ redis, names }) =>
      each(names, async (id) => {
        await redis.set(id, JSON.stringify(session()), 'PX', TTL_MS);
        JSON.parse(String(await redis.get(id)));
        await redis.call('pexpire', id, TTL_MS);
      }),
  },
  'express-session: touch a large session': {
    size: 1_000,
    outputGrowth: 1,
    async store(run) {
      const call = await sessionsOf(run);
      const loaded = await call('set', 'a', session(run.names)).then(() => call('get', 'a'));
      await run.restart();
      await often(() => call('touch', 'a', loaded));
    },
  },
  'express-session: all, length and clear': {
    size: 300,
    async store(run) {
      const call = await sessionsOf(run);
      await each(run.names, (id) => call('set', id, session())).then(run.restart);
      for (const method of ['all', 'length', 'clear']) await call(method);
    },
  },
  '@fastify/session: set, get and save': {
    size: 100,
    async store(run) {
      const call = await sessionsOf(run, 'fastify-session');
      await each(run.names, (id) =>
        call('set', id, session())
          .then(() => call('get', id))
          .then(() => call('compareAndSet', id, id, session())),
      );
    },
  },
  'unstorage: set, watch, list, get and clear': {
    size: 150,
    async store(run) {
      const [storage, { tick, done }] = [await storageOf(run), countdown(run.size)];
      await storage.watch(tick);
      await Promise.all([done, each(run.names, (name) => storage.setItem(name, PAYLOAD))]);
      await storage.getItems(await storage.getKeys());
      await storage.clear();
    },
  },
  'express-rate-limit: count requests': {
    size: 200,
    async store(run) {
      const limits = await adapterOf(run, 'express-rate-limit', 'RateLimitStore', { prefix: 'limits/' });
      limits['init']?.({ windowMs: WINDOW_MS });
      await each(run.names, (name) => limits['increment']?.(name.slice(0, 2)));
    },
  },
  'Socket.IO: broadcast': {
    size: 300,
    async store(run) {
      const [{ sender, clients }, { tick, done }] = [await socketsOf(run, 1), countdown(run.size)];
      clients[0]?.on('chat', tick);
      for (const name of run.names) sender.emit('chat', name);
      await done;
    },
  },
  'Socket.IO: fetchSockets': {
    size: 20,
    async store(run) {
      const { sender } = await socketsOf(run, run.size);
      await often(() => sender.fetchSockets(), 5);
    },
  },
};
