/**
 * Measures what programs notice when one of three members is killed or frozen. All clients run at once, so they meet
 * the same fault.
 *
 * A wait lasts from one success of a caller to its next, so quick rejections do not shorten it.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { waitUntil } from '@quorate/testkit';
import { CALLERS, connectedCallers, goCallers, type StartCallers } from '../load/callers.js';
import { leaderMember, withCluster } from './cluster.js';
import { SYSTEMS, type System, type SystemName } from './systems.js';

export const FAULTS = ['leader killed', 'leader frozen', 'follower killed'] as const;
export type Fault = (typeof FAULTS)[number];

interface Client {
  readonly name: string;
  readonly systems: readonly SystemName[];
  readonly start: StartCallers;
}

/**
 * The README's client. When a follower of etcd forwards a put to a dead leader, the put waits for its deadline. With a
 * deadline below the election timeout, the wait is mostly the cluster's own.
 */
export const SUMMARY_CLIENT = 'Go, deadline of 0.5 s';
export const CLIENTS: readonly Client[] = [
  { name: SUMMARY_CLIENT, systems: SYSTEMS, start: goCallers(500) },
  { name: 'Go, deadline of 5 s', systems: SYSTEMS, start: goCallers(5_000) },
  { name: '`connect()`', systems: ['quorate'], start: connectedCallers },
];

const WARM_UP_MS = 1_500;
/**
 * A caller counts until its first success this long after the fault. A response that was already on its way shows no
 * recovery, and the Go client keeps sending every third put to a frozen member until its keep-alive gives up, after
 * about 16 s.
 */
const OBSERVED_MS = { SIGKILL: 1_000, SIGSTOP: 18_000 } as const;
const RECOVERY_MS_MAX = 40_000;

/** The effect of one fault on the callers of one client. */
export interface Loss {
  readonly client: string;
  longestMs: number;
  failed: number;
}

async function measure(system: System, fault: Fault): Promise<Loss[]> {
  const signal = fault.endsWith('killed') ? 'SIGKILL' : 'SIGSTOP';
  const leader = await leaderMember(system);
  const victim = fault.startsWith('leader') ? leader : (system.members.find((member) => member !== leader) ?? leader);
  const endpoints = [victim, ...system.members.filter((member) => member !== victim)].map(({ origin }) => origin);

  let faultMs: number | undefined;
  const clients = await Promise.all(
    CLIENTS.filter(({ systems }) => systems.includes(system.name)).map(async ({ name, start }) => {
      const loss = { client: name, longestMs: 0, failed: 0 };
      const servedMs = Array.from({ length: CALLERS }, () => 0);
      const stop = await start(endpoints, (caller, hasSucceeded) => {
        const lastMs = servedMs[caller] ?? 0;
        if (faultMs !== undefined) {
          // A caller that has recovered counts no further, or a client's figures would depend on how long the others
          // take.
          if (lastMs > faultMs + OBSERVED_MS[signal]) return;
          loss.longestMs = Math.max(loss.longestMs, performance.now() - lastMs);
          if (!hasSucceeded) loss.failed += 1;
        }
        if (hasSucceeded) servedMs[caller] = performance.now();
      });
      return { loss, servedMs, stop };
    }),
  );

  const allServedAfter = (ms: number): Promise<unknown> =>
    waitUntil(() => clients.every(({ servedMs }) => Math.min(...servedMs) > ms), 'every caller is served', {
      timeoutMs: RECOVERY_MS_MAX,
    });

  try {
    await allServedAfter(0);
    await sleep(WARM_UP_MS);
    faultMs = performance.now();
    process.kill(victim.pid, signal);
    await allServedAfter(faultMs + OBSERVED_MS[signal]);
  } finally {
    await victim.stop('SIGKILL');
    await Promise.all(clients.map(({ stop }) => stop()));
  }

  victim.start();
  return clients.map(({ loss }) => loss);
}

export function measureLoss(name: SystemName, fault: Fault, trials: number, timeoutMs: number): Promise<Loss[]> {
  return withCluster(name, { timeoutMs }, async (system) => {
    const losses: Loss[] = [];
    for (let trial = 0; trial < trials; trial++) losses.push(...(await measure(system, fault)));
    return losses;
  });
}
