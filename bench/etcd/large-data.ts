/**
 * Measures how one Quorate member copes with a large store: its memory, a restart, a backup, a restore, and a second member that
 * catches up. Prints a table.
 *
 *     node bench/dist/etcd/large-data.js [--gigabytes 1]
 *
 * A gigabyte is 10^9 bytes of keys and values: 3.5 million keys. The machine needs three times that much memory, and four times that much
 * disk.
 */
import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { parseArgs, promisify } from 'node:util';
import { MemberAddRequest, MemberRemoveRequest, RangeRequest } from '@quorate/proto';
import { bulkFill, KEY_BYTES, spreadKey, VALUE } from '../load/fill.js';
import { leaderMember, machine, POLL_MS, serves, statusOf, untilDone } from './cluster.js';
import { System, type SystemMember } from './systems.js';

const QUORATE = fileURLToPath(new URL('../../../packages/server/dist/programs/quorate.js', import.meta.url));

const { values } = parseArgs({ options: { gigabytes: { type: 'string', default: '1' } } });
const gigabytes = Number(values.gigabytes);
if (!(gigabytes > 0)) throw new Error('--gigabytes needs a positive number');
const keys = Math.ceil((gigabytes * 1e9) / (KEY_BYTES + VALUE.length));

/** Starts the member, and waits until it serves the last key. */
async function startUp(member: SystemMember, state?: 'existing'): Promise<void> {
  member.start(state);
  while (!(await serves(member, spreadKey(keys - 1)))) {
    if (!member.isRunning) throw new Error(`the member has exited:\n${member.logEnd()}`);
    await new Promise((resolve) => setTimeout(resolve, POLL_MS));
  }
}

/** Takes a member out of the cluster that `leader` leads, and empties the member's directory. */
async function remove(member: SystemMember, leader: SystemMember): Promise<void> {
  const ID = (await statusOf(member.origin))?.header?.memberId;
  if (ID === undefined) throw new Error('the second member does not answer');
  await untilDone(leader.origin, '/etcdserverpb.Cluster/MemberRemove', MemberRemoveRequest.encode({ ID }));
  await member.stop('SIGKILL');
  member.wipe();
}

async function snapshot(...args: string[]): Promise<void> {
  await promisify(execFile)(process.execPath, [QUORATE, 'snapshot', ...args]);
}

async function printTime(step: string, work: () => Promise<void>): Promise<void> {
  const begunMs = performance.now();
  await work();
  console.log(`| ${step}, s per GB | ${((performance.now() - begunMs) / 1000 / gigabytes).toFixed(1)} |`);
}

function printMemory(when: string, member: SystemMember): void {
  console.log(`| memory ${when}, GB per GB | ${(member.usage().residentBytes / 1e9 / gigabytes).toFixed(2)} |`);
}

const system = await System.create('quorate', { size: 2 });
try {
  console.log(`${machine()}, Node.js ${process.version}\n\n| | ${gigabytes} GB |\n|---|---|`);
  system.start();
  const member = await leaderMember(system);
  const second = system.members.find((other) => other !== member) as SystemMember;
  const backup = `${member.folder}.backup`;
  await remove(second, member);
  await printTime('fill', () => bulkFill(member.origin, keys));
  printMemory('when filled', member);
  await member.stop('SIGKILL');
  await printTime('restart after kill -9', () => startUp(member));
  printMemory('after the restart', member);
  await untilDone(member.origin, '/etcdserverpb.KV/Range', RangeRequest.encode({ key: spreadKey(0) }));
  await printTime('save a backup', () => snapshot('save', backup, '--endpoint', member.origin));
  await member.stop('SIGKILL');
  member.wipe();
  const cluster = ['--name', member.name, '--initial-cluster', `${member.name}=${member.peerUrl}`];
  await printTime('restore', () => snapshot('restore', backup, '--data-dir', member.folder, ...cluster));
  await printTime('first start after the restore', () => startUp(member));
  printMemory('after that start', member);
  const learner = MemberAddRequest.encode({ peerURLs: [second.peerUrl], isLearner: true });
  await untilDone(member.origin, '/etcdserverpb.Cluster/MemberAdd', learner);
  await printTime('a new member catches up', () => startUp(second, 'existing'));
  printMemory('of the new member', second);
} finally {
  await system.destroy();
}
