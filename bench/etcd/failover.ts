/**
 * Measures the time from `kill -9` of the leader until a put succeeds.
 *
 * The client sends a put to both followers every PUT_EVERY_MS and does not wait for responses. The figure therefore contains no timeout of
 * the client's, although etcd leaves a put that it forwarded to the dead leader unanswered for seconds.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { PutRequest } from '@quorate/proto';
import { spreadKey, VALUE } from '../load/fill.js';
import { framed } from '../load/h2load.js';
import { headerBlock, LoadConnection } from '../load/load-connection.js';
import { leaderMember, untilDone, withCluster } from './cluster.js';
import type { SystemMember, SystemName } from './systems.js';

/** The default election timeouts of `etcd` and of `quorate serve`, in milliseconds. */
export const ELECTION_TIMEOUTS_MS = [1_000, 500] as const;

const PUT = '/etcdserverpb.KV/Put';
const MESSAGE = PutRequest.encode({ key: spreadKey(0), value: VALUE });
const PUT_EVERY_MS = 10;
const HEARTBEAT_MS = 100;
const FAILOVER_MS_MAX = 15_000;

async function failover(leader: SystemMember, followers: readonly SystemMember[]): Promise<number> {
  for (const { origin } of followers) await untilDone(origin, PUT, MESSAGE);
  const connections = await Promise.all(followers.map(({ origin }) => LoadConnection.open(origin)));
  const block = headerBlock(leader.origin, PUT);
  const tookMs: number[] = [];
  try {
    // The random part keeps the kill out of step with the heartbeats.
    await sleep(HEARTBEAT_MS * (1 + Math.random()));
    const killedMs = performance.now();
    await leader.stop('SIGKILL');
    const onResponse = (isDone: boolean): void => {
      if (isDone) tookMs.push(performance.now() - killedMs);
    };
    while (tookMs.length === 0) {
      if (performance.now() - killedMs > FAILOVER_MS_MAX)
        throw new Error(`no put succeeded within ${FAILOVER_MS_MAX} ms`);
      for (const connection of connections) connection.call(block, framed(MESSAGE), onResponse);
      await sleep(PUT_EVERY_MS);
    }
    return Math.min(...tookMs);
  } finally {
    for (const connection of connections) connection.close();
  }
}

/** Kills the leader of one cluster `trials` times, and returns the milliseconds that each failover took. */
export function measureFailover(
  name: SystemName,
  electionTimeoutMs: number,
  trials: number,
  timeoutMs: number,
): Promise<number[]> {
  const flags = { 'heartbeat-interval': String(HEARTBEAT_MS), 'election-timeout': String(electionTimeoutMs) };
  return withCluster(name, { flags, timeoutMs }, async (system) => {
    const tookMs: number[] = [];
    for (let trial = 0; trial < trials; trial++) {
      const leader = await leaderMember(system);
      tookMs.push(
        await failover(
          leader,
          system.members.filter((member) => member !== leader),
        ),
      );
      leader.start();
    }
    return tookMs;
  });
}
