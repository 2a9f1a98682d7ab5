/**
 * Measures how one member copes with a large store, beside etcd: its memory and disk, restarts, a second member that
 * catches up, a backup and a restore. Prints a table.
 *
 *     node bench/dist/etcd/large-data.js [--gigabytes 1]
 *
 * A gigabyte is 10^9 bytes of keys and values: 3.5 million keys. The machine needs seven times that much memory and
 * disk.
 */
import { execFile } from 'node:child_process';
import { parseArgs, promisify } from 'node:util';
import { MemberAddRequest, MemberRemoveRequest, PutRequest } from '@quorate/proto';
import { programOf } from '../jobs/quorate.js';
import { bulkFill, KEY_BYTES, spreadKey, VALUE } from '../load/fill.js';
import {
  callOnce,
  machine,
  requireTools,
  startServing,
  statusOf,
  untilDone,
  versionOf,
  withCluster,
} from './cluster.js';
import { positive } from './options.js';
import { table } from './report.js';
import { shown } from './statistics.js';
import { ETCD, ETCDCTL, ETCDUTL, ROOT, residentBytes, SYSTEMS, type System, type SystemMember } from './systems.js';

const { values } = parseArgs({ options: { gigabytes: { type: 'string', default: '1' } } });
const gigabytes = positive('gigabytes', values.gigabytes);
const keys = Math.ceil((gigabytes * 1e9) / (KEY_BYTES + VALUE.length));
const lastKey = spreadKey(keys - 1);
/** The cells of each row, in the order of SYSTEMS. */
const rows = new Map<string, string[]>();
/** Milliseconds after which a system's steps count as stuck: ten minutes for each gigabyte or part of one. */
const timeoutMs = Math.ceil(gigabytes) * 600_000;
const PUT_INTERVAL_MS = 1_000;

/** Takes a member out of the cluster that `leader` leads, and empties the member's directory. */
async function remove(member: SystemMember, leader: SystemMember): Promise<void> {
  const ID = (await statusOf(member.origin))?.header?.memberId;
  if (ID === undefined) throw new Error('the second member does not answer');
  await untilDone(leader.origin, '/etcdserverpb.Cluster/MemberRemove', MemberRemoveRequest.encode({ ID }));
  await member.stop('SIGKILL');
  member.wipe();
}

/**
 * Starts a new member, and waits until it serves, beside one put a second. In an idle cluster, a new member of etcd can
 * refuse its own first proposal with "too many requests" for ever.
 */
async function catchUp(member: SystemMember, leader: SystemMember): Promise<void> {
  const put = PutRequest.encode({ key: spreadKey(0), value: VALUE });
  const writing = setInterval(() => void callOnce(leader.origin, '/etcdserverpb.KV/Put', put), PUT_INTERVAL_MS);
  try {
    await startServing(member, lastKey, 'existing');
  } finally {
    clearInterval(writing);
  }
}

/** Runs a `snapshot` command of the system's own tools. */
async function snapshot({ name }: System, verb: 'save' | 'restore', ...args: string[]): Promise<void> {
  const run = promisify(execFile);
  const words = ['snapshot', verb, ...args];
  if (name === 'quorate') await run(process.execPath, [programOf(ROOT, 'quorate'), ...words]);
  else await run(verb === 'save' ? ETCDCTL : ETCDUTL, words);
}

function note(row: string, cell: string): void {
  console.error(`${row}: ${cell}`);
  rows.set(row, [...(rows.get(row) ?? []), cell]);
}

async function noteTime(step: string, work: () => Promise<void>): Promise<void> {
  const begunMs = performance.now();
  await work();
  note(`${step}, s`, shown((performance.now() - begunMs) / 1000, 1));
}

/** etcd maps its database file, and the kernel can take those pages back. The figure in brackets leaves them out. */
function noteMemory(when: string, { pid }: SystemMember): void {
  const [all, own] = [residentBytes(pid), residentBytes(pid, 'RssAnon')];
  note(`memory ${when}, GB`, `${shown(all / 1e9, 1)} (${shown(own / 1e9, 1)})`);
}

async function measure(system: System, member: SystemMember): Promise<void> {
  const second = system.members.find((other) => other !== member) as SystemMember;
  const peaks: number[] = [];
  const stop = (signal: NodeJS.Signals): Promise<void> => {
    peaks.push(residentBytes(member.pid, 'VmHWM'));
    return member.stop(signal);
  };

  await remove(second, member);
  await noteTime('fill', () => bulkFill(member.origin, keys));
  noteMemory('when filled', member);
  note('data directory when filled, GB', shown(member.diskBytes() / 1e9, 1));

  await stop('SIGKILL');
  await noteTime('restart after `kill -9`', () => startServing(member, lastKey));
  noteMemory('after the restart', member);

  const learner = MemberAddRequest.encode({ peerURLs: [second.peerUrl], isLearner: true });
  await untilDone(member.origin, '/etcdserverpb.Cluster/MemberAdd', learner);
  await noteTime('a new member catches up', () => catchUp(second, member));
  noteMemory('of the new member', second);
  peaks.push(residentBytes(second.pid, 'VmHWM'));
  await remove(second, member);
  await noteTime('stop with `SIGTERM`', () => stop('SIGTERM'));
  await noteTime('start after that', () => startServing(member, lastKey));

  const backup = `${member.folder}.backup`;
  const endpoint = [system.name === 'etcd' ? '--endpoints' : '--endpoint', member.origin];
  await noteTime('save a backup file', () => snapshot(system, 'save', backup, ...endpoint));
  await stop('SIGKILL');
  member.wipe();
  const cluster = ['--name', member.name, '--initial-cluster', `${member.name}=${member.peerUrl}`];
  if (system.name === 'etcd') cluster.push('--initial-advertise-peer-urls', member.peerUrl);
  await noteTime('restore it, and start', async () => {
    await snapshot(system, 'restore', backup, '--data-dir', member.folder, ...cluster);
    await startServing(member, lastKey);
  });
  await stop('SIGKILL');
  note('most memory of a member at any time, GB', shown(Math.max(...peaks) / 1e9, 1));
}

requireTools();
for (const name of SYSTEMS) await withCluster(name, { size: 2, timeoutMs }, measure);
console.log(`${machine()}, Node.js ${process.version}, ${versionOf(ETCD)}\n`);
console.log(
  table(
    [`${gigabytes} GB`, 'etcd', 'Quorate'],
    Array.from(rows, ([row, cells]) => [row].concat(cells)),
  ),
);
