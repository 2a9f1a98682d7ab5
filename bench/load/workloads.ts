/**
 * The workloads whose throughput is measured. h2load sends those that repeat one request, and spread-load.ts the
 * others.
 */
import {
  LeaseGrantRequest,
  LeaseKeepAliveRequest,
  PutRequest,
  RangeRequest,
  TxnRequest,
  WatchRequest,
} from '@quorate/proto';
import { bulkFill, spreadKey, VALUE } from './fill.js';
import { framed, h2load, type Load, type LoadResult, percentiles } from './h2load.js';
import { headerBlock, LoadConnection } from './load-connection.js';
import { type Call, spreadLoad } from './spread-load.js';

const RANGE = '/etcdserverpb.KV/Range';
const PUT = '/etcdserverpb.KV/Put';
const TXN = '/etcdserverpb.KV/Txn';
const WATCH = '/etcdserverpb.Watch/Watch';
const LEASE_GRANT = '/etcdserverpb.Lease/LeaseGrant';
const LEASE_KEEP_ALIVE = '/etcdserverpb.Lease/LeaseKeepAlive';

const KEY = spreadKey(0);
const RANDOM_KEYS = 100_000;
const RANGE_KEYS = 100;

export interface Workload {
  readonly name: string;
  /** Writes the keys or opens the watches that the workload needs. Runs once on each cluster. */
  prepare(origin: string): Promise<void>;
  run(origin: string, load: Load): Promise<LoadResult>;
}

/** Returns a workload that repeats one request on a store with `keys` keys. */
function repeated(name: string, keys: number, rpc: string, message: Uint8Array): Workload {
  return {
    name,
    prepare: (origin) => bulkFill(origin, keys),
    run: (origin, load) => h2load(origin, rpc, message, load),
  };
}

/** Returns a workload whose requests use random keys, on a store with `keys` keys. */
function random(name: string, keys: number, make: (origin: string) => () => Call): Workload {
  const run = async (origin: string, load: Load): Promise<LoadResult> => {
    const { failures, calls, perSecond, p50Ms, p99Ms } = await spreadLoad(origin, make(origin), load);
    if (failures > 0) throw new Error(`${failures} of ${calls} requests failed`);
    return { calls, perSecond, p50Ms, p99Ms };
  };
  return { name, prepare: (origin) => bulkFill(origin, keys), run };
}

/**
 * Returns a generator of pseudo-random key numbers. The sequence is fixed, so Quorate and etcd get the same keys in the
 * same order.
 */
function draw(): () => number {
  let state = 0x2545f491;
  return () => {
    state ^= state << 13;
    state ^= state >>> 17;
    state ^= state << 5;
    return (state >>> 0) % RANDOM_KEYS;
  };
}

function puts(origin: string): () => Call {
  const block = headerBlock(origin, PUT);
  const key = draw();
  return () => ({ block, framedMessage: framed(PutRequest.encode({ key: spreadKey(key()), value: VALUE })) });
}

function reads(origin: string): () => Call {
  const block = headerBlock(origin, RANGE);
  const key = draw();
  return () => ({ block, framedMessage: framed(RangeRequest.encode({ key: spreadKey(key()) })) });
}

function mixed(origin: string): () => Call {
  const [put, read] = [puts(origin), reads(origin)];
  let i = 0;
  return () => (i++ % 10 === 0 ? put() : read());
}

function transactions(origin: string): () => Call {
  const block = headerBlock(origin, TXN);
  const index = draw();
  return () => {
    const key = spreadKey(index());
    const compare = [{ key, target: 'CREATE', result: 'GREATER', createRevision: 0 }] as const;
    const success = [{ requestPut: { key, value: VALUE } }];
    return { block, framedMessage: framed(TxnRequest.encode({ compare, success })) };
  };
}

/** Creates watchers of KEY. Their connection stays open until the cluster stops. */
async function watch(origin: string, watchers: number): Promise<void> {
  const connection = await LoadConnection.open(origin);
  const block = headerBlock(origin, WATCH);
  const request = framed(WatchRequest.encode({ createRequest: { key: KEY } }));
  const create = (): Promise<void> => new Promise((resolve) => connection.stream(block, () => resolve())(request));
  await Promise.all(Array.from({ length: watchers }, create));
}

/** Renews many leases in parallel. Each lease has its own stream, with one renewal in flight. */
async function keepAlive(origin: string, load: Load): Promise<LoadResult> {
  const connections = await Promise.all(Array.from({ length: load.connections }, () => LoadConnection.open(origin)));
  const begin = performance.now();
  const slots = Array.from({ length: load.connections * load.streams }, async (_, i) => {
    const connection = connections[i % connections.length] as LoadConnection;
    return await renewUntil(begin + load.durationMs, connection, origin, BigInt(1_000 + i));
  });
  const latencies = (await Promise.all(slots)).flat();
  const spent = (performance.now() - begin) / 1000;
  for (const connection of connections) connection.close();
  return { perSecond: latencies.length / spent, calls: latencies.length, ...percentiles(latencies) };
}

async function renewUntil(end: number, connection: LoadConnection, origin: string, ID: bigint): Promise<number[]> {
  const granted = framed(LeaseGrantRequest.encode({ ID, TTL: 600 }));
  // Ignore the result: if an earlier run has already created the lease, the server refuses to grant it again.
  await new Promise<boolean>((resolve) => connection.call(headerBlock(origin, LEASE_GRANT), granted, resolve));

  const latencies: number[] = [];
  let answered: (() => void) | undefined;
  const send = connection.stream(headerBlock(origin, LEASE_KEEP_ALIVE), () => answered?.());
  const message = framed(LeaseKeepAliveRequest.encode({ ID }));

  while (performance.now() < end) {
    const at = performance.now();
    const reply = new Promise<void>((resolve) => {
      answered = resolve;
    });
    send(message);
    await reply;
    latencies.push(performance.now() - at);
  }
  return latencies;
}

const PUTS: Workload = repeated('put', 1, PUT, PutRequest.encode({ key: KEY, value: VALUE }));
const READS: Workload = repeated('linearizable read', 1, RANGE, RangeRequest.encode({ key: KEY }));
export const RANDOM_PUTS: Workload = random('put of random keys', 1, puts);
export const RANDOM_READS: Workload = random('read of random keys', RANDOM_KEYS, reads);
const RANGES: Workload = repeated(
  `range of ${RANGE_KEYS} keys`,
  RANGE_KEYS,
  RANGE,
  RangeRequest.encode({ key: KEY, rangeEnd: spreadKey(RANGE_KEYS) }),
);

export const WORKLOADS: readonly Workload[] = [
  PUTS,
  READS,
  RANDOM_PUTS,
  RANGES,
  repeated('serializable read', 1, RANGE, RangeRequest.encode({ key: KEY, serializable: true })),
  RANDOM_READS,
  random('90 % reads and 10 % puts', RANDOM_KEYS, mixed),
  random('compare and put', RANDOM_KEYS, transactions),
  { name: 'lease keep-alive', prepare: () => Promise.resolve(), run: keepAlive },
  ...[100, 1_000].map((watchers) => ({
    ...PUTS,
    name: `put with ${watchers} watchers`,
    prepare: (origin: string) => watch(origin, watchers),
  })),
];
