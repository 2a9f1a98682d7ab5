/**
 * An operator's year: the manual's own commands, one page after the other, on the same data. Each page must work on the
 * cluster that the pages before it have left, also when its blocks are pasted twice. member-differs.slow.test.ts has
 * the one emergency that needs a faulty member.
 */
import assert from 'node:assert/strict';
import path from 'node:path';
import { test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { open } from '@quorate/member';
import { shareOf } from '@quorate/testkit';
import { ExampleCluster, MAY_MOUNT, NAMES, Page, WITH_SHELL } from '../common/example-cluster.js';

/** The state that every member must have after each step. */
const expected = { members: 1, keys: new Map<string, string>(), users: [] as string[] };

/** The pages that the year has followed. Each remembers which of its commands have run. */
const pages = new Map<string, Page>();
/** Commands for systemd, Compose and Kubernetes. The tests in guest/, deploy/, kubeadm/ and pasted/ run those. */
const OTHER_SYSTEMS = /# systemd|SURVIVOR=|docker|kubectl|kubernetes|\/registry\/|helm|\/(?:etc|var\/lib)\/quorate/;

function pageOf(name: string): Page {
  const page = pages.get(name) ?? new Page(name);
  pages.set(name, page);
  return page;
}

/** Returns the revision of the write. */
async function put(cluster: ExampleCluster, key: string, value: string): Promise<number> {
  const at = expected.members - 1;
  await cluster.until(`${key} is written`, async () => (await cluster.ask(at, 'put', key, value)).code === 0);
  expected.keys.set(key, value);
  return Number(/^\d+/m.exec((await cluster.ask(at, 'history', key)).out)?.[0]);
}

async function isAsExpected(cluster: ExampleCluster): Promise<void> {
  if (expected.members === 3) await cluster.untilWhole();
  for (let at = 0; at < expected.members; at++) {
    const lines = async (...words: string[]): Promise<string[]> => {
      const { code, out, err } = await cluster.ask(at, ...words);
      assert.equal(code, 0, `${words.join(' ')}: ${out}${err}`);
      return out.split('\n').filter(Boolean);
    };
    const exported = (await lines('export')).map((line) => JSON.parse(line) as { key: string; value: string });
    assert.deepEqual(new Map(exported.map(({ key, value }) => [key, value])), expected.keys);
    assert.deepEqual(await lines('user', 'list'), expected.users);
    // The command reports a member that stalls for two seconds as a problem.
    const status = await cluster.until('the status has no problem', () => lines('status', '--strict'));
    assert.doesNotMatch(status.join('\n'), /no join address/);
    if (!expected.users.includes('alice')) continue;
    const alice = path.join(cluster.folder, 'certificates', 'alice');
    const asAlice = ['--cert', `${alice}.crt`, '--key', `${alice}.key`];
    assert.deepEqual(await lines('get', 'colour', ...asAlice), ['blue']);
    assert.match((await cluster.ask(at, 'get', 'last', ...asAlice)).err, /permission denied/);
  }
}

/** The first member keeps the name that it had as an embedded store. */
function renamed(commands: string): string {
  return commands.replace(/(certificates|--name) node1/, '$1 default');
}

async function restartInTurn(cluster: ExampleCluster): Promise<void> {
  await cluster.paste(new Page('membership').commands('Restart a member'));
}

/**
 * Returns a time that lies after every write so far and before the next. The dates of revisions have a resolution of
 * one second.
 */
async function quietMoment(): Promise<string> {
  await delay(2_100 - (Date.now() % 1_000));
  const moment = new Date().toISOString().replace(/\.\d+/, '');
  await delay(1_000);
  return moment;
}

async function embeddedToServer(cluster: ExampleCluster, page: Page): Promise<void> {
  const store = await open({ dir: path.join(cluster.folder, 'data') });
  await store.kv.put('colour', 'blue');
  await store.close();
  expected.keys.set('colour', 'blue');
  const step = (at: number): string => page.commands('From an embedded store to a server', at);
  for (const at of [1, 2]) await cluster.paste(step(at));
  for (const slip of ['serve --env-file node1.env --name node1', 'snapshot restore node1 --data-dir x']) {
    assert.match(await cluster.run(`quorate ${slip}`, { mayFail: true }), /docs\/operating\/growing\.md/);
  }
  assert.match(await cluster.paste(step(3)), /^colour$/m);
}

async function oneToThree(cluster: ExampleCluster, page: Page): Promise<void> {
  if (MAY_MOUNT) {
    await cluster.run('mkdir disk; mount -t tmpfs -o size=32m none disk; mkdir disk/data; ln -s disk/data node2');
  }
  for (const step of [1, 2]) await cluster.paste(page.commands('From one server to three', step));
  await cluster.untilWhole();
  expected.members = 3;
  for (const step of [4, 5]) await cluster.paste(page.commands('From one server to three', step));
}

async function fourthMember(cluster: ExampleCluster, page: Page): Promise<void> {
  for (const step of [1, 2]) await cluster.paste(page.commands('Add a member', step));
  await cluster.until('node4 votes', async () => /node4.*voter/.test((await cluster.ask(0, 'member', 'list')).out));
  await cluster.paste(page.commands('Remove a member'));
  await cluster.lose('node4');
}

async function tlsAndUsers(cluster: ExampleCluster, page: Page): Promise<void> {
  const step = (at: number): string => renamed(page.commands('Enable TLS in a running cluster', at));
  await cluster.paste(step(1));
  await restartInTurn(cluster);
  for (const at of [2, 3]) await cluster.paste(step(at));
  await restartInTurn(cluster);
  await cluster.run("quorate auth status | grep 'is enabled'");
  await cluster.paste(page.commands('Add a client', 1));
  await cluster.run('quorate user add bob --no-password; quorate user grant-role bob root');
  expected.users = ['alice', 'bob', 'root'];
}

async function secondCluster(cluster: ExampleCluster, page: Page): Promise<void> {
  await cluster.run('example restart node3 --force-new-cluster');
  await cluster.until('node3 has stopped serving', async () => {
    const { out, err } = await cluster.ask(2, 'status');
    return (out + err).includes('refuses clients because of a second cluster');
  });

  assert.match(await cluster.paste(page.commands('Keep one cluster', 2)), /^saved other-node3\.db[^]*^renamed /m);
  await cluster.paste(page.commands('Keep one cluster', 4));
  await cluster.untilWhole();
  assert.match(await cluster.run(page.commands('Keep one cluster', 2), { mayFail: true }), /already exists/);
}

async function backupOn(cluster: ExampleCluster, page: Page): Promise<void> {
  for (const step of [1, 2]) await cluster.paste(page.commands('Turn it on', step));
  const limits = 'QUORATE_QUOTA=2000000 SERVICE_VAL_MAX_LEN=100000 QUORATE_BACKUP_INTERVAL=200ms';
  await cluster.run(`for n in 1 2 3; do printf '%s\\n' ${limits} >> node$n.env; done`);
  await restartInTurn(cluster);
  await cluster.untilWhole();
  await cluster.paste(page.commands('Turn it on', 4));
}

async function replacedDisk(cluster: ExampleCluster, page: Page): Promise<void> {
  await cluster.lose('node1');
  await put(cluster, 'last', 'without the first');
  await cluster.paste(page.commands('Replace a lost disk'));
}

async function fullDisk(cluster: ExampleCluster, page: Page): Promise<void> {
  await cluster.run('cat /dev/zero > disk/other', { mayFail: true });
  await cluster.until('node2 has no space', async () => {
    await cluster.ask(0, 'put', 'last', 'x'.repeat(100_000));
    return /^quorate: .*no space left on device/m.test(cluster.logOf('node2'));
  });
  await put(cluster, 'last', 'without the second');
  assert.match(await cluster.paste(page.commands('A full disk', 1)), /100%/);
  await cluster.run('wait $(cat node2.pid) || true; rm node2; mv disk/data node2; rm node2/last-start');
  await cluster.paste(page.commands('A full disk', 3));
}

async function stagingCopy(cluster: ExampleCluster, page: Page): Promise<void> {
  await cluster.run('quorate certificates staging; export QUORATE_ROOT_CERTIFICATE=true');
  await cluster.paste(page.commands('Make a copy for staging'));
  await cluster.until('the copy serves', async () => (await cluster.ask(3, 'get', 'colour')).out === 'blue\n');
  assert.equal((await cluster.ask(3, 'put', 'colour', 'only in staging')).code, 0);
  await cluster.lose('staging');
}

async function deletedPrefix(cluster: ExampleCluster, page: Page): Promise<void> {
  await put(cluster, 'config/colour', 'blue');
  const revision = await put(cluster, 'config/limit', '100');
  const moment = await quietMoment();
  await cluster.run('quorate del --prefix config/');
  const step = (at: number): string => page.commands('Undo a deleted prefix', at).replace('14:03:07', moment);
  assert.match(await cluster.paste(step(2)), new RegExp(`^${revision + 1} +delete +- +root `, 'm'));
  await cluster.paste(step(3));
  assert.match(await cluster.run('wc -l config.jsonl'), /^ *2 /);
  // The shell has no terminal on which to reply.
  assert.match(await cluster.paste(`${step(4).trim()} --yes`), /^put back 2 keys/m);
  const check = step(5).replace('--revision 4', `--revision ${revision}`);
  assert.match(await cluster.paste(check), /nothing to undo\n$/);
}

async function keysFromBackup(cluster: ExampleCluster, page: Page): Promise<void> {
  await cluster.run('quorate snapshot save backup.db');
  const moment = await quietMoment();
  const restore = page.commands('From the continuous backup').replace('11:19', moment);

  // The shell has no terminal, and `--yes` overwrites no key from the file of another cluster.
  for (const [source, damage, flags] of [
    ['backup.db', 'quorate put config/limit damage', ''],
    ['earlier', 'quorate del config/limit', '--only-missing'],
  ] as const) {
    await cluster.run(`quorate del config/colour; ${damage}`);
    await cluster.untilWhole();
    if (source === 'earlier') assert.match(await cluster.paste(restore), /^restored into earlier/m);
    const undo = page.commands('From a file').replace('backup.db --only-missing', `${source} ${flags}`).trim();
    assert.match(await cluster.paste(`${undo} --yes`), /^put back 2 keys/m);
    assert.match(await cluster.paste(`${undo} --dry-run`), /nothing to undo/);
    await isAsExpected(cluster);
  }

  await cluster.run('quorate del config/limit');
  assert.match(await cluster.paste(`${page.commands('From a file').trim()} --yes`), /^put back 1 key/m);
}

async function fullQuota(cluster: ExampleCluster, page: Page): Promise<void> {
  const fill = async (): Promise<void> => {
    let count = 0;
    await cluster.until('the quota is full', async () => {
      const { err } = await cluster.ask(0, 'put', `cache/${count++}`, 'x'.repeat(100_000));
      return /space exceeded|quota/.test(err);
    });
    await cluster.until('the alarm', async () => (await cluster.ask(0, 'status')).out.includes('alarm NOSPACE'));
  };
  const check = async (): Promise<void> => {
    await cluster.untilWhole();
    assert.doesNotMatch(await cluster.paste(page.commands('Check that it worked')), /alarm/);
  };
  await fill();
  assert.match(
    await cluster.paste(page.commands('Find what fills the store', 2)),
    /^"storeBytes":\d{6,}\n"historyBytes":\d+\n"quotaBytes":2000000\n/,
  );
  assert.match(await cluster.paste(page.commands('Find what fills the store', 3)), /^ *\d\d cache\n/);
  assert.match(await cluster.paste(page.commands('Make room')), /^exported (\d\d) keys\ndeleted \1 keys.*\ncompacted /);
  await check();

  await fill();
  await cluster.run(page.commands('Make room'), { mayFail: true });
  assert.equal((await cluster.ask(0, 'get', 'cache/0')).code, 0, 'a key that the export lacks is deleted');
  await cluster.paste(page.commands('Raise the quota', 1));
  await restartInTurn(cluster);
  assert.equal(await cluster.paste(page.commands('Raise the quota', 3)), '"quotaBytes":4294967296\n'.repeat(3));
  await check();
  await cluster.run(`rm cache.jsonl\n${page.commands('Make room')}`);
}

async function loseMajority(cluster: ExampleCluster, page: Page, value: string): Promise<number> {
  const revision = await put(cluster, 'last', value);
  await isAsExpected(cluster);
  await cluster.lose('node1', 'node2');
  await cluster.until('node3 is named', async () => (await cluster.ask(2, 'status')).out.includes('keep node3'));
  assert.match(await cluster.paste(page.commands('Choose the member', 2)), /keep node3/);
  return revision;
}

async function checkMajority(cluster: ExampleCluster, page: Page): Promise<void> {
  await isAsExpected(cluster);
  assert.match(await cluster.paste(page.commands('Check the result')), /all 3 members are equal/);
}

async function forcedMember(cluster: ExampleCluster, page: Page): Promise<void> {
  const revision = await loseMajority(cluster, page, 'forced');
  const compared = await cluster.paste(page.commands('Choose the method'));
  assert.match(compared, new RegExp(`latest .*\\b${revision}\\b[^]*^"revision":${revision}$`, 'm'));
  assert.deepEqual(compared.match(/^"\w+"/gm), ['"lastIndex"', '"revision"']);
  assert.match(await cluster.paste(page.commands('Force one member', 2)), /read the data directory node3\.saved/);
  assert.match(await cluster.paste(page.commands('Force one member', 3)), /node3 .* leader /);
  await put(cluster, 'alone', 'yes');
  await cluster.paste(page.commands('Force one member', 4));
  await checkMajority(cluster, page);

  const pid = await cluster.run('cat node3.pid');
  assert.equal(await cluster.run(page.commands('Force one member', 2), { mayFail: true }), '');
  assert.equal(await cluster.run('kill -0 $(cat node3.pid) && cat node3.pid'), pid, 'a healthy member is forced');
}

async function stopAndMoveAside(cluster: ExampleCluster): Promise<void> {
  const restoring = pageOf('restoring');
  // This step also names the members that are lost.
  await cluster.paste(restoring.commands('Before any restore', 1), { mayFail: true });
  await cluster.paste(restoring.commands('Before any restore', 2));
}

async function restoredMajority(cluster: ExampleCluster, page: Page): Promise<void> {
  await loseMajority(cluster, page, 'restored');
  assert.match(await cluster.paste(page.commands('Restore the continuous backup')), /verified timeline/);
  await stopAndMoveAside(cluster);
  await cluster.paste(pageOf('restoring').commands('Restore the latest state', 2));
  await checkMajority(cluster, page);
}

async function savedSurvivor(cluster: ExampleCluster, page: Page): Promise<void> {
  await loseMajority(cluster, page, 'saved');
  await cluster.paste(page.commands('Save and restore'));
  await stopAndMoveAside(cluster);
  const restoring = pageOf('restoring');
  await cluster.paste(renamed(restoring.commands('Restore a backup file')).replace('backup.db', 'survivor.db'));
  for (const at of [1, 2]) await cluster.paste(restoring.commands('Start the members', at));
  await checkMajority(cluster, page);
}

async function checkRestore(cluster: ExampleCluster, page: Page): Promise<void> {
  await cluster.untilWhole();
  assert.match(await cluster.paste(page.commands('After a restore', 1)), /all writes are uploaded[^]*^config\/limit$/m);
  await cluster.paste(page.commands('After a restore', 4));
}

async function earlierMoment(cluster: ExampleCluster, page: Page): Promise<void> {
  const revision = await put(cluster, 'last', 'earlier');
  // The deletion takes no revision, and the administrator must not come back.
  await cluster.run('quorate user delete bob');
  expected.users = ['alice', 'root'];
  const moment = await quietMoment();
  await cluster.run('quorate put last damage; quorate user revoke-role alice painter');
  await cluster.untilWhole();
  await cluster.lose(...NAMES);
  const step = (at: number): string => page.commands('Restore an earlier moment', at).replace('11:19', moment);
  assert.match(await cluster.paste(step(1)), new RegExp(`^revision +${revision},`, 'm'));
  await cluster.paste(step(2));
  for (const at of [1, 2]) await cluster.paste(page.commands('Start the members', at));
  await checkRestore(cluster, page);
}

async function everythingLost(cluster: ExampleCluster, page: Page): Promise<void> {
  await cluster.lose(...NAMES);
  assert.match(await cluster.paste(page.commands('Restore the latest state', 1)), /latest/);
  await cluster.paste(page.commands('Restore the latest state', 2));
  await checkRestore(cluster, page);
  assert.match(await cluster.paste(page.commands('Restore the latest state', 3)), /restor/);
}

async function prune(cluster: ExampleCluster, page: Page): Promise<void> {
  const timelines = async (): Promise<number | undefined> =>
    (await cluster.paste(page.commands('See what can be restored'))).match(/^timeline /gm)?.length;
  assert.ok(((await timelines()) ?? 0) > 1);
  // The command goes by its own clock, which is set a month ahead.
  await cluster.run(`echo 'const { now } = Date; Date.now = () => now() + 30 * 86_400_000;' > later.cjs`);
  await cluster.paste(`(export NODE_OPTIONS='--require ./later.cjs'\n${page.commands('Delete old timelines')})`);
  assert.equal(await timelines(), 1);
}

const YEAR = [
  ['an embedded store becomes a server', 'growing', embeddedToServer],
  ['one server becomes three', 'growing', oneToThree],
  ['a fourth member is added and removed', 'membership', fourthMember],
  ['TLS and authentication are enabled', 'security', tlsAndUsers],
  ['a member is forced by mistake, and returns to its cluster', 'emergencies/second-cluster', secondCluster],
  ['continuous backup is enabled', 'backup', backupOn],
  ["the first member's disk is replaced", 'membership', replacedDisk],
  ['the quota is full', 'emergencies/full-quota', fullQuota],
  ['a data disk is full', 'emergencies/full-quota', fullDisk],
  ['a copy is made for staging', 'restoring', stagingCopy],
  ['a deletion is undone', 'history', deletedPrefix],
  ['keys are taken out of a backup', 'history', keysFromBackup],
  ['an earlier point in time is restored', 'restoring', earlierMoment],
  ['the majority is lost, and a member is forced to continue alone', 'emergencies/lost-majority', forcedMember],
  ['the majority is lost, and the backup is restored', 'emergencies/lost-majority', restoredMajority],
  ['the majority is lost, and the survivor is backed up', 'emergencies/lost-majority', savedSurvivor],
  ['old timelines are pruned', 'backup', prune],
  ['all disks are lost', 'restoring', everythingLost],
] as const;

test(
  'a cluster survives a simulated year of the documented maintenance and recovery procedures',
  WITH_SHELL,
  async (t) => {
    const cluster = await ExampleCluster.empty(t);
    // Each step needs the steps before it, so all run, and a share of them pastes its blocks twice.
    const repeating = shareOf(YEAR).map(([title]) => title);
    let isUnfinished = false;
    for (const [title, name, step] of YEAR) {
      const skip = step === fullDisk && !MAY_MOUNT && 'needs a mount namespace';
      await t.test(title, { skip }, async () => {
        isUnfinished = true;
        cluster.pastesTwice = repeating.includes(title);
        await step(cluster, pageOf(name));
        await isAsExpected(cluster);
        await put(cluster, `after ${step.name}`, 'written');
        if (expected.members === 3) await cluster.untilWhole();
        isUnfinished = false;
      });
      if (isUnfinished) return;
    }
    for (const [name, page] of pages) {
      if (!/^(?:emergencies|growing|history|restoring)/.test(name)) continue;
      const untried = page.untried.filter((commands) => !OTHER_SYSTEMS.test(commands));
      // The full disk shares its page with the full quota, and is skipped without a mount namespace.
      assert.deepEqual(MAY_MOUNT ? untried : untried.filter((commands) => !commands.includes('node2')), [], name);
    }
  },
);
