/** The benchmarks that compare Quorate with etcd. Each is one row of the results table: one workload in one phase of a cluster's life. */
import {
  LeaseGrantRequest,
  LeaseKeepAliveRequest,
  PutRequest,
  RangeRequest,
  TxnRequest,
  WatchRequest,
} from '@quorate/proto';
import { callOnce } from './cluster.js';
import { framed, h2load, type LoadResult, percentiles } from './h2load.js';
import { headerBlock, LoadConnection } from './load-connection.js';
import { type Call, type SpreadLoad, spreadLoad } from './spread-load.js';

const RANGE = '/etcdserverpb.KV/Range';
const PUT = '/etcdserverpb.KV/Put';
const TXN = '/etcdserverpb.KV/Txn';
const WATCH = '/etcdserverpb.Watch/Watch';
const LEASE_GRANT = '/etcdserverpb.Lease/LeaseGrant';
const LEASE_KEEP_ALIVE = '/etcdserverpb.Lease/LeaseKeepAlive';

export const SPREAD_KEYS = 100_000;
export const KEY_BYTES = 32;
export const VALUE: Uint8Array = new Uint8Array(256).fill(0x76);
const FIXED_KEY = utf8('a-fixed-key');

export interface Effort {
  /** Approximate duration of a measurement, in seconds. */
  readonly seconds: number;
  /** Calls per second in the previous run of this benchmark on the same cluster. If this is set, the benchmark skips its warm-up. */
  readonly lastPerSecond?: number | undefined;
  /** Wraps the part of the benchmark that follows the warm-up. The caller uses this hook to measure CPU time or to take a profile. */
  readonly measured: (load: () => Promise<LoadResult>) => Promise<LoadResult>;
}

export type Phase = 'first seconds after the start' | 'first minute' | 'fresh' | 'after the burst';

export interface Row {
  readonly name: string;
  readonly phase: Phase;
  /** Target ratio of Quorate's throughput to etcd's, if any. */
  readonly goal: number | undefined;
  /**
   * True for the benchmark that measures an idle cluster's CPU use. Instead of calls per second, this benchmark reports how many idle
   * members one CPU could run.
   */
  readonly isIdle?: boolean;
  run(origin: string, effort: Effort): Promise<LoadResult>;
}

/** A group of benchmarks that make the same kind of call in the same phase of a cluster's life. */
export interface Group {
  readonly phase: Phase;
  readonly rows: readonly Row[];
  /** Makes warm-up calls before the group's first benchmark. Undefined if the group needs no warm-up. */
  readonly warmUp: ((origin: string, calls: number) => Promise<unknown>) | undefined;
}

function utf8(text: string): Uint8Array {
  return new TextEncoder().encode(text);
}

export function spreadKey(i: number): Uint8Array {
  return utf8(`key/${String(i).padStart(10, '0')}/`.padEnd(KEY_BYTES, 'k'));
}

type Shape = Pick<SpreadLoad, 'connections' | 'streams'>;

const ONE: Shape = { connections: 1, streams: 1 };
const SOME: Shape = { connections: 16, streams: 4 };
const MANY: Shape = { connections: 16, streams: 63 };

/** Duration of each benchmark's warm-up, as a fraction of its measured time. */
const WARM_UP = 0.5;

/**
 * Runs h2load for roughly the requested time. h2load needs a number of calls instead of a duration, so two short trial runs estimate that
 * number first.
 */
async function timed(
  origin: string,
  { rpc, message }: Kind,
  shape: Shape,
  { seconds, lastPerSecond, measured }: Effort,
): Promise<LoadResult> {
  const inFlight = shape.connections * shape.streams;
  const run = (calls: number): Promise<LoadResult> =>
    h2load(origin, rpc, message, { ...shape, calls: Math.max(inFlight * 10, Math.round(calls)) });
  if (lastPerSecond !== undefined) return await measured(() => run(lastPerSecond * seconds));
  const probe = await run(Math.max(500, inFlight * 4));
  const warm = await run(probe.perSecond * seconds * WARM_UP);
  return await measured(() => run(warm.perSecond * seconds));
}

/** A workload that sends the same request repeatedly. */
interface Kind {
  readonly name: string;
  readonly rpc: string;
  readonly message: Uint8Array;
  /** Target ratios of Quorate's throughput to etcd's on a fresh store. The three entries are for 1, 64 and 1,008 calls in flight. */
  readonly goals: readonly number[];
}

const PUTS: Kind = {
  name: 'put',
  rpc: PUT,
  message: PutRequest.encode({ key: FIXED_KEY, value: VALUE }),
  goals: [1.7, 3, 4],
};
const LINEARIZABLE_READS: Kind = {
  name: 'read, linearizable',
  rpc: RANGE,
  message: RangeRequest.encode({ key: FIXED_KEY }),
  goals: [1.6, 4, 8],
};
const SERIALIZABLE_READS: Kind = {
  name: 'read, serializable',
  rpc: RANGE,
  message: RangeRequest.encode({ key: FIXED_KEY, serializable: true }),
  goals: [3, 4.5, 9],
};

function h2loadGroup(kind: Kind, phase: Phase): Group {
  const rows = [ONE, SOME, MANY].map((shape, i): Row => {
    const name = `${kind.name}, ${shape.connections * shape.streams} in flight`;
    const goal = phase === 'fresh' ? kind.goals[i] : undefined;
    return { name, phase, goal, run: (origin, effort) => timed(origin, kind, shape, effort) };
  });
  const warmUp = (origin: string, calls: number): Promise<unknown> =>
    h2load(origin, kind.rpc, kind.message, { ...SOME, calls });
  return { phase, rows, warmUp };
}

/**
 * Approximate calls per second that Quorate and etcd handle right after startup. The startup benchmark makes this many calls for each
 * second in `--seconds`.
 */
const FIRST_CALLS_PER_SECOND = 1_000;

/** Measures put requests right after startup, without any warm-up. */
const FIRST_PUTS: Row = {
  name: 'put, 1 in flight',
  phase: 'first seconds after the start',
  goal: undefined,
  run: (origin, { seconds, measured }) => {
    const calls = Math.ceil(FIRST_CALLS_PER_SECOND * Math.max(1, seconds));
    return measured(() => h2load(origin, PUTS.rpc, PUTS.message, { ...ONE, calls }));
  },
};

/** Call rate of a mostly idle application. At this rate, the CPU caches go cold between calls. */
const LONE_CALLS_PER_SECOND = 2;
const LONE_CALLS_MIN = 10;

/** Measures the latency of infrequent calls. The reported rate is the inverse of the median latency. */
function loneRow({ name, rpc, message }: Kind): Row {
  const run = async (origin: string, { seconds, measured }: Effort): Promise<LoadResult> => {
    const calls = Math.max(LONE_CALLS_MIN, Math.round(seconds * LONE_CALLS_PER_SECOND));
    const load = { ...ONE, calls, rate: LONE_CALLS_PER_SECOND };
    const result = await measured(() => h2load(origin, rpc, message, load));
    return { ...result, perSecond: 1000 / result.p50Ms };
  };
  return { name: `${name}, ${LONE_CALLS_PER_SECOND} a second`, phase: 'first minute', goal: 1 / 0.6, run };
}

const IDLE_SECONDS_MIN = 8;
/** How long the idle benchmark waits for a system to finish its startup work. */
const SETTLE_MS = 15_000;
const MEMBERS = 3;

const IDLE: Row = {
  name: 'no calls',
  phase: 'first minute',
  goal: 1,
  isIdle: true,
  run: async (_, { seconds, measured }) => {
    const idleSeconds = Math.max(IDLE_SECONDS_MIN, seconds);
    await new Promise((resolve) => setTimeout(resolve, SETTLE_MS));
    return await measured(async () => {
      await new Promise((resolve) => setTimeout(resolve, idleSeconds * 1000));
      return { perSecond: 0, p50Ms: 0, p99Ms: 0, calls: MEMBERS * idleSeconds };
    });
  },
};

/** Measures one client's put requests while a second client repeatedly reads all keys. */
const BESIDE_LISTS: Row = {
  name: 'put, 1 in flight, while another client lists all keys',
  phase: 'after the burst',
  goal: undefined,
  run: async (origin, effort) => {
    const everything = RangeRequest.encode({ key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0) });
    const over = new AbortController();
    const listing = (async () => {
      while (!over.signal.aborted) await h2load(origin, RANGE, everything, { ...ONE, calls: 1 });
    })();
    try {
      return await timed(origin, PUTS, ONE, effort);
    } finally {
      over.abort();
      await listing;
    }
  },
};

/** Writes one fixed key, so that the read benchmarks have something to read in an otherwise empty store. */
export async function putFixedKey(origin: string): Promise<void> {
  if ((await callOnce(origin, PUTS.rpc, PUTS.message)) === undefined) throw new Error('the first put was refused');
}

/** Writes every key once, so that the read benchmarks find data. */
export async function fillStore(origin: string, keys: number): Promise<void> {
  const block = headerBlock(origin, PUT);
  let next = 0;
  const connections = await Promise.all(Array.from({ length: 16 }, () => LoadConnection.open(origin)));
  await Promise.all(
    connections.flatMap((connection) =>
      Array.from({ length: 16 }, async () => {
        while (next < keys) {
          const message = framed(PutRequest.encode({ key: spreadKey(next++), value: VALUE }));
          const answered = await new Promise<boolean>((resolve) => connection.call(block, message, resolve));
          if (!answered) throw new Error('a put was refused while the store was filled');
        }
      }),
    ),
  );
  for (const connection of connections) connection.close();
}

/** Returns a generator of pseudo-random key numbers. The sequence is fixed, so Quorate and etcd get the same keys in the same order. */
function draw(): () => number {
  let state = 0x2545f491;
  return () => {
    state ^= state << 13;
    state ^= state >>> 17;
    state ^= state << 5;
    return (state >>> 0) % SPREAD_KEYS;
  };
}

type Maker = (origin: string) => () => Call;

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

function ranges(origin: string): () => Call {
  const block = headerBlock(origin, RANGE);
  const key = draw();
  return () => {
    const message = { key: spreadKey(key()), rangeEnd: Uint8Array.of(0), limit: 100 };
    return { block, framedMessage: framed(RangeRequest.encode(message)) };
  };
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

/** Runs a load twice: first as a warm-up, then for the measurement. Skips the warm-up if the benchmark has run before. */
async function warmed(load: (seconds: number) => Promise<LoadResult>, effort: Effort): Promise<LoadResult> {
  if (effort.lastPerSecond === undefined) await load(effort.seconds * WARM_UP);
  return await effort.measured(() => load(effort.seconds));
}

function spread(origin: string, make: Maker, effort: Effort): Promise<LoadResult> {
  return warmed((seconds) => spreadLoad(origin, make(origin), { ...SOME, durationMs: seconds * 1000 }), effort);
}

function spreadRow(name: string, make: Maker): Row {
  const run = (origin: string, effort: Effort): Promise<LoadResult> => spread(origin, make, effort);
  return { name, phase: 'after the burst', goal: undefined, run };
}

/** Measures put requests while the given number of watchers receive every change. */
function watchedRow(watchers: number): Row {
  const name = `spread: puts with ${watchers} watchers`;
  const run = async (origin: string, effort: Effort): Promise<LoadResult> => {
    const connection = await LoadConnection.open(origin);
    const block = headerBlock(origin, WATCH);
    const createRequest = { key: utf8('key/'), rangeEnd: utf8('key0') };
    let created = 0;
    await new Promise<void>((resolve) => {
      for (let i = 0; i < watchers; i++) {
        let isFirst = true;
        const send = connection.stream(block, () => {
          if (!isFirst) return;
          isFirst = false;
          created += 1;
          if (created === watchers) resolve();
        });
        send(framed(WatchRequest.encode({ createRequest })));
      }
    });
    try {
      return await spread(origin, puts, effort);
    } finally {
      connection.close();
    }
  };
  return { name, phase: 'after the burst', goal: undefined, run };
}

const LEASES = 64;
const LEASE_CONNECTIONS = 16;

/** Renews many leases in parallel. Each lease has its own stream, with one renewal in flight. */
async function keepAlive(origin: string, seconds: number): Promise<LoadResult> {
  const connections = await Promise.all(Array.from({ length: LEASE_CONNECTIONS }, () => LoadConnection.open(origin)));
  const begin = performance.now();
  const end = begin + seconds * 1000;
  const slots = Array.from({ length: LEASES }, async (_, i) => {
    const connection = connections[i % connections.length] as LoadConnection;
    return await renewUntil(end, connection, origin, BigInt(1_000 + i));
  });
  const latencies = (await Promise.all(slots)).flat();
  const spent = (performance.now() - begin) / 1000;
  for (const connection of connections) connection.close();
  return { perSecond: latencies.length / spent, calls: latencies.length, ...percentiles(latencies) };
}

async function renewUntil(end: number, connection: LoadConnection, origin: string, ID: bigint): Promise<number[]> {
  const granted = framed(LeaseGrantRequest.encode({ ID, TTL: 600 }));
  // Ignore the result: if the warm-up has already created the lease, the server refuses to grant it again.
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

const KEEP_ALIVES: Row = {
  name: `lease keep-alives, ${LEASES} leases`,
  phase: 'after the burst',
  goal: undefined,
  run: (origin, effort) => warmed((seconds) => keepAlive(origin, seconds), effort),
};

/**
 * All benchmarks, in the order in which they run. The read benchmarks on a fresh store come before the write benchmarks, because heavy
 * writing slows down later reads.
 */
export const GROUPS: readonly Group[] = [
  { phase: FIRST_PUTS.phase, rows: [FIRST_PUTS], warmUp: undefined },
  { phase: 'first minute', rows: [loneRow(PUTS), loneRow(LINEARIZABLE_READS), IDLE], warmUp: undefined },
  h2loadGroup(LINEARIZABLE_READS, 'fresh'),
  h2loadGroup(SERIALIZABLE_READS, 'fresh'),
  h2loadGroup(PUTS, 'fresh'),
  h2loadGroup(LINEARIZABLE_READS, 'after the burst'),
  h2loadGroup(SERIALIZABLE_READS, 'after the burst'),
  {
    phase: 'after the burst',
    rows: [
      spreadRow('spread: puts', puts),
      spreadRow('spread: reads', reads),
      spreadRow('spread: 90 % reads, 10 % puts', mixed),
      spreadRow('spread: ranges of 100 keys', ranges),
      spreadRow('spread: compare and put', transactions),
      KEEP_ALIVES,
      BESIDE_LISTS,
      // The watch benchmarks run last, because a server may still be sending watch events after their measurement ends.
      watchedRow(100),
      watchedRow(1_000),
    ],
    warmUp: undefined,
  },
];
