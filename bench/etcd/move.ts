/**
 * Moves one member from etcd to Quorate and back, with the steps of docs/operating/moving-from-etcd.md. Prints the
 * seconds per GB of each step, and the longest turn of Quorate's event loop during `etcdctl snapshot save`.
 *
 *     node bench/dist/etcd/move.js [--gigabytes 1] [--no-check]
 *
 * A gigabyte is 10^9 bytes of keys and values: 3.5 million keys. `--no-check` leaves out the listings of all keys, for
 * which etcd and etcdctl each hold several copies of the data in memory. etcdctl and etcdutl are taken from etcd's
 * directory.
 */
import { execFile } from 'node:child_process';
import path from 'node:path';
import { parseArgs, promisify } from 'node:util';
import { bulkFill, KEY_BYTES, spreadKey, VALUE } from '../load/fill.js';
import type { LongestTurn } from '../profile/turns.js';
import { leaderMember, machine, requireTools, startServing, versionOf } from './cluster.js';
import { positive } from './options.js';
import { ETCD, ETCDCTL, ETCDUTL, ROOT, System, type SystemMember } from './systems.js';

const QUORATE = [process.execPath, path.join(ROOT, 'packages', 'server', 'dist', 'programs', 'quorate.js')];
const LISTING = `"$0" --endpoints "$1" get '' --from-key -w fields --command-timeout 10m |
  grep -vE '^"(ClusterID|MemberID|Revision|RaftTerm)"' | cksum`;

const { values } = parseArgs({
  options: { gigabytes: { type: 'string', default: '1' }, 'no-check': { type: 'boolean', default: false } },
});
const gigabytes = positive('gigabytes', values.gigabytes);
const keys = Math.ceil((gigabytes * 1e9) / (KEY_BYTES + VALUE.length));

async function run(...[program = '', ...argv]: readonly string[]): Promise<string> {
  return (await promisify(execFile)(program, argv)).stdout;
}

async function timed<T>(step: string, work: () => Promise<T>): Promise<T> {
  const begunMs = performance.now();
  const result = await work();
  const seconds = (performance.now() - begunMs) / 1000;
  console.log(`| ${step} | ${seconds.toFixed(1)} | ${(seconds / gigabytes).toFixed(1)} |`);
  return result;
}

async function listing({ name, members }: System): Promise<string> {
  if (values['no-check']) return '';
  const { origin } = members[0] as SystemMember;
  return await timed(`list the keys at ${name}`, () => run('bash', '-o', 'pipefail', '-c', LISTING, ETCDCTL, origin));
}

/** Returns the longest turn during the save, if Quorate is the source. */
async function move(from: System, to: System, restorer: readonly string[]): Promise<LongestTurn | undefined> {
  const [source, target] = [from.members[0], to.members[0]] as [SystemMember, SystemMember];
  const longestTurn = async (): Promise<LongestTurn | undefined> =>
    from.name === 'quorate' ? ((await source.ask('turn')) as LongestTurn) : undefined;
  const file = `${source.folder}.db`;

  await longestTurn();
  await timed(`save at ${from.name}`, () => run(ETCDCTL, '--endpoints', source.origin, 'snapshot', 'save', file));
  const turn = await longestTurn();
  await source.stop('SIGKILL');
  source.wipe();

  const flags = [
    `--data-dir=${target.folder}`,
    `--name=${target.name}`,
    `--initial-cluster=${target.name}=${target.peerUrl}`,
    `--initial-advertise-peer-urls=${target.peerUrl}`,
  ];
  await timed(`restore for ${to.name}`, () => run(...restorer, 'snapshot', 'restore', file, ...flags));
  await timed(`start ${to.name}`, async () => {
    await startServing(target, spreadKey(keys - 1));
    await leaderMember(to);
  });
  return turn;
}

requireTools();
const etcd = await System.create('etcd', { size: 1 });
const quorate = await System.create('quorate', {
  size: 1,
  preload: new URL('../profile/turns.js', import.meta.url).href,
});
try {
  console.log(`${machine()}, Node.js ${process.version}, ${versionOf(ETCD)}, ${gigabytes} GB in ${keys} keys\n`);
  etcd.start();
  await bulkFill((await leaderMember(etcd)).origin, keys);
  console.log('| step | s | s per GB |\n|---|---|---|');
  const listings = [await listing(etcd)];
  await move(etcd, quorate, QUORATE);
  listings.push(await listing(quorate));
  const { wallMs, cpuMs } = (await move(quorate, etcd, [ETCDUTL])) as LongestTurn;
  listings.push(await listing(etcd));
  console.log(
    `\nLongest turn during the save: ${wallMs.toFixed(0)} ms; most CPU time in one turn: ${cpuMs.toFixed(0)} ms`,
  );
  if (new Set(listings).size > 1) throw new Error(`the listings differ:\n${listings.join('')}`);
} finally {
  await Promise.all([etcd.destroy(), quorate.destroy()]);
}
