/** Runs every command of the emergency pages, one emergency after the other. member-differs.test.ts has the fifth page. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { ExampleCluster, NAMES, Page, WITH_SHELL } from './example-cluster.js';

/** Returns the revision of the write. */
async function put(cluster: ExampleCluster, key: string, value: string): Promise<number> {
  await cluster.until(`${key} is written`, async () => (await cluster.ask(2, 'put', key, value)).code === 0);
  return Number(/^\d+/m.exec((await cluster.ask(2, 'history', key)).out)?.[0]);
}

async function allHave(cluster: ExampleCluster, key: string, value: string): Promise<void> {
  await cluster.untilWhole();
  for (const at of NAMES.keys()) assert.equal((await cluster.ask(at, 'get', key)).out.trim(), value, NAMES[at]);
}

/** Returns a time that lies after every write so far and before the next. The dates of revisions have a resolution of one second. */
async function quietMoment(): Promise<string> {
  await delay(2_100 - (Date.now() % 1_000));
  const moment = new Date().toISOString().replace(/\.\d+/, '');
  await delay(1_000);
  return moment;
}

async function deletedPrefix(cluster: ExampleCluster, page: Page): Promise<void> {
  await put(cluster, 'config/colour', 'blue');
  const revision = await put(cluster, 'config/limit', '100');
  const moment = await quietMoment();
  await cluster.run('quorate del --prefix config/');
  const step = (at: number): string => page.commands('Get the keys back', at).replace('14:03:07', moment);
  assert.match(await cluster.run(step(2)), new RegExp(`^${revision + 1} +delete +- +root `, 'm'));
  await cluster.run(step(3));
  assert.match(await cluster.run('wc -l config.jsonl'), /^ *2 /);
  // The shell has no terminal on which to reply.
  assert.match(await cluster.run(`${step(4).trim()} --yes`), /^put back 2 keys/m);
  const check = page.commands('Check that it worked').replace('--revision 4', `--revision ${revision}`);
  assert.match(await cluster.run(check), /nothing to undo\n$/);
  await allHave(cluster, 'config/limit', '100');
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
    assert.doesNotMatch(await cluster.run(page.commands('Check that it worked')), /alarm/);
  };
  await fill();
  assert.match(
    await cluster.run(page.commands('Find what fills the store', 2)),
    /^"storeBytes":\d{6,}\n"historyBytes":\d+\n"quotaBytes":2000000\n/,
  );
  assert.match(await cluster.run(page.commands('Find what fills the store', 3)), /^ *\d\d cache\n *2 config\n/);
  await cluster.run(page.commands('Make room', 1));
  await cluster.run(page.commands('Make room', 2));
  await check();
  await fill();
  for (const step of [1, 2]) await cluster.run(page.commands('Raise the quota', step));
  await check();
}

async function loseMajority(cluster: ExampleCluster, page: Page, value: string): Promise<number> {
  const revision = await put(cluster, 'last', value);
  await allHave(cluster, 'last', value);
  await cluster.lose('node1', 'node2');
  await cluster.until('node3 is named', async () => (await cluster.ask(2, 'status')).out.includes('keep node3'));
  assert.match(await cluster.run(page.commands('Choose the member', 2)), /keep node3/);
  return revision;
}

async function checkMajority(cluster: ExampleCluster, page: Page, value: string): Promise<void> {
  await allHave(cluster, 'last', value);
  assert.match(await cluster.run(page.commands('Check the result')), /all 3 members are equal/);
}

async function forcedMember(cluster: ExampleCluster, page: Page): Promise<void> {
  const revision = await loseMajority(cluster, page, 'forced');
  await cluster.run(page.commands('Choose the member', 3));
  const compared = await cluster.run(page.commands('Choose the method'));
  assert.match(compared, new RegExp(`latest .*\\b${revision}\\b[^]*^"revision":${revision}$`, 'm'));
  await cluster.run(page.commands('Force one member', 2));
  await put(cluster, 'alone', 'yes');
  assert.match(await cluster.run(page.commands('Force one member', 3)), /node3 .* leader /);
  await cluster.run(page.commands('Force one member', 4));
  await checkMajority(cluster, page, 'forced');
}

async function restoredMajority(cluster: ExampleCluster, page: Page): Promise<void> {
  await loseMajority(cluster, page, 'restored');
  for (const step of [1, 2, 3]) await cluster.run(page.commands('Restore the continuous backup', step));
  await checkMajority(cluster, page, 'restored');
}

async function savedSurvivor(cluster: ExampleCluster, page: Page): Promise<void> {
  await loseMajority(cluster, page, 'saved');
  await cluster.run(page.commands('Save and restore', 1));
  const backup = new Page('backup');
  // These two steps also name the members that are lost.
  for (const step of [1, 2]) await cluster.run(backup.commands('Restore a backup', step), { mayFail: true });
  await cluster.run(backup.commands('Restore a backup', 3).replace('backup.db', 'survivor.db'));
  await cluster.run(backup.commands('Restore a backup', 4));
  await checkMajority(cluster, page, 'saved');
}

async function everythingLost(cluster: ExampleCluster, page: Page): Promise<void> {
  const check = async (value: string): Promise<void> => {
    await allHave(cluster, 'last', value);
    assert.match(
      await cluster.run(page.commands('Check the result', 1)),
      /all writes are uploaded[^]*^config\/limit$/m,
    );
    await cluster.run(page.commands('Check the result', 4));
  };
  await put(cluster, 'last', 'latest');
  await cluster.untilWhole();
  await cluster.lose(...NAMES);
  assert.match(await cluster.run(page.commands('Restore the latest state', 2)), /latest/);
  await cluster.run(page.commands('Restore the latest state', 3));
  await check('latest');
  assert.match(await cluster.run(page.commands('Restore the latest state', 4)), /restor/);

  const revision = await put(cluster, 'last', 'earlier');
  const moment = await quietMoment();
  await put(cluster, 'last', 'the damage');
  await cluster.untilWhole();
  await cluster.lose(...NAMES);
  const step = (at: number): string => page.commands('Restore an earlier moment', at);
  assert.match(await cluster.run(step(2).replace('11:19', moment)), new RegExp(`^revision +${revision},`, 'm'));
  await cluster.run(step(3).replace('11:19', moment));
  await cluster.run(step(4));
  await check('earlier');
}

const EMERGENCIES = {
  'deleted-prefix': [deletedPrefix],
  'full-quota': [fullQuota],
  'everything-lost': [everythingLost],
  'lost-majority': [forcedMember, restoredMajority, savedSurvivor],
};

test('the emergency pages work as written, with TLS, users and a continuous backup', WITH_SHELL, async (t) => {
  const cluster = await ExampleCluster.create(t);
  const backup = new Page('continuous-backup');
  for (const step of [1, 2]) await cluster.run(backup.commands('Turn it on', step));
  const limits = 'QUORATE_QUOTA_BYTES=2000000 SERVICE_VAL_MAX_LEN=100000 QUORATE_BACKUP_INTERVAL=200ms';
  await cluster.run(`for n in 1 2 3; do printf '%s\\n' ${limits} >> node$n.env; done`);
  await cluster.start();
  for (const [name, scenarios] of Object.entries(EMERGENCIES)) {
    const page = new Page(`emergencies/${name}`);
    for (const scenario of scenarios) {
      await scenario(cluster, page);
    }
    assert.deepEqual(page.untried, []);
  }
});
