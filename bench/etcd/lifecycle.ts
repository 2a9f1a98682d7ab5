/**
 * Measures how Quorate and etcd start, restart and catch up. Prints a table, and writes
 * bench/results/etcd-lifecycle.json.
 *
 *     node bench/dist/etcd/lifecycle.js [--keys 100000] [--trials 3] [--systems etcd,quorate]
 *
 * start      three new members start together: time until all of them know a leader
 * memory     resident memory of each member after the load, and after a restart of all members
 * disk       size of a member's directory after the load
 * restart    time from a member's start until it serves the last key from its own state. Measured for each member
 *            after SIGTERM (the leader last), and for one follower after kill -9
 * all        kill -9 of all members, which then start together: time until a put succeeds
 * catch-up   a follower is stopped while up to 100,000 keys are put again: time from its start until it serves
 *            the last of them
 * wiped      a follower is wiped and rejoins as a new member: time from its start until it serves the last key
 *
 * `--keys 1000000 --trials 1` takes three to four minutes, mostly to fill etcd.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { MemberAddRequest, MemberRemoveRequest, PutRequest } from '@quorate/proto';
import { fillStore, spreadKey } from '../load/fill.js';
import {
  callOnce,
  leaderMember,
  machine,
  POLL_MS,
  requireTools,
  serves,
  statusOf,
  untilDone,
  versionOf,
} from './cluster.js';
import { medianAndRange } from './statistics.js';
import { ETCD, SYSTEMS, System, type SystemMember, type SystemName } from './systems.js';

const RESULTS = path.join(path.dirname(fileURLToPath(import.meta.url)), '..', '..', 'results');
/**
 * Maximum number of writes that a stopped follower misses in the catch-up benchmark. The number is large enough to make
 * etcd send the follower a snapshot. Every 100,000 entries, etcd trims its log to the last 5,000.
 */
const MISSED_MAX = 100_000;

const { values } = parseArgs({
  options: {
    keys: { type: 'string', default: '100000' },
    trials: { type: 'string', default: '3' },
    systems: { type: 'string', default: SYSTEMS.join(',') },
  },
});
const keys = Number(values.keys);
const trials = Number(values.trials);

interface Figures {
  readonly startMs: number[];
  readonly restartMs: number[];
  readonly restartAfterKillMs: number[];
  readonly restartTogetherMs: number[];
  readonly catchUpMs: number[];
  readonly wipedMs: number[];
  /** Resident memory of each member, the leader first. */
  loadedMB: readonly number[];
  restartedMB: readonly number[];
  diskMB: number;
}

async function poll(condition: () => Promise<boolean>): Promise<number> {
  const begin = performance.now();
  while (!(await condition())) await new Promise((resolve) => setTimeout(resolve, POLL_MS));
  return performance.now() - begin;
}

async function put(member: SystemMember): Promise<boolean> {
  const message = PutRequest.encode({ key: new TextEncoder().encode('probe'), value: new Uint8Array(8) });
  return (await callOnce(member.origin, '/etcdserverpb.KV/Put', message)) !== undefined;
}

async function follower(system: System): Promise<SystemMember> {
  const leader = await leaderMember(system);
  return system.members.find((member) => member !== leader) as SystemMember;
}

async function leaderFirst(system: System): Promise<readonly SystemMember[]> {
  const leader = await leaderMember(system);
  return [leader, ...system.members.filter((member) => member !== leader)];
}

async function residentMB(system: System): Promise<readonly number[]> {
  return (await leaderFirst(system)).map((member) => member.usage().residentBytes / 1e6);
}

async function restart(member: SystemMember, signal: NodeJS.Signals, last: Uint8Array): Promise<number> {
  await member.stop(signal);
  member.start();
  return await poll(() => serves(member, last));
}

async function restartAll(system: System, last: Uint8Array): Promise<readonly number[]> {
  const tookMs: number[] = [];
  for (const member of (await leaderFirst(system)).toReversed()) {
    tookMs.push(await restart(member, 'SIGTERM', last));
    // Let the restarted member find the leader before stopping the next member.
    await leaderMember(system);
  }
  return tookMs;
}

async function restartTogether(system: System): Promise<number> {
  await Promise.all(system.members.map((member) => member.stop('SIGKILL')));
  system.start();
  return await poll(() => put(system.members[0] as SystemMember));
}

async function catchUp(system: System): Promise<number> {
  const member = await follower(system);
  const { origin } = await leaderMember(system);
  const missed = Math.min(keys, MISSED_MAX);
  await member.stop();
  await fillStore(origin, missed);
  member.start();
  return await poll(() => serves(member, spreadKey(missed - 1), 2));
}

/**
 * Replaces a follower that has lost its data directory, and times the replacement from its start. Quorate and etcd both
 * require a new member id for the replacement, because the follower has forgotten its votes.
 */
async function replaceWiped(system: System, last: Uint8Array): Promise<number> {
  const member = await follower(system);
  const { origin } = await leaderMember(system);
  const ID = (await statusOf(member.origin))?.header?.memberId;
  if (ID === undefined) throw new Error('a member that runs tells its id');
  await member.stop('SIGKILL');
  member.wipe();
  await untilDone(origin, '/etcdserverpb.Cluster/MemberRemove', MemberRemoveRequest.encode({ ID }));
  await untilDone(origin, '/etcdserverpb.Cluster/MemberAdd', MemberAddRequest.encode({ peerURLs: [member.peerUrl] }));
  member.start('existing');
  return await poll(() => serves(member, last));
}

async function run(name: SystemName): Promise<Figures> {
  const figures: Figures = {
    startMs: [],
    restartMs: [],
    restartAfterKillMs: [],
    restartTogetherMs: [],
    catchUpMs: [],
    wipedMs: [],
    loadedMB: [],
    restartedMB: [],
    diskMB: 0,
  };

  for (let trial = 0; trial < trials; trial++) {
    const system = await System.create(name);
    const begin = performance.now();
    system.start();
    await leaderMember(system);
    figures.startMs.push(performance.now() - begin);
    await system.destroy();
  }

  const system = await System.create(name);
  try {
    system.start();
    await fillStore((await leaderMember(system)).origin, keys);
    const last = spreadKey(keys - 1);
    await Promise.all(system.members.map((member) => poll(() => serves(member, last))));
    figures.loadedMB = await residentMB(system);
    figures.diskMB = Math.max(...system.members.map((member) => member.diskBytes())) / 1e6;

    for (let trial = 0; trial < trials; trial++) {
      figures.restartMs.push(...(await restartAll(system, last)));
      figures.restartedMB = await residentMB(system);
      figures.restartAfterKillMs.push(await restart(await follower(system), 'SIGKILL', last));
      figures.restartTogetherMs.push(await restartTogether(system));
    }

    figures.catchUpMs.push(await catchUp(system));
    for (let trial = 0; trial < trials; trial++) figures.wipedMs.push(await replaceWiped(system, last));
  } finally {
    await system.destroy();
  }
  return figures;
}

requireTools();
const results = {
  date: new Date().toISOString(),
  machine: machine(),
  versions: { node: process.version, etcd: versionOf(ETCD) },
  keys,
  trials,
  systems: {} as Record<SystemName, Figures>,
};
const systems = SYSTEMS.filter((name) => values.systems.split(',').includes(name));
for (const name of systems) results.systems[name] = await run(name);
mkdirSync(RESULTS, { recursive: true });
writeFileSync(path.join(RESULTS, `etcd-lifecycle-${keys}.json`), `${JSON.stringify(results, undefined, 1)}\n`);
const whole = (figure: number): string => figure.toFixed(0);
const lines = (
  [
    ['start to first leader, ms', ({ startMs }) => medianAndRange(startMs)],
    [`restart with ${keys} keys after SIGTERM, ms`, ({ restartMs }) => medianAndRange(restartMs)],
    [`restart with ${keys} keys after kill -9, ms`, ({ restartAfterKillMs }) => medianAndRange(restartAfterKillMs)],
    ['kill -9 of all members to the next put, ms', ({ restartTogetherMs }) => medianAndRange(restartTogetherMs)],
    [`catch-up with ${Math.min(keys, MISSED_MAX)} puts, ms`, ({ catchUpMs }) => medianAndRange(catchUpMs)],
    [`wiped member with ${keys} keys, ms`, ({ wipedMs }) => medianAndRange(wipedMs)],
    ['resident memory after the load, leader / followers, MB', ({ loadedMB }) => loadedMB.map(whole).join(' / ')],
    ['the same when all have been restarted, MB', ({ restartedMB }) => restartedMB.map(whole).join(' / ')],
    ["a member's directory after the load, MB", ({ diskMB }) => whole(diskMB)],
  ] satisfies [string, (figures: Figures) => string][]
).map(([what, figure]) => `| ${what} | ${systems.map((name) => figure(results.systems[name])).join(' | ')} |`);
console.log(
  [`| median (spread) | ${systems.join(' | ')} |`, `|---|${'---|'.repeat(systems.length)}`, ...lines].join('\n'),
);
