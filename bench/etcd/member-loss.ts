/**
 * Measures what a Node.js program notices when one of three members is killed or frozen: Quorate with connect(), beside etcd with the
 * client `etcd3`. Both clients have their default options and all three endpoints, the failing member first.
 *
 * Sixteen callers each put their own key, one put after another. A wait lasts from one success to the next, so quick rejections do not
 * shorten it. A key's version counts its puts, which shows any put that was applied twice. Both clusters have an election timeout of 500 ms.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import type { Store } from '@quorate/api';
import { Etcd3 } from 'etcd3';
import { programOf } from '../jobs/quorate.js';
import { leaderMember, withCluster } from './cluster.js';
import { ROOT, type System, type SystemName } from './systems.js';

export const FAULTS = ['leader, killed', 'follower, killed', 'leader, frozen', 'follower, frozen'] as const;
export type Fault = (typeof FAULTS)[number];

const CALLERS = 16;
const WARM_UP_MS = 1_500;
/** Milliseconds after which a member that is still frozen thaws, because `etcd3` has no deadline. */
const FAULT_MS_MAX = 15_000;
const POLL_MS = 100;
const FLAGS = { 'heartbeat-interval': '100', 'election-timeout': '500' };

interface Client {
  put(key: string): Promise<unknown>;
  versionOf(key: string): Promise<number>;
  close(): Promise<void> | void;
}

export interface Loss {
  longestMs: number;
  rejected: number;
  doubled: number;
}

async function clientOf(name: SystemName, hosts: string[]): Promise<Client> {
  if (name === 'etcd') {
    const etcd = new Etcd3({ hosts });
    return {
      put: (key) => etcd.put(key).value('').exec(),
      versionOf: async (key) => Number((await etcd.get(key).exec()).kvs[0]?.version ?? 0),
      close: () => etcd.close(),
    };
  }
  const library = (await import(pathToFileURL(programOf(ROOT, 'client')).href)) as {
    connect(endpoints: string[]): Promise<Store>;
  };
  const store = await library.connect(hosts);
  return {
    put: (key) => store.kv.put(key, ''),
    versionOf: async (key) => (await store.kv.get(key))?.version ?? 0,
    close: () => store.close(),
  };
}

async function measure(system: System, fault: Fault, prefix: string): Promise<Loss> {
  const signal = fault.endsWith('killed') ? 'SIGKILL' : 'SIGSTOP';
  const leader = await leaderMember(system);
  const victim = fault.startsWith('leader') ? leader : (system.members.find((member) => member !== leader) ?? leader);
  const hosts = [victim, ...system.members.filter((member) => member !== victim)].map(({ origin }) => origin);
  const client = await clientOf(system.name, hosts);
  const round = { longestMs: 0, rejected: 0, doubled: 0 };
  const over = new AbortController();
  const callers = Array.from({ length: CALLERS }, (_, at) => ({ key: `${prefix}/${at}`, calls: 0, servedMs: 0 }));
  const running = callers.map(async (caller) => {
    for (caller.servedMs = performance.now(); !over.signal.aborted; caller.calls += 1) {
      try {
        await client.put(caller.key);
        round.longestMs = Math.max(round.longestMs, performance.now() - caller.servedMs);
        caller.servedMs = performance.now();
      } catch {
        round.rejected += 1;
        await sleep(1);
      }
    }
  });
  await sleep(WARM_UP_MS);
  const [{ pid }, faultMs] = [victim, performance.now()];
  round.longestMs = 0;
  process.kill(pid, signal);
  // A response that was already on its way says nothing about the fault.
  const hasRecovered = (): boolean => callers.every(({ servedMs }) => servedMs > faultMs + WARM_UP_MS);
  while (!hasRecovered() && performance.now() < faultMs + FAULT_MS_MAX) await sleep(POLL_MS);
  over.abort();
  if (signal === 'SIGSTOP') process.kill(pid, 'SIGCONT');
  await Promise.all(running);
  if (signal === 'SIGKILL') {
    await victim.stop('SIGKILL');
    victim.start();
  }
  await leaderMember(system);
  for (const { key, calls } of callers) round.doubled += Math.max(0, (await client.versionOf(key)) - calls);
  await client.close();
  return round;
}

export function measureLoss(name: SystemName, fault: Fault, trials: number, timeoutMs: number): Promise<Loss[]> {
  return withCluster(name, { flags: FLAGS, timeoutMs }, async (system) => {
    const losses: Loss[] = [];
    while (losses.length < trials) losses.push(await measure(system, fault, String(losses.length)));
    return losses;
  });
}
