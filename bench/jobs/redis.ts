/**
 * The rows' calls on Redis, with its usual libraries. `tools/install-test-tools.sh redis` puts the server and the
 * libraries in place.
 */
import { spawn } from 'node:child_process';
import { type EventEmitter, once } from 'node:events';
import { createRequire } from 'node:module';
import path from 'node:path';
import { TOOLS } from '@quorate/testkit/common/tools';
import { type JobQueue, type Jobs, type Messaging, PAYLOAD, TTL_MS, WINDOW_MS } from './rows.js';

export const REDIS_SERVER: string = path.join(TOOLS, 'redis', 'bin', 'redis-server');

type Closable = { close(): Promise<void> };
type Command = 'call' | 'get' | 'set' | 'script' | 'evalsha' | 'dbsize' | 'info' | 'publish' | 'subscribe';
export type RedisClient = EventEmitter &
  Record<Command, (...given: unknown[]) => Promise<unknown>> & { disconnect(): void };

/** The little that this file uses of each library. */
interface Libraries {
  ioredis: new (options: object) => RedisClient;
  redlock: new (
    clients: object[],
    options: object,
  ) => { lock(name: string, ms: number): Promise<{ unlock(): Promise<void> }> };
  'rate-limiter-flexible': { RateLimiterRedis: new (options: object) => Limiter };
  bullmq: {
    Queue: new (name: string, options: object) => BullMq['queue'];
    FlowProducer: new (options: object) => BullMq['flows'];
    Worker: new (name: string, handle: () => Promise<unknown>, options: object) => Closable;
  };
}

type JobCall = 'add' | 'addBulk' | 'getJob' | 'getJobs' | 'remove' | 'retryJobs' | 'promoteJobs' | 'clean';
type QueueCall = JobCall | 'obliterate' | 'upsertJobScheduler' | 'waitUntilReady';

/** BullMQ's objects for one queue. */
export interface BullMq {
  readonly queue: Closable & Record<QueueCall, (...given: unknown[]) => Promise<unknown>>;
  readonly flows: Closable & { add(flow: object): Promise<unknown> };
  readonly worker: (handle: () => Promise<unknown>, concurrency: number) => Closable;
}

interface Limiter {
  consume(name: string): Promise<unknown>;
}

const require = createRequire(path.join(TOOLS, 'redis-libraries', 'index.js'));

function library<Name extends keyof Libraries>(name: Name): Libraries[Name] {
  return require(name) as Libraries[Name];
}

export function libraryVersions(): string {
  return ['ioredis', 'redlock', 'rate-limiter-flexible', 'bullmq']
    .map((name) => `${name} ${(require(`./node_modules/${name}/package.json`) as { version: string }).version}`)
    .join(', ');
}

export interface RedisProcess {
  readonly pid: number;
  readonly stop: () => Promise<void>;
}

/** Starts a server that syncs every write, as a member does. */
export function startRedis(dir: string, port: number, more: readonly string[] = []): Promise<RedisProcess> {
  const settings = { bind: '127.0.0.1', port, dir, save: '', appendonly: 'yes', appendfsync: 'always' };
  const flags = Object.entries(settings).flatMap(([name, value]) => [`--${name}`, String(value)]);
  return spawnRedis([...flags, ...more], 'Ready to accept');
}

export async function spawnRedis(flags: readonly string[], readyText: string): Promise<RedisProcess> {
  const server = spawn(REDIS_SERVER, flags, { stdio: ['ignore', 'pipe', 'inherit'] });
  const exited = once(server, 'exit');

  let log = '';
  await new Promise<void>((resolve, reject) => {
    exited.then(() => reject(new Error(`redis-server has ended:\n${log}`)), reject);
    server.stdout.on('data', (chunk: Buffer) => {
      log += chunk.toString();
      if (log.includes(readyText)) resolve();
    });
  });

  const stop = async (): Promise<void> => {
    server.kill('SIGKILL');
    await exited;
  };
  return { pid: server.pid ?? 0, stop };
}

function connectionTo(port: number): object {
  return { host: '127.0.0.1', port, maxRetriesPerRequest: null };
}

export function redisClient(port: number): RedisClient {
  return new (library('ioredis'))(connectionTo(port));
}

export function redis(port: number): Jobs & { readonly disconnect: () => void } {
  const client = redisClient(port);
  // Redlock polls. Its default pause of 200 ms would measure only that pause.
  const locks = new (library('redlock'))([client], { retryCount: -1, retryDelay: 1, retryJitter: 1 });

  const { RateLimiterRedis } = library('rate-limiter-flexible');
  const limiters: Record<number, Limiter> = {};
  const limit: Jobs['limit'] = (name, points) => {
    limiters[points] ??= new RateLimiterRedis({ storeClient: client, points, duration: WINDOW_MS / 1000 });
    // A refusal is a rejection too, but with no Error.
    return limiters[points].consume(name).catch((reason: unknown) => {
      if (reason instanceof Error) throw reason;
    });
  };

  return {
    read: (key) => client.get(key),
    put: (key) => client.set(key, JSON.stringify(PAYLOAD)),
    write: (key) => client.set(key, JSON.stringify(PAYLOAD), 'PX', TTL_MS),
    lockAndRelease: async (name) => await (await locks.lock(name, 10_000)).unlock(),
    limit,
    fixedWindow: limit,
    channel: (name) => redisChannel(name, connectionTo(port)),
    queue: (name) => bullQueue(name, port),
    disconnect: () => client.disconnect(),
  };
}

export function redisChannel(name: string, connection: object): Messaging {
  // ioredis prints each failed attempt to reconnect, unless the error has a listener.
  const connect = (): RedisClient => new (library('ioredis'))(connection).on('error', () => {});
  const publisher = connect();
  const clients = [publisher];

  return {
    publish: (text) => publisher.publish(name, text),
    async subscribe(listener) {
      const client = connect().on('message', (_: string, text: string) => listener(text));
      clients.push(client);
      await client.subscribe(name);
    },
    close() {
      for (const client of clients) client.disconnect();
      return Promise.resolve();
    },
  };
}

export async function bullMq(name: string, port: number): Promise<BullMq> {
  const { FlowProducer, Queue, Worker } = library('bullmq');
  const connection = connectionTo(port);
  const queue = new Queue(name, { connection });
  const flows = new FlowProducer({ connection });
  await queue.waitUntilReady();
  return { queue, flows, worker: (handle, concurrency) => new Worker(name, handle, { connection, concurrency }) };
}

async function bullQueue(name: string, port: number): Promise<JobQueue> {
  const { queue, flows, worker: startWorker } = await bullMq(name, port);
  const job = { name: 'job', queueName: name, data: PAYLOAD, opts: { removeOnComplete: true } };
  return {
    add: () => queue.add('job', PAYLOAD, { removeOnComplete: true }),
    addTree: (length) => flows.add({ ...job, children: Array.from({ length }, () => job) }),
    repeat: (id, pattern, tz) => queue.upsertJobScheduler(id, { pattern, tz }, { data: PAYLOAD }),
    work(concurrency, handle) {
      const worker = startWorker(() => Promise.resolve(handle()), concurrency);
      return Promise.resolve(() => worker.close());
    },
    close: () => flows.close().then(() => queue.close()),
  };
}
