/**
 * The text that `quorate-etcd` prints when it finds etcd's data. All of it can be pasted into a shell: values appear
 * only in commands, and the comments have no character that matters to a shell which takes them for commands, as zsh
 * does.
 */
import { closeSync, existsSync, fstatSync, openSync, realpathSync } from 'node:fs';
import { BoltReader } from '@quorate/etcd-files/bolt-reader';
import { FileWindow } from '@quorate/etcd-files/file-window';
import type { InitialClusterEntry } from '@quorate/server/config';
import { shellQuote } from '../common/shell-quote.js';

export interface MigratingMember {
  readonly dir: string;
  /** Path of etcd's database. */
  readonly database: string;
  readonly name: string;
  readonly token: string;
  /** The members in --initial-cluster. */
  readonly listed: readonly InitialClusterEntry[];
}

const SNAPSHOT_FILE = 'etcd-snapshot.db';

const REFUSAL = [
  'quorate-etcd cannot start: the data directory contains etcd data, which must be restored first.',
  'Run the commands below as the user that runs this member. For a container, run them on the host, using host paths.',
  'The commands keep the etcd directory under a new name. For the full procedure, see docs/operating/moving-from-etcd.md',
  'If the directory is a mount point, mv fails and nothing is lost. ' +
    'In that case, restore into a new subdirectory of the mount point and use it as the data directory.',
];
const SINGLE_MEMBER_STEPS = [
  'Disable automatic restarts of this member, run these commands, and start the member again:',
];
const MULTI_MEMBER_STEPS = [
  'The cluster has several members, and all must be restored from the same snapshot file.',
  '1. Start etcd again, and stop all programs that write to it.',
  `2. On one member only, run: etcdctl snapshot save ${SNAPSHOT_FILE}`,
  '3. Copy that file to every member, and stop etcd on all of them.',
  '4. Check that the list below includes every member. Run these commands on each member, ' +
    'with its own name and directory, then start them all:',
];

export function moveAdvice({ dir: given, database, name, token, listed }: MigratingMember): string {
  // Prefer etcd's stored member list: --initial-cluster lists only the members at the time this one joined. On
  // kubeadm's first node, it lists that node alone.
  const stored = storedMembers(database);
  const members = stored.length > 1 || stored[0]?.name === name ? stored : listed;
  const isAlone = members.length === 1;
  const list = members.flatMap((member) => member.peerUrls.map((url) => `${member.name}=${url}`)).join(',');

  const dir = realpathSync(given);
  const [restored, kept] = [unusedPath(`${dir}.quorate`), unusedPath(`${dir}.before-quorate`)];
  const flags = [
    `--data-dir=${restored}`,
    `--name=${name}`,
    `--initial-cluster=${list}`,
    `--initial-cluster-token=${token}`,
  ];

  const commands = [
    // Guards against a second run, which would replace the member's newer data with the old snapshot.
    ['test', '-d', `${dir}/member`],
    ['quorate', 'snapshot', 'restore', isAlone ? dir : SNAPSHOT_FILE, ...flags],
    ['mv', dir, kept],
    ['mv', restored, dir],
  ];

  const comments = [...REFUSAL, ...(isAlone ? SINGLE_MEMBER_STEPS : MULTI_MEMBER_STEPS)].map((line) => `# ${line}\n`);
  return `${comments.join('')}${commands.map((words) => words.map(shellQuote).join(' ')).join(' &&\n')}\n`;
}

/**
 * Reads etcd's list of members, sorted by name. Returns none if the database is unreadable; the restore then names the
 * cause.
 */
function storedMembers(database: string): readonly InitialClusterEntry[] {
  let descriptor: number | undefined;
  try {
    descriptor = openSync(database, 'r');
    const bolt = new BoltReader(new FileWindow(descriptor, fstatSync(descriptor).size));
    const members = Array.from(bolt.rows('members'), (row) => {
      const { name = '', peerURLs } = JSON.parse(bolt.valueOf(row).toString()) as { name?: string; peerURLs: string[] };
      return { name, peerUrls: [...peerURLs] };
    });
    // A member without a name was added, but has never started.
    return members.filter(({ name }) => name !== '').toSorted((a, b) => (a.name < b.name ? -1 : 1));
  } catch {
    return [];
  } finally {
    if (descriptor !== undefined) closeSync(descriptor);
  }
}

/** Returns a path that does not exist yet, because `mv` would move a directory into an existing one. */
function unusedPath(path: string): string {
  let free = path;
  for (let count = 2; existsSync(free); count++) free = `${path}-${count}`;
  return free;
}
