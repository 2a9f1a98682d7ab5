/**
 * Measures the worst latency of small requests while another client sends a heavy request: a list of all keys. Both
 * clients connect to the leader of three members. They run in separate processes, so that neither delays the other. A
 * measurement begins when the members are idle.
 */
import { fork } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { PutRequest, RangeRequest } from '@quorate/proto';
import { bulkFill } from '../load/fill.js';
import { framed } from '../load/h2load.js';
import { headerBlock, LoadConnection } from '../load/load-connection.js';
import { leaderMember, statusOf, withCluster } from './cluster.js';
import { median } from './statistics.js';
import type { System, SystemName } from './systems.js';

const CLIENT = fileURLToPath(new URL('heavy-client.js', import.meta.url));
const RANGE = '/etcdserverpb.KV/Range';
const PUT = '/etcdserverpb.KV/Put';
/** Minimum duration of a measurement. The list is repeated until this time has passed. */
const HEAVY_MS_MIN = 2_000;
/** Pause between two small requests. */
const SMALL_PAUSE_MS = 1;
const SETTLE_STEP_MS = 500;
const SETTLE_MS_MAX = 20_000;
/** Members that together use less than this share of a CPU count as idle. */
const SETTLED_SHARE = 0.15;
const EVERY_KEY = { key: new Uint8Array(1), rangeEnd: new Uint8Array(1) };

interface Outcome {
  readonly seconds: number;
  readonly refused: number;
}

/** Lists all keys. Runs in a child process. */
export async function runHeavy(origin: string): Promise<Outcome> {
  const connection = await LoadConnection.open(origin);
  const list = framed(RangeRequest.encode(EVERY_KEY));

  const begunMs = performance.now();
  let runs = 0;
  let refused = 0;
  do {
    const isAnswered = await new Promise<boolean>((resolve) => {
      connection.call(headerBlock(origin, RANGE), list, resolve);
    });
    if (!isAnswered) refused += 1;
    runs += 1;
  } while (performance.now() - begunMs < HEAVY_MS_MIN);

  const seconds = (performance.now() - begunMs) / 1000 / runs;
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

/**
 * Waits until the members have finished the snapshots and compactions that earlier writes caused, or for at most
 * SETTLE_MS_MAX.
 */
async function settle(system: System): Promise<void> {
  for (let waitedMs = 0; waitedMs < SETTLE_MS_MAX; waitedMs += SETTLE_STEP_MS) {
    const before = system.usage().cpuSeconds;
    await new Promise((resolve) => setTimeout(resolve, SETTLE_STEP_MS));
    if (1000 * (system.usage().cpuSeconds - before) < SETTLED_SHARE * SETTLE_STEP_MS) return;
  }
}

async function measure(system: System): Promise<Measured> {
  await settle(system);
  const { origin } = await leaderMember(system);
  const term = (await statusOf(origin))?.raftTerm;

  const outcome = new Promise<Outcome>((resolve, reject) => {
    const client = fork(CLIENT, [origin]);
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

/** Fills a new cluster with `keys` keys, and measures it `count` times. */
export async function measureRound(
  name: SystemName,
  count: number,
  keys: number,
  timeoutMs?: number,
): Promise<Measured[]> {
  const results: Measured[] = [];
  await withCluster(name, { timeoutMs }, async (system, leader) => {
    await bulkFill(leader.origin, keys);
    while (results.length < count) {
      const measured = await measure(system);
      console.error(`${name}, list of ${keys} keys: ${cell([measured])}`);
      results.push(measured);
    }
  });
  return results;
}

export function cell(rounds: readonly Measured[]): string {
  const waitMs = Math.round(median(rounds.map(({ longestMs }) => longestMs)));
  const seconds = Number(median(rounds.map((one) => one.seconds)).toPrecision(2));
  const refusals = rounds.some(({ refused }) => refused > 0) ? ', refusals' : '';
  const election = rounds.some(({ hasNewTerm }) => hasNewTerm) ? ', election' : '';
  return `${waitMs.toLocaleString('en')} (${seconds} s${refusals}${election})`;
}
