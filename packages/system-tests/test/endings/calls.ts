/** The rows of the table: the calls that outlive their first response. Each reports all that its program learns. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { createAdapter, createEmitter } from '@quorate/adapters/socket.io';
import { type Lock, onAbort, type Store, type StoreError } from '@quorate/api';
import { CONDITION_TIMEOUT_MS, waitUntil } from '@quorate/testkit';
import { Server } from 'socket.io';
import { io as connectSocket } from 'socket.io-client';

export interface Program {
  readonly store: Store;
  /** The beginning of the call's keys, by which its warnings are recognized too. */
  readonly name: string;
  /** Aborted when the program asks the call to end. */
  readonly signal: AbortSignal;
  /** Time to live of a lease in milliseconds: short if the test waits for its expiry. */
  readonly ttlMs: number;
  /** Resolves when a slow reader may go on. */
  readonly mayRead: () => Promise<void>;
  readonly learn: (news: string) => void;
  readonly after: (cleanUp: () => unknown) => void;
}

/** Resolves once the call has shown that it works. `other` is a store with every permission. */
export type Probe = (other: Store) => Promise<unknown>;

const LONG_TTL_MS = 60_000;
const CACHE_READ_INTERVAL_MS = 50;

function nameOf(error: unknown): string {
  const { code, cause } = error as StoreError;
  const hasCause = [error, cause].some((one) => /open it again: this member is stopping \w+/.test(String(one)));
  return hasCause ? `${code} with the cause` : code;
}

function observeEnd({ learn }: Program, call: Promise<unknown>): void {
  call.then(
    () => learn('ends'),
    (error: unknown) => learn(`rejects ${nameOf(error)}`),
  );
}

function observeSignal({ learn, signal: asked }: Program, signal: AbortSignal): void {
  onAbort(signal, () => learn(asked.aborted ? 'signal' : `signal ${nameOf(signal.reason)}`));
}

/** Returns a probe that sends a new value until it arrives in `received`. */
function probeOf(received: () => unknown, send: (other: Store, value: string) => Promise<unknown>): Probe {
  return (other) => {
    const value = String(Math.random());
    return waitUntil(async () => received() === value || void (await send(other, value)), 'the value arrives');
  };
}

/** Reads `items` in a loop, and returns a function that gives the latest. */
function iterate<Item>(program: Program, items: AsyncIterable<Item>): () => Item | undefined {
  let latest: Item | undefined;
  const read = async (): Promise<void> => {
    for await (latest of items) await program.mayRead();
  };
  observeEnd(program, read());
  return () => latest;
}

/** A fenced write succeeds only while the lock is held. */
function fencedWrite({ store, name }: Program, fence: () => Lock | undefined): Probe {
  return () => waitUntil(async () => fence() && (await store.kv.put(`${name}/out`, '', { fence: fence() })));
}

function hold(program: Program, lock: Lock): Probe {
  observeSignal(program, lock.signal);
  onAbort(program.signal, () => void lock.release());
  return fencedWrite(program, () => lock);
}

export const CALLS = {
  async watch(program) {
    const { store, name, signal } = program;
    const latest = iterate(program, store.watch({ prefix: name, signal }));
    return probeOf(
      () => String(latest()?.keyValue.value),
      (other, value) => other.kv.put(name, value),
    );
  },

  async follow(program) {
    const { store, name, signal } = program;
    const latest = iterate(program, store.value(name).text().follow({ signal }));
    return probeOf(latest, (other, value) => other.kv.put(name, value));
  },

  async cache({ store, name, signal, learn, after }) {
    const cache = await store.cache({ prefix: name, signal });
    const reader = setInterval(() => {
      try {
        cache.has('/key');
      } catch (error) {
        learn(`throws ${nameOf(error)}`);
      }
    }, CACHE_READ_INTERVAL_MS);
    after(() => clearInterval(reader));
    return probeOf(
      () => String(cache.get('/key')),
      (other, value) => other.kv.put(`${name}/key`, value),
    );
  },

  async lease(program) {
    const { store, name, signal, ttlMs, learn } = program;
    const lease = await store.leases.grant({ ttlMs });
    await store.kv.put(name, '', { lease: lease.id });
    observeSignal(program, lease.signal);
    onAbort(signal, () => void lease.revoke().then(() => learn('ends')));
    return () => waitUntil(async () => (await store.leases.keepAliveOnce(lease.id)) > 0);
  },

  lock: async (program) => hold(program, await program.store.lock(program.name, { ttlMs: program.ttlMs })),

  async semaphore(program) {
    const { store, name, ttlMs } = program;
    return hold(program, await store.semaphore(name, { count: 2, ttlMs }));
  },

  async election(program) {
    const { store, name, signal, ttlMs } = program;
    let leadership: Lock | undefined;
    const lead = async (held: Lock): Promise<void> => {
      leadership = held;
      observeSignal(program, held.signal);
      await once(held.signal, 'abort');
    };
    observeEnd(program, store.lead(name, lead, { signal, ttlMs }));
    return fencedWrite(program, () => leadership);
  },

  async worker(program) {
    const { store, name, signal } = program;
    const working = store.queue(name).work(() => {}, { signal });
    observeEnd(program, working);
    return async (other) => {
      const { id } = await other.queue(name).add('');
      await other.queue(name).finished(id, { deadlineMs: CONDITION_TIMEOUT_MS });
    };
  },

  async schedule(program) {
    const { store, name, signal, learn } = program;
    let runs = 0;
    const onError = (error: unknown): void => learn(`onError ${nameOf(error)}`);
    observeEnd(
      program,
      store.schedule(name, '0 0 29 2 *', () => (runs += 1), { signal, onError, ttlMs: LONG_TTL_MS }),
    );
    return async (other) => {
      const before = runs;
      await waitUntil(() => other.scheduled(name).trigger());
      await waitUntil(async () => runs > before && (await other.scheduled(name).status())?.running === undefined);
    };
  },

  async subscription({ store, name, signal, learn, mayRead }) {
    let latest: string | undefined;
    const listener = (message: string): Promise<void> => {
      latest = message;
      return mayRead();
    };
    const hooks = { onGap: () => learn('onGap'), onError: (error: unknown) => learn(`onError ${nameOf(error)}`) };
    const channel = store.channel(name).text();
    await channel.subscribe(listener, { signal, ...hooks });
    return probeOf(
      () => latest,
      (other, value) => other.channel(name).publish(value),
    );
  },

  async 'Socket.IO'({ store, name: prefix, signal, learn, after }) {
    const http = createServer().listen(0, '127.0.0.1');
    const io = new Server(http, { adapter: createAdapter(store, { prefix, onGap: () => learn('onGap') }) });
    after(() => io.close());
    onAbort(signal, () => void io.close().then(() => learn('ends')));
    await once(http, 'listening');

    let latest: unknown;
    const url = `http://127.0.0.1:${(http.address() as AddressInfo).port}`;
    const socket = connectSocket(url, { transports: ['websocket'], forceNew: true, reconnection: false });
    socket.on('said', (value) => (latest = value));
    after(() => socket.close());
    await io.sockets.adapter.serverCount();
    return probeOf(
      () => latest,
      (other, value) => createEmitter(other, { prefix }).emit('said', value),
    );
  },
} satisfies Record<string, (program: Program) => Promise<Probe>>;

export type CallName = keyof typeof CALLS;
