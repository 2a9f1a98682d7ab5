/**
 * Measures the worst latency of small requests while another client sends a heavy request: a range scan, a backup or a mass deletion.
 * Both clients connect to the leader of three members. They run in separate processes, so that neither delays the other.
 * A measurement begins when the members are idle.
 */
import { fork } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import {
  DeleteRangeRequest,
  LeaseGrantRequest,
  LeaseRevokeRequest,
  PutRequest,
  RangeRequest,
  TxnRequest,
  WatchRequest,
} from '@quorate/proto';
import { bulkFill, spreadKey } from '../load/fill.js';
import { framed } from '../load/h2load.js';
import { headerBlock, LoadConnection } from '../load/load-connection.js';
import { callOnce, leaderMember, statusOf, withCluster } from './cluster.js';
import { median } from './statistics.js';
import type { System, SystemName } from './systems.js';

const CLIENT = fileURLToPath(new URL('heavy-client.js', import.meta.url));
const RANGE = '/etcdserverpb.KV/Range';
const PUT = '/etcdserverpb.KV/Put';
const TXN = '/etcdserverpb.KV/Txn';
const DELETE = '/etcdserverpb.KV/DeleteRange';
const GRANT = '/etcdserverpb.Lease/LeaseGrant';
const REVOKE = '/etcdserverpb.Lease/LeaseRevoke';
const SNAPSHOT = '/etcdserverpb.Maintenance/Snapshot';
const WATCH = '/etcdserverpb.Watch/Watch';
const GRPC_PREFIX_BYTES = 5;
const LEASE = 7n;
/**
 * Minimum duration of a measurement. A heavy read is repeated until this time has passed. A mass deletion cannot be repeated, so the small
 * requests are measured for this long after the deletion.
 */
const HEAVY_MS_MIN = 2_000;
/** Pause between two small requests. */
const SMALL_PAUSE_MS = 1;
const SETTLE_STEP_MS = 500;
const SETTLE_MS_MAX = 20_000;
/** Members that together use less than this share of a CPU count as idle. */
const SETTLED_SHARE = 0.15;
const EVERY_KEY = { key: new Uint8Array(1), rangeEnd: new Uint8Array(1) };
const LIST_KEYS = 10_000;
const LISTS = 100;
const PAGE_KEYS = 500;
/** Stride for visiting the keys in shuffled order. It is prime, so each key is visited exactly once. */
const SHUFFLING_STRIDE = 61_813;

/** Makes one call. Resolves to true if the call was answered. */
type Ask = (rpc: string, message: Uint8Array) => Promise<boolean>;

export interface Heavy {
  readonly name: string;
  readonly deletesAll?: boolean;
  /** Attaches keys to the lease that the request will revoke. */
  readonly prepare?: (origin: string, keys: number) => Promise<void>;
  /** Whether the heavy client also watches the deleted keys. The request then lasts until their events have arrived. */
  readonly isWatched?: boolean;
  /** Sends the heavy request, which may take several calls. Resolves with the number of calls that were refused. */
  run(ask: Ask, keys: number, revision: number): Promise<number>;
}

function one(name: string, rpc: string, message: Uint8Array): Heavy {
  return { name, run: async (ask) => ((await ask(rpc, message)) ? 0 : 1) };
}

/**
 * Builds the heavy request that revokes a lease. A tenth of all keys are attached to that lease.
 *
 * - `step` is the distance between leased keys: 1 selects the first tenth of the keys, and 10 selects every tenth key.
 * - `stride` sets the order in which the leased keys are written beforehand: 1 is key order, and a larger value shuffles them.
 */
function revocation(name: string, step: number, stride = 1): Heavy {
  const prepare = async (origin: string, keys: number): Promise<void> => {
    await callOnce(origin, GRANT, LeaseGrantRequest.encode({ ID: LEASE, TTL: 3_600 }));
    const leased = keys / 10;
    await bulkFill(origin, leased, (at) => ({ key: spreadKey(((at * stride) % leased) * step), lease: LEASE }));
  };
  return { ...one(name, REVOKE, LeaseRevokeRequest.encode({ ID: LEASE })), prepare };
}

const DELETION: Heavy = {
  ...one('delete everything', DELETE, DeleteRangeRequest.encode(EVERY_KEY)),
  deletesAll: true,
};

export const LIST: Heavy = one('list everything', RANGE, RangeRequest.encode(EVERY_KEY));

export const HEAVY: readonly Heavy[] = [
  LIST,
  one('list the keys only', RANGE, RangeRequest.encode({ ...EVERY_KEY, keysOnly: true })),
  one(
    'newest 10 by revision',
    RANGE,
    RangeRequest.encode({ ...EVERY_KEY, sortTarget: 'MOD', sortOrder: 'DESCEND', limit: 10 }),
  ),
  one(
    'list everything by revision',
    RANGE,
    RangeRequest.encode({ ...EVERY_KEY, sortTarget: 'MOD', sortOrder: 'ASCEND' }),
  ),
  one('list everything in a transaction', TXN, TxnRequest.encode({ success: [{ requestRange: EVERY_KEY }] })),
  one(
    'list everything in a transaction that writes',
    TXN,
    TxnRequest.encode({ success: [{ requestPut: { key: Buffer.from('written') } }, { requestRange: EVERY_KEY }] }),
  ),
  {
    name: `${LISTS} lists of ${LIST_KEYS} keys at once`,
    run: async (ask, keys) => {
      const lists = Array.from({ length: LISTS }, (_, i) => {
        const key = spreadKey((i * LIST_KEYS) % keys);
        return ask(RANGE, RangeRequest.encode({ key, rangeEnd: EVERY_KEY.rangeEnd, limit: LIST_KEYS }));
      });
      return (await Promise.all(lists)).filter((isAnswered) => !isAnswered).length;
    },
  },
  {
    name: `list in pages of ${PAGE_KEYS}`,
    run: async (ask, keys, revision) => {
      for (let at = 0; at < keys; at += PAGE_KEYS) {
        const request = { key: spreadKey(at), rangeEnd: EVERY_KEY.rangeEnd, limit: PAGE_KEYS };
        if (!(await ask(RANGE, RangeRequest.encode({ ...request, revision: at === 0 ? 0 : revision })))) return 1;
      }
      return 0;
    },
  },
  one('take a snapshot', SNAPSHOT, new Uint8Array(0)),
  revocation('revoke a lease of the first tenth of the keys', 1),
  revocation('revoke a lease of every tenth key', 10),
  revocation('revoke a lease of every tenth key, written out of order', 10, SHUFFLING_STRIDE),
  { ...revocation('revoke a lease of every tenth key, with a watcher', 10), isWatched: true },
  DELETION,
  { ...DELETION, name: 'delete everything, with a watcher', isWatched: true },
  {
    ...one(
      'delete everything, returning the values',
      DELETE,
      DeleteRangeRequest.encode({ ...EVERY_KEY, prevKv: true }),
    ),
    deletesAll: true,
  },
];

export interface Order {
  readonly origin: string;
  readonly heavy: string;
  readonly keys: number;
}

interface Outcome {
  readonly seconds: number;
  readonly refused: number;
}

/** Watches the stored keys. Returns a function that resolves when the next watch response has arrived completely. */
function watchKeys(connection: LoadConnection, origin: string): () => Promise<void> {
  let arrived: (() => void) | undefined;
  let bytesLeft = 0;
  const send = connection.stream(headerBlock(origin, WATCH), (bytes) => {
    // Only one response is under way at a time, so each response begins a frame.
    if (bytesLeft === 0) bytesLeft = GRPC_PREFIX_BYTES + bytes.readUInt32BE(1);
    bytesLeft -= bytes.length;
    if (bytesLeft === 0) arrived?.();
  });
  send(framed(WatchRequest.encode({ createRequest: { key: Buffer.from('key/'), rangeEnd: Buffer.from('key0') } })));
  return () =>
    new Promise((resolve) => {
      arrived = resolve;
    });
}

/** Sends the heavy request. Runs in a child process. */
export async function runHeavy({ origin, heavy, keys }: Order): Promise<Outcome> {
  const request = HEAVY.find(({ name }) => name === heavy);
  if (request === undefined) throw new Error(`no heavy request '${heavy}'`);
  const connection = await LoadConnection.open(origin);
  const ask: Ask = (rpc, message) =>
    new Promise((resolve) => connection.call(headerBlock(origin, rpc), framed(message), resolve));
  const nextResponse = request.isWatched === true ? watchKeys(connection, origin) : undefined;
  await nextResponse?.();
  const events = nextResponse?.();
  const isRepeated = request.prepare === undefined && request.deletesAll !== true;
  const begunMs = performance.now();
  let runs = 0;
  let refused = 0;
  do {
    const { header } = (await statusOf(origin)) ?? {};
    refused += await request.run(ask, keys, header?.revision ?? 0);
    runs += 1;
  } while (performance.now() - begunMs < (isRepeated ? HEAVY_MS_MIN : 0));
  // A deletion that has timed out may never send its events.
  if (refused === 0) await events;
  const seconds = (performance.now() - begunMs) / 1000 / runs;
  if (!isRepeated) await new Promise((resolve) => setTimeout(resolve, HEAVY_MS_MIN));
  connection.close();
  return { seconds, refused };
}

/** Sends put requests and linearizable reads alternately until `isOver` returns true. */
async function smallRequests(origin: string, isOver: () => boolean): Promise<Pick<Measured, 'longestMs' | 'refused'>> {
  const connection = await LoadConnection.open(origin);
  const key = Buffer.from('small');
  const put = framed(PutRequest.encode({ key, value: new Uint8Array(16) }));
  const read = framed(RangeRequest.encode({ key }));
  const [putBlock, readBlock] = [headerBlock(origin, PUT), headerBlock(origin, RANGE)];
  let longestMs = 0;
  let refused = 0;
  for (let isPut = true; !isOver(); isPut = !isPut) {
    const begunMs = performance.now();
    const isAnswered = await new Promise<boolean>((resolve) => {
      connection.call(isPut ? putBlock : readBlock, isPut ? put : read, resolve);
    });
    if (!isAnswered) refused += 1;
    longestMs = Math.max(longestMs, performance.now() - begunMs);
    await new Promise((resolve) => setTimeout(resolve, SMALL_PAUSE_MS));
  }
  connection.close();
  return { longestMs, refused };
}

export interface Measured {
  readonly longestMs: number;
  readonly seconds: number;
  /** Number of small and heavy requests that were refused. */
  readonly refused: number;
  readonly hasNewTerm: boolean;
}

/** Waits until the members have finished the snapshots and compactions that earlier writes caused, or for at most SETTLE_MS_MAX. */
async function settle(system: System): Promise<void> {
  for (let waitedMs = 0; waitedMs < SETTLE_MS_MAX; waitedMs += SETTLE_STEP_MS) {
    const before = system.usage().cpuSeconds;
    await new Promise((resolve) => setTimeout(resolve, SETTLE_STEP_MS));
    if (1000 * (system.usage().cpuSeconds - before) < SETTLED_SHARE * SETTLE_STEP_MS) return;
  }
}

async function measure(system: System, { name, prepare }: Heavy, keys: number): Promise<Measured> {
  await prepare?.((await leaderMember(system)).origin, keys);
  await settle(system);
  const { origin } = await leaderMember(system);
  const term = (await statusOf(origin))?.raftTerm;
  const outcome = new Promise<Outcome>((resolve, reject) => {
    const order: Order = { origin, heavy: name, keys };
    const client = fork(CLIENT, [JSON.stringify(order)]);
    client.once('message', (found) => resolve(found as Outcome));
    client.once('exit', (code) => reject(new Error(`the heavy client ended with ${code}`)));
  });
  let isOver = false;
  const ended = outcome.finally(() => {
    isOver = true;
  });
  const [small, heavy] = await Promise.all([smallRequests(origin, () => isOver), ended]);
  const hasNewTerm = (await statusOf((await leaderMember(system)).origin))?.raftTerm !== term;
  return { ...small, seconds: heavy.seconds, refused: small.refused + heavy.refused, hasNewTerm };
}

/** Measures each request once. A request that deletes all keys is followed by a new cluster. */
export async function measureRound(
  name: SystemName,
  rows: readonly Heavy[],
  keys: number,
  timeoutMs?: number,
): Promise<Measured[]> {
  const results: Measured[] = [];
  while (results.length < rows.length) {
    await withCluster(name, { timeoutMs }, async (system, leader) => {
      await bulkFill(leader.origin, keys);
      for (const row of rows.slice(results.length)) {
        const measured = await measure(system, row, keys);
        console.error(`${name}, ${keys} keys, ${row.name}: ${cell([measured])}`);
        results.push(measured);
        if (row.deletesAll === true) break;
      }
    });
  }
  return results;
}

export function cell(rounds: readonly Measured[]): string {
  const waitMs = Math.round(median(rounds.map(({ longestMs }) => longestMs)));
  const seconds = Number(median(rounds.map((one) => one.seconds)).toPrecision(2));
  const refusals = rounds.some(({ refused }) => refused > 0) ? ', refusals' : '';
  const election = rounds.some(({ hasNewTerm }) => hasNewTerm) ? ', election' : '';
  return `${waitMs.toLocaleString('en')} (${seconds} s${refusals}${election})`;
}
