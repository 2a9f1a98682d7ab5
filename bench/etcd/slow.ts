/**
 * Measures three members with slow disks, and a member that catches up over a narrow link, beside etcd. Prints a table.
 * Needs strace, and the permission to attach it to a process.
 *
 *     node bench/dist/etcd/slow.js [--seconds 20]
 */
import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { type ClientStore, connect } from '@quorate/client';
import { type ProcessMember, waitUntil } from '@quorate/testkit';
import { type LinkedServers, startLinked } from '@quorate/testkit/servers/linked-servers';
import { programOf } from '../jobs/quorate.js';
import { machine, requireTools, statusOf, versionOf } from './cluster.js';
import { positive } from './options.js';
import { table } from './report.js';
import { shown } from './statistics.js';
import { ETCD, ROOT, SYSTEMS, type SystemName } from './systems.js';

const { values } = parseArgs({ options: { seconds: { type: 'string', default: '20' } } });
const slowMs = 1000 * positive('seconds', values.seconds);
const WRITE_PAUSE_MS = 100;
const [MISSED_VALUES, VALUE_BYTES] = [50, 100_000];
const NARROW_BYTES_PER_SECOND = 250_000;
const CATCH_UP_MS_MAX = 300_000;
/** The system calls that wait for the disk. Quorate writes its log with O_DSYNC. */
const SYNCS: Readonly<Record<SystemName, string>> = {
  etcd: 'fsync,fdatasync',
  quorate: 'fsync,fdatasync,pwrite64,pwritev',
};

interface Cluster extends LinkedServers {
  readonly name: SystemName;
  readonly store: ClientStore;
  readonly leader: ProcessMember;
  readonly follower: ProcessMember;
}

/** Starts the trouble, and returns a function that waits for its end. */
type Trouble = (cluster: Cluster) => Promise<() => Promise<unknown>>;

/** strace delays the calls from outside, because etcd does not go through the C library. It ends with its member. */
async function slowDown(name: SystemName, { pid }: ProcessMember, syncMs: number): Promise<void> {
  const delays = ['-e', `trace=${SYNCS[name]}`, '-e', `inject=${SYNCS[name]}:delay_exit=${1000 * syncMs}`];
  const strace = spawn('strace', ['-f', '-o', '/dev/null', ...delays, '-p', String(pid)]);
  const said = String(await once(strace.stderr, 'data'));
  if (!said.includes('attached')) throw new Error(said);
}

function slowDisks(syncMs: number, membersOf: (cluster: Cluster) => readonly ProcessMember[]): Trouble {
  return async (cluster) => {
    await Promise.all(membersOf(cluster).map((member) => slowDown(cluster.name, member, syncMs)));
    return () => sleep(slowMs);
  };
}

const catchingUp: Trouble = async ({ store, follower, links }) => {
  await follower.kill();
  let revision = 0;
  for (let at = 0; at < MISSED_VALUES; at += 1) {
    ({ revision } = await store.kv.put(`missed/${at}`, randomBytes(VALUE_BYTES)));
  }
  for (const link of links) link.bytesPerSecond = NARROW_BYTES_PER_SECOND;
  follower.start();
  const isBack = async (): Promise<boolean> =>
    ((await statusOf(`http://${follower.address}`))?.header?.revision ?? 0) >= revision;
  return () => waitUntil(isBack, 'the member has caught up', { timeoutMs: CATCH_UP_MS_MAX });
};

const TROUBLES: readonly (readonly [string, Trouble])[] = [
  ...[600, 1_100].flatMap((syncMs) => [
    [`syncs of ${syncMs / 1000} s at the leader`, slowDisks(syncMs, ({ leader }) => [leader])] as const,
    [`syncs of ${syncMs / 1000} s at all`, slowDisks(syncMs, ({ servers }) => servers.members)] as const,
  ]),
  ['5 MB to catch up at 2 Mbit/s', catchingUp],
];

async function measure(cluster: Cluster, trouble: Trouble): Promise<readonly string[]> {
  const { store, links } = cluster;
  const term = async (): Promise<number> => (await store.client.maintenance.status()).raftTerm;
  const bytes = (): number => links.reduce((sum, link) => sum + link.bytesForth + link.bytesBack, 0);

  const termBefore = await term();
  const untilOver = await trouble(cluster);
  const [bytesBefore, begunMs] = [bytes(), performance.now()];
  const over = new AbortController();
  const lasting = untilOver().finally(() => over.abort());

  let [puts, failed] = [0, 0];
  for (; !over.signal.aborted; await sleep(WRITE_PAUSE_MS)) {
    await store.kv.put('small', 'x').then(
      () => (puts += 1),
      () => (failed += 1),
    );
  }
  await lasting;

  const [seconds, megabytes] = [(performance.now() - begunMs) / 1000, (bytes() - bytesBefore) / 1e6];
  return [...[Math.round(seconds), puts, failed, (await term()) - termBefore].map(String), shown(megabytes, 1)];
}

async function run(name: SystemName, trouble: Trouble): Promise<readonly string[]> {
  const linked = await startLinked(name === 'etcd' ? [ETCD] : [process.execPath, programOf(ROOT, 'quorate-etcd')], 3);
  try {
    const { members } = linked.servers;
    const statuses = await Promise.all(members.map(({ address }) => statusOf(`http://${address}`)));
    const at = statuses.findIndex((status) => status?.header?.memberId === status?.leader);
    const [leader, follower] = [linked.servers.member(at), linked.servers.member((at + 1) % members.length)];
    await using store = await connect(leader.address);
    return await measure({ ...linked, name, store, leader, follower }, trouble);
  } finally {
    await linked.stop();
  }
}

requireTools();
// strace cannot see the operations of io_uring.
process.env['UV_USE_IO_URING'] = '0';
const rows: string[][] = [];
for (const [title, trouble] of TROUBLES) {
  // The two clusters mostly wait, so they run side by side.
  const [etcd = [], quorate = []] = await Promise.all(SYSTEMS.map((name) => run(name, trouble)));
  rows.push([title, ...etcd.map((cell, at) => `${cell} / ${quorate[at]}`)]);
}
console.log(`${machine()}, Node.js ${process.version}, ${versionOf(ETCD)}\n`);
console.log(table(['etcd / Quorate', 'seconds', 'puts', 'failed puts', 'elections', 'MB between members'], rows));
