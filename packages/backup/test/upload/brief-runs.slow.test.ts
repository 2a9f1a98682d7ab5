/** Tests the backup of a lone member that stops right after each start. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { BackedUpCluster } from './support.js';

const DAY_MS = 86_400_000;
const SETUP = { remembers: true, limits: { keepMs: 2 * DAY_MS } };

/**
 * Restarts the backup after a pause, writes a key, and stops as close() does. Returns the requests of the overdue work.
 */
async function runBriefly(backed: BackedUpCluster, pauseMs: number, hangsAt?: RegExp): Promise<string[]> {
  const requests: string[] = [];
  backed.bucket.intercept = async (operation, name, perform) => {
    requests.push(`${operation} ${name}`);
    return hangsAt?.test(`${operation} ${name}`) ? new Promise<never>(() => {}) : perform();
  };
  backed.backupOf().stop();
  backed.leader.dateErrorMs += pauseMs;
  await backed.write(1, 50);
  backed.configure(backed.leader, {});

  const backup = backed.backupOf();
  const done = new Set<string>();
  backup.beginStop();
  backup.finish(() => done.add('upload'));
  await backed.until(() => done.has('upload'));

  requests.length = 0;
  backup.catchUp(() => done.add('overdue'));
  await (hangsAt ? backed.run(500) : backed.until(() => done.has('overdue')));
  backup.stop();
  await backed.assertRestores();
  return requests;
}

test('a member that runs only briefly each day still takes full backups and deletes old files', async () => {
  const backed = await BackedUpCluster.started(SETUP);
  for (let day = 0; day < 8; day += 1) await runBriefly(backed, DAY_MS);

  assert.equal(backed.fulls, 3);
  assert.equal(backed.logs.length, 3);
  assert.deepEqual(await runBriefly(backed, 0), []);
  assert.deepEqual(backed.eventsOf('backup-warning'), []);
});

test('full backups that repeatedly time out at shutdown cause a warning and do not accumulate', async () => {
  const backed = await BackedUpCluster.started(SETUP);
  await runBriefly(backed, 0);
  const before = backed.names('/full/').length;
  for (let day = 0; day < 6; day += 1) await runBriefly(backed, DAY_MS, /^put .*\/done/);

  // The last two attempts have a part each.
  assert.equal(backed.names('/full/').length, before + 2);
  assert.match(JSON.stringify(backed.eventsOf('backup-warning')), /longer timeoutMs/);
  assert.deepEqual(backed.eventsOf('backup-incomplete'), []);
});
