/**
 * Has a release's server and client write a data directory and a continuous backup, once plain and once encrypted:
 *
 *     plain/data, plain/backup, plain/expected.json
 *     encrypted/data, encrypted/backup, encrypted/expected.json, encrypted/key
 *
 * The keys below `app/snapshot/` are in the member's snapshot and in the backup's full. Those below `app/log/` are only
 * in the logs.
 */
import { randomBytes } from 'node:crypto';
import { appendFileSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { hostname } from 'node:os';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import type { ClientStore, connect } from '@quorate/client';
import type { MemberStatus } from '@quorate/member';
import { ProcessCluster, type ProcessMember, waitUntil } from '@quorate/testkit';
import { APP_USER, CENTURY_MS, type Expected, momentOf, ROOT_USER } from '@quorate/testkit/releases/state';

const HOUR_MS = 3_600_000;
/**
 * A member stores its backup's URL, so the URL names the cluster's folder without a path of this machine. It works on
 * Linux only.
 */
const BACKUP_URL = 'file:///proc/self/cwd/backup';

/** Leaves a kept result, and two groups whose jobs were added in another order than that of their ids. */
async function fillGroups(app: ClientStore, name: string): Promise<void> {
  const queue = app.queue(name, { keepDoneMs: CENTURY_MS, rememberMs: CENTURY_MS / 2 });
  const stop = new AbortController();
  const working = queue.work(() => 'the result', { signal: stop.signal });
  await queue.add('kept', { id: 'kept', group: 'a' });
  await queue.finished('kept');
  stop.abort();
  await working;
  for (const id of ['a3', 'b2', 'a1', 'b1', 'a2']) await queue.add(id, { id, group: id.charAt(0) });
}

/** Writes each kind of data below `app/NAME/`, and adds a role and a user of that name. */
async function fill(root: ClientStore, app: ClientStore, name: string): Promise<void> {
  const at = `app/${name}/`;
  const { auth } = root.client;
  await auth.addRole(name);
  await auth.grantPermission(name, 'read', { prefix: at });
  await auth.addUser(name, `the password of ${name}`);
  await auth.grantRole(name, name);

  for (const value of ['first', 'second']) await app.kv.put(`${at}key`, value);
  await app.kv.put(`${at}bytes`, Buffer.from([0, 255, 10, 128]));
  await app.kv.put(`${at}deleted`, 'x');
  await app.kv.delete(`${at}deleted`);
  await app.kv.increment(`${at}counter`);
  await app.kv.merge(`${at}json`, { merged: true });
  await app.kv.put(`${at}expiring`, 'x', { ttlMs: CENTURY_MS });
  const lease = await app.leases.grant({ ttlMs: HOUR_MS, keepAlive: false });
  await app.kv.put(`${at}leased`, 'x', { lease: lease.id });

  await app.lock(`${at}lock`, { ttlMs: HOUR_MS });
  await app.semaphore(`${at}semaphore`, { count: 2, ttlMs: HOUR_MS });
  await app.rateLimit(`${at}limit`, { count: 3, perMs: CENTURY_MS });
  await app.rateLimit(`${at}two-limits`, { count: 5, perMs: CENTURY_MS });
  for (let call = 0; call < 2; call++) await app.rateLimit(`${at}two-limits`, { count: 4, perMs: CENTURY_MS / 2 });

  await fillGroups(app, `${at}groups`);
  await app.queue(`${at}jobs`).add('waiting', { id: 'waiting' });
  await app.queue(`${at}jobs`).add('delayed', { id: 'delayed', delayMs: CENTURY_MS });

  // The schedule ends when its store closes, after the member's end.
  app.schedule(`${at}schedule`, '0 0 29 2 *', () => {}, { ttlMs: HOUR_MS, timeZone: 'UTC' }).catch(() => {});
  const schedule = app.scheduled(`${at}schedule`);
  await waitUntil(async () => (await schedule.status())?.nextAt !== undefined, 'the schedule is stored');
  await schedule.pause();
}

async function statusOf(member: ProcessMember): Promise<MemberStatus> {
  const authorization = `Basic ${Buffer.from(`${ROOT_USER.user}:${ROOT_USER.password}`).toString('base64')}`;
  const response = await fetch(`http://${member.address}/cluster/status`, { headers: { authorization } });
  return (await response.json()) as MemberStatus;
}

/** Fills the only member of the cluster and kills it, as a crash would. */
async function write(cluster: ProcessCluster, open: typeof connect, keyFile: string): Promise<Expected> {
  const [member] = cluster.members as [ProcessMember];
  const start = async (...settings: readonly string[]): Promise<void> => {
    appendFileSync(path.join(cluster.folder, `${member.name}.env`), `${settings.join('\n')}\n`);
    member.start();
    await member.waitReady();
  };

  await start('QUORATE_SNAPSHOT_LOG_BYTES=1');
  const root = await open({ endpoints: [member.address], auth: ROOT_USER });
  await root.client.auth.addRole('app');
  await root.client.auth.grantPermission('app', 'readwrite', { prefix: 'app/' });
  await root.client.auth.addUser(APP_USER.user, APP_USER.password);
  await root.client.auth.grantRole(APP_USER.user, 'app');
  // Recipes store the name of their process, which by default names this machine.
  const app = Object.assign(await open({ endpoints: [member.address], auth: APP_USER }), { processName: 'frozen' });
  try {
    await fill(root, app, 'snapshot');
    const { lastIndex } = await statusOf(member);
    await cluster.waitFor(async () => {
      await app.kv.put('app/filler', '.'.repeat(500));
      return (await statusOf(member)).snapshotIndex >= lastIndex;
    }, 'a snapshot has the keys');
    await member.kill('SIGTERM');

    await start(
      'QUORATE_SNAPSHOT_LOG_BYTES=1000000',
      `QUORATE_BACKUP_URL=${BACKUP_URL}`,
      `QUORATE_BACKUP_KEY_FILE=${keyFile}`,
    );
    const uploaded = (): Promise<boolean> =>
      cluster.waitFor(async () => {
        const { backup, lastIndex } = await statusOf(member);
        return backup?.state === 'ok' && backup.uploadedIndex >= lastIndex;
      }, 'the backup has all writes');
    await uploaded();

    await fill(root, app, 'log');
    await app.kv.put('app/moment', 'earlier');
    const earlier = await momentOf(root);
    await uploaded();

    await app.kv.put('app/moment', 'latest');
    await root.client.auth.addRole('latest');
    await app.kv.delete('app/filler');
    const latest = await momentOf(root);
    await uploaded();
    return { earlier, latest };
  } finally {
    // The member ends first, or closing would release the locks.
    await member.kill('SIGKILL');
    await Promise.allSettled([root, app].map((store) => store.close({ timeoutMs: 0 })));
  }
}

/** Reads a directory's files, except for the killed process's claim, which names this machine. */
function* filesIn(folder: string): Generator<readonly [string, Buffer]> {
  for (const name of readdirSync(folder, { recursive: true, encoding: 'utf8' }).toSorted()) {
    const file = path.join(folder, name);
    if (statSync(file).isFile() && !name.startsWith('lock-')) {
      yield [name.replaceAll(path.sep, '/'), readFileSync(file)];
    }
  }
}

export async function dataOf(programs: string): Promise<ReadonlyMap<string, Buffer>> {
  const client = (await import(pathToFileURL(path.join(programs, 'client.js')).href)) as { connect: typeof connect };
  const command = (): readonly string[] => [process.execPath, path.join(programs, 'quorate.js'), 'serve'];
  const env = { QUORATE_ROOT_PASSWORD: ROOT_USER.password, QUORATE_SEGMENT_BYTES: '65536' };

  const key = Buffer.from(`${randomBytes(32).toString('hex')}\n`);
  const files = new Map<string, Buffer>([['encrypted/key', key]]);
  for (const kind of ['plain', 'encrypted']) {
    const cluster = await ProcessCluster.create({ size: 1, command, env });
    const at = (name: string): string => path.join(cluster.folder, name);
    try {
      mkdirSync(at('backup'));
      writeFileSync(at('key'), key);
      const expected = await write(cluster, client.connect, kind === 'plain' ? 'none' : at('key'));

      files.set(`${kind}/expected.json`, Buffer.from(JSON.stringify(expected)));
      for (const [name, bytes] of filesIn(at('node1'))) files.set(`${kind}/data/${name}`, bytes);
      for (const [name, bytes] of filesIn(at('backup'))) files.set(`${kind}/backup/${name}`, bytes);

      for (const [name, bytes] of files) {
        const found = [cluster.folder, programs, `${hostname()}:`].find((own) => bytes.includes(own));
        if (found !== undefined) throw new Error(`${name} holds ${found}, which belongs to this machine`);
      }
    } finally {
      await cluster.stop();
    }
  }
  return files;
}
