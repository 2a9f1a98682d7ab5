/**
 * Tests a rolling upgrade from the previous release and a rollback to it, in one cluster with TLS, users and a backup.
 * The clients of both releases write and work on jobs all the time, and share recipes at the servers of each.
 */
import assert from 'node:assert/strict';
import { appendFileSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { Agent, get } from 'node:https';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { text } from 'node:stream/consumers';
import { after, before, describe, it } from 'node:test';
import { Client, type ClientStore, connect } from '@quorate/client';
import type { MemberStatus } from '@quorate/member';
import { QUORATE_VERSION } from '@quorate/server/common/version';
import { type ProcessCluster, type ProcessMember, STEADY_ENV } from '@quorate/testkit';
import { clusterVersionOf, previousRelease } from '@quorate/testkit/releases/frozen';
import { APP_USER } from '@quorate/testkit/releases/state';
import { quorate } from '@quorate/testkit/servers/command-line';
import { VERSIONS } from '@quorate/transport/wire';
import { BusyQueue, PATIENCE_MS } from '../common/busy-queue.js';
import { Counters } from '../common/counters.js';
import { Programs, type Release } from '../common/programs.js';
import { SteadyWriter } from '../common/steady-writer.js';

const PREVIOUS = previousRelease();
const OLD_VERSION = clusterVersionOf(PREVIOUS);
/** Milliseconds between a client's writes while a member restarts. */
const IDLE_PAUSE_MS = 250;
const COUNTER_PAUSE_MS = 50;

const urlOf = ({ address }: ProcessMember): string => `https://${address}`;

describe(`rolling upgrade from the previous release (${PREVIOUS})`, () => {
  const programs = new Programs();
  const dir = mkdtempSync(path.join(tmpdir(), 'quorate-upgrade-'));
  const file = (name: string): Buffer => readFileSync(path.join(dir, name));
  const tls = (name: string) => ({ ca: file('ca.crt'), cert: file(`${name}.crt`), key: file(`${name}.key`) });
  const stores: ClientStore[] = [];
  const writers: SteadyWriter[] = [];
  /** The previous release's client comes first, then the present one. */
  const counters: Counters[] = [];
  const queues: BusyQueue[] = [];
  /** The present client's messages, and what its one subscription has got through all restarts. */
  const [published, heard]: [string[], unknown[]] = [[], []];
  const news = () => (stores[1] as ClientStore).channel('app/news').text();
  const backup = { QUORATE_BACKUP_URL: `file://${dir}/backup`, QUORATE_BACKUP_KEY_FILE: 'none' };
  let cluster: ProcessCluster;
  let agent: Agent;

  /** Root logs in by certificate, because each check of a password costs a hash. */
  function rootAt(members: readonly ProcessMember[]): Client {
    return new Client({ endpoints: members.map(urlOf), tls: tls('root') });
  }

  /** Returns the body of a successful response, or else undefined. */
  function ask(member: ProcessMember, route: string): Promise<string | undefined> {
    return new Promise((resolve) => {
      get(urlOf(member) + route, { agent }, (response) => {
        text(response).then(
          (body) => resolve(response.statusCode === 200 ? body : undefined),
          () => resolve(undefined),
        );
      }).on('error', () => resolve(undefined));
    });
  }

  function asRoot(...words: string[]) {
    const files = ['--cert', path.join(dir, 'root.crt'), '--key', path.join(dir, 'root.key')];
    const env = { QUORATE_CACERT: path.join(dir, 'ca.crt'), QUORATE_ENDPOINTS: cluster.members.map(urlOf).join() };
    return quorate([...words, ...files], env);
  }

  async function versionAt(member: ProcessMember): Promise<number | undefined> {
    return (JSON.parse((await ask(member, '/cluster/status')) ?? '{}') as Partial<MemberStatus>).clusterVersion;
  }

  async function ready(member: ProcessMember, release: Release): Promise<void> {
    await cluster.waitFor(async () => (await ask(member, '/readyz')) !== undefined, `${member.name} is ready`);
    const running = /^quorate_info\{version="(.*)"\}/m.exec((await ask(member, '/metrics')) ?? '')?.[1];
    assert.equal(running, release === 'present' ? QUORATE_VERSION : release);
  }

  async function restart(member: ProcessMember, release: Release, versionMax: number | ''): Promise<void> {
    await member.kill('SIGTERM');
    programs.use(member, release);
    appendFileSync(path.join(cluster.folder, `${member.name}.env`), `QUORATE_CLUSTER_VERSION_MAX=${versionMax}\n`);
    member.start();
  }

  async function messageArrives(): Promise<void> {
    const message = String(published.length);
    published.push(message);
    await news().publish(message);
    await cluster.waitFor(() => heard.length >= published.length, 'the message arrives');
    assert.deepEqual(heard, published);
  }

  async function roll(release: Release, versionMax: number | '' = ''): Promise<void> {
    for (const member of cluster.members) {
      assert.equal(await versionAt(member), OLD_VERSION);
      await restart(member, release, versionMax);
      await messageArrives();
      await ready(member, release);
      const { out } = await asRoot('status');
      assert.equal(out.match(/ \d+\.\d+\.\d+$/gm)?.length, 3, out);
      assert.match(out, new RegExp(`${member.name} .* ${release === 'present' ? QUORATE_VERSION : release}$`, 'm'));
      await Promise.all([...writers.map((writer) => writer.goesOn()), ...counters.map((one) => one.goOn())]);
    }
  }

  /** Lets each client work with what the other has written, below `app/STEP/`. */
  async function clientsWorkTogether(step: string): Promise<void> {
    for (const [turn, one] of stores.entries()) {
      const other = stores[1 - turn] as ClientStore;
      const at = `app/${step}/${turn}/`;
      const lease = await one.leases.grant({ ttlMs: 600_000, keepAlive: false });
      const { revision } = await one.kv.put(`${at}key`, 'value', { lease: lease.id });
      for await (const event of other.watch({ key: `${at}key`, startRevision: revision })) {
        assert.equal(event.keyValue.value.toString(), 'value');
        break;
      }
      await other.leases.revoke(lease.id);
      assert.equal(await one.kv.get(`${at}key`), undefined);

      const lock = await one.lock(`${at}lock`, { ttlMs: 600_000 });
      await assert.rejects(other.lock(`${at}lock`, { waitMs: 0 }), { kind: 'conflict' });
      await other.kv.put(`${at}fenced`, '', { fence: lock });
      await lock.release();

      const limit = { count: 1, perMs: 600_000 };
      assert.equal((await one.rateLimit(`${at}limit`, limit)).allowed, true);
      assert.equal((await other.rateLimit(`${at}limit`, limit)).allowed, false);

      await one.queue(`${at}jobs`).add(step);
      const done = new AbortController();
      await other.queue(`${at}jobs`).work(({ value }) => done.abort(value), { signal: done.signal });
      assert.equal(done.signal.reason, step);
      await assert.rejects(one.kv.put('other', 'x'), /permission denied/);
    }
  }

  /**
   * Checks that all members have this cluster version and every acknowledged write, and that their states are equal.
   */
  async function isSound(version: number): Promise<void> {
    for (const member of cluster.members) {
      await cluster.waitFor(async () => (await versionAt(member)) === version, `${member.name} has version ${version}`);
      const client = rootAt([member]);
      try {
        for (const writer of writers) assert.deepEqual(await writer.missingAt(client), [], member.name);
      } finally {
        await client.close();
      }
    }
    for (const { errors } of writers) assert.deepEqual(errors, []);
    for (const { wrongSums, rejections } of counters) assert.deepEqual([...wrongSums, ...rejections], []);
    for (const queue of queues) await queue.check();
    await messageArrives();
    const { out, err } = await asRoot('check');
    assert.match(out, /all 3 members are equal/, err);
  }

  before(async () => {
    const words = 'certificates node1 node2 node3 --client app --client root --host 127.0.0.1'.split(' ');
    const made = await quorate([...words, '--dir', dir]);
    assert.equal(made.code, 0, made.err);
    mkdirSync(path.join(dir, 'backup'));
    const env = { ...STEADY_ENV, ...backup, QUORATE_TLS_DIR: dir, QUORATE_ROOT_CERTIFICATE: 'true' };
    agent = new Agent({ ...tls('root'), keepAlive: true });
    cluster = await programs.cluster([PREVIOUS, PREVIOUS, PREVIOUS], env);
    for (const member of cluster.members) member.start();
    for (const member of cluster.members) await ready(member, PREVIOUS);

    const root = rootAt(cluster.members);
    try {
      await root.auth.addRole('app');
      await root.auth.grantPermission('app', 'readwrite', { prefix: 'app/' });
      await root.auth.addUser(APP_USER.user, APP_USER.password);
      await root.auth.grantRole(APP_USER.user, 'app');
    } finally {
      await root.close();
    }
    const handled: string[] = [];
    for (const open of [await programs.connectOf(PREVIOUS), connect]) {
      const store = await open({ endpoints: cluster.members.map(urlOf), tls: tls('app'), auth: APP_USER });
      writers.push(new SteadyWriter(store, `app/written/${stores.push(store)}/`, IDLE_PAUSE_MS, PATIENCE_MS));
      const patient = { increment: (key: string) => store.kv.increment(key, { deadlineMs: PATIENCE_MS }) };
      counters.push(new Counters(patient, `app/counted/${stores.length}/`, 1, COUNTER_PAUSE_MS));
      queues.push(new BusyQueue(store, `app/orders/${stores.length}/`, handled));
    }
    await news().subscribe((message) => heard.push(message), { onGap: () => heard.push('gap') });
  });

  after(async () => {
    await Promise.all([...writers, ...counters, ...queues].map((writer) => writer.stop()));
    await Promise.allSettled(stores.map((store) => store.close()));
    agent?.destroy();
    await cluster?.stop();
    programs.remove();
    rmSync(dir, { recursive: true });
  });

  it('old and new clients both work before the upgrade', async () => {
    await isSound(OLD_VERSION);
    await clientsWorkTogether('before');
  });

  it('members can be upgraded under write load while the cluster version is pinned', async () => {
    await roll('present', OLD_VERSION);
    await clientsWorkTogether('held');
    await isSound(OLD_VERSION);
  });

  it('the upgrade can be rolled back under write load', async () => {
    await roll(PREVIOUS);
    await isSound(OLD_VERSION);
  });

  it('old and new clients both work after the upgrade is finalized', async () => {
    await roll('present');
    await isSound(VERSIONS.highest);
    await clientsWorkTogether('after');
  });

  it('a downgraded member can rejoin only if the cluster version has not increased', async () => {
    const member = cluster.member('node3');
    await restart(member, PREVIOUS, '');
    if (VERSIONS.highest === OLD_VERSION) {
      await ready(member, PREVIOUS);
    } else {
      await member.waitExit();
      // The message depends on what the member meets first in its files: the cluster's version, or a command of that
      // version.
      assert.match(member.logText(10), /(?:start this member with|needs) a newer release/);
      await restart(member, 'present', '');
      await ready(member, 'present');
    }
    await isSound(VERSIONS.highest);
  });

  it('continuous backup keeps running throughout the upgrade and the rollback', async () => {
    await Promise.all([...writers, ...counters, ...queues].map((writer) => writer.stop()));
    const { revision } = await (stores[0] as ClientStore).kv.put('app/last', '');
    const restore = ['backup', 'restore', '--revision', String(revision), '--dry-run'];
    await cluster.waitFor(async () => (await quorate(restore, backup)).code === 0, 'the last write is in the backup');
    await Promise.all(cluster.members.map((member) => member.kill('SIGKILL')));
    const { code, out, err } = await quorate(['backup', 'verify', '--all'], backup);
    assert.equal(code, 0, out + err);
  });
});
