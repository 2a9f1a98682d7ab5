/** Tests `quorate migrate` from a real etcd while clients keep writing to it. */

import assert from 'node:assert/strict';
import { after, describe, test } from 'node:test';
import { Client } from '@quorate/client';
import { SERVICES } from '@quorate/proto';
import { CONDITION_TIMEOUT_MS, EtcdServers, QUORATE_ETCD, skipWithoutEtcd, waitUntil } from '@quorate/testkit';
import { storeOf } from '@quorate/testkit/common/store-of';
import { Migration, type MigrationOptions, type MigrationProgress } from '../../src/migrate/migration.js';
import { PROGRESS_MARKER_KEY } from '../../src/migrate/target.js';

const skip = skipWithoutEtcd();

interface Scene {
  readonly source: Client;
  readonly target: Client;
  readonly endpoints: { readonly from: string; readonly to: string };
  readonly migrate: (options?: Partial<MigrationOptions>) => ReturnType<typeof Migration.run>;
}

let servers: readonly [etcd: EtcdServers, quorate: EtcdServers] | undefined;

/** Empties a cluster that an earlier test has used. */
async function clear(client: Client): Promise<void> {
  const { kv, leases } = storeOf(client);
  await kv.deleteRange({ prefix: '' });
  for (const lease of await leases.list()) await leases.revoke(lease);
}

async function withBoth(use: (scene: Scene) => Promise<void>): Promise<void> {
  servers ??= await Promise.all([
    EtcdServers.start({ command: ['etcd'] }),
    EtcdServers.start({ command: QUORATE_ETCD }),
  ]);
  const [etcd, quorate] = servers;
  const source = new Client({ endpoints: etcd.endpoints });
  const target = new Client({ endpoints: quorate.endpoints });
  const base = {
    source: storeOf(source),
    target: storeOf(target),
    replaceTarget: false,
    untilSynced: true,
    keysPerSecond: 0,
    onProgress: () => undefined,
  };
  const migrate: Scene['migrate'] = (options) =>
    Migration.run({ ...base, cutOver: new AbortController().signal, ...options });
  try {
    await Promise.all([clear(source), clear(target)]);
    const endpoints = { from: etcd.endpoints[0] as string, to: quorate.endpoints[0] as string };
    await use({ source, target, endpoints, migrate });
  } finally {
    await Promise.all([source.close(), target.close()]);
  }
}

async function contents(client: Client): Promise<readonly string[]> {
  const all: string[] = [];
  for await (const { key, value, lease } of storeOf(client).kv.scan()) {
    all.push(`${key.toString()}=${value.toString()}@${lease}`);
  }
  return all;
}

describe('quorate migrate', { skip, timeout: 4 * CONDITION_TIMEOUT_MS }, () => {
  after(() => Promise.all((servers ?? []).map((one) => one.stop())));

  test('migrate produces an identical copy of keys and leases while the source is being written to', async () => {
    await withBoth(async ({ source, target, migrate }) => {
      for (let index = 0; index < 400; index += 1) await storeOf(source).kv.put(`k${(index * 7) % 300}`, `v${index}`);
      const kept = await storeOf(source).leases.grant(30);
      await storeOf(source).kv.put('kept', 'x', { lease: kept.id });
      const short = await storeOf(source).leases.grant(5, { keepAlive: false });
      await storeOf(source).kv.put('short', 'x', { lease: short.id });
      const cutOver = new AbortController();
      const seen: MigrationProgress[] = [];
      const migrating = migrate({
        untilSynced: false,
        cutOver: cutOver.signal,
        onProgress: (progress) => seen.push(progress),
      });
      for (let index = 0; index < 300; index += 1) {
        await storeOf(source).kv.put(`live${index % 50}`, `v${index}`);
        if (index % 10 === 0) await storeOf(source).kv.deleteRange({ key: `k${index}` });
        if (index === 150) {
          await storeOf(source).kv.compact((await storeOf(source).kv.range({ countOnly: true })).revision);
        }
      }
      await waitUntil(
        async () => (await storeOf(source).kv.get('short')) === undefined,
        'the short lease has ended at the source',
      );
      await waitUntil(
        async () => (await storeOf(target).kv.get('short')) === undefined,
        'and its key is gone in the target',
      );
      cutOver.abort();
      const result = await migrating;
      assert.equal(result.writtenSince, false);
      assert.deepEqual(await contents(target), await contents(source));
      assert.equal(result.keys, (await contents(source)).length);
      assert.equal(await storeOf(target).kv.get(PROGRESS_MARKER_KEY), undefined);
      const { remainingSeconds, keys } = await storeOf(target).leases.timeToLive(kept.id, { keys: true });
      assert.ok(remainingSeconds > 10 && remainingSeconds <= 30, `${remainingSeconds} s remain`);
      assert.deepEqual(keys.map(String), ['kept']);
      assert.ok(seen.some(({ phase }) => phase === 'copy') && seen.some(({ phase }) => phase === 'follow'));
    });
  });

  test('migrate preserves the creation order of leased keys and gives each a distinct revision', async () => {
    await withBoth(async ({ source, target, migrate }) => {
      const lease = await storeOf(source).leases.grant(60);
      for (const key of ['q/3', 'q/1', 'q/2', 'q/0', 'q/1']) {
        await storeOf(source).kv.put(key, key, { lease: lease.id });
      }
      for (const key of ['r/3', 'r/1', 'r/2', 'r/1']) await storeOf(source).kv.put(key, key);
      await migrate();
      const queue = await storeOf(target).kv.range({ prefix: 'q/', sort: { by: 'create' } });
      assert.deepEqual(
        queue.keyValues.map(({ key }) => key.toString()),
        ['q/3', 'q/1', 'q/2', 'q/0'],
      );
      assert.equal(new Set(queue.keyValues.map(({ createRevision }) => createRevision)).size, 4);
    });
  });

  test('migrate resumes an interrupted migration even if the source has compacted its history in the meantime', async () => {
    await withBoth(async ({ source, target, migrate }) => {
      for (let index = 0; index < 500; index += 1) await storeOf(source).kv.put(`k${index}`, 'x'.repeat(100));
      const interrupted = migrate({
        onProgress: ({ keysLeft }) => {
          if (keysLeft > 0 && keysLeft < 300) throw new Error('the machine went down');
        },
      });
      await assert.rejects(interrupted, /the machine went down/);
      assert.ok((await storeOf(target).kv.range({ countOnly: true })).count > 100);
      await storeOf(source).kv.deleteRange({ from: 'k0', to: 'k2' });
      await storeOf(source).kv.put('k300', 'changed');
      await storeOf(source).kv.compact((await storeOf(source).kv.put('new', 'y')).revision);
      await migrate();
      assert.deepEqual(await contents(target), await contents(source));
    });
  });

  test('migrate copies maximum-size values and binary keys', async () => {
    await withBoth(async ({ source, target, migrate }) => {
      const { Put } = SERVICES['etcdserverpb.KV'];
      // This is the largest value that etcd accepts. It is a little below etcd's 1.5 MiB limit, which applies to the
      // whole request.
      const largest = { key: Buffer.from('largest'), value: Buffer.alloc(1_572_864 - 40, 7) };
      await source.call(Put, largest);
      const keys = [Buffer.from([0]), Buffer.from([0, 0]), Buffer.from([0x61, 0, 0xff]), Buffer.from([0xff, 0xff])];
      for (const key of keys) await storeOf(source).kv.put(key, Buffer.from([0xff, 0, 0x80]));
      const cutOver = new AbortController();
      const migrating = migrate({ untilSynced: false, cutOver: cutOver.signal });
      await waitUntil(async () => (await storeOf(target).kv.get('largest')) !== undefined, 'the first copy is there');
      await source.call(Put, { ...largest, value: largest.value.fill(8) });
      await waitUntil(async () => (await storeOf(target).kv.get('largest'))?.value[0] === 8, 'the second one is, too');
      cutOver.abort();
      assert.equal((await migrating).keys, 5);
      for (const key of keys) {
        assert.deepEqual((await storeOf(target).kv.get(key))?.value, Buffer.from([0xff, 0, 0x80]));
      }
    });
  });

  test('migrate refuses to migrate into the source cluster, or into a non-empty cluster without --replace-target', async () => {
    await withBoth(async ({ source, target, migrate }) => {
      await storeOf(source).kv.put('a', '1');
      await storeOf(target).kv.put('b', '2');
      await assert.rejects(migrate(), /not empty: it has 1 key; use --replace-target/);
      await assert.rejects(migrate({ target: storeOf(source) }), /the same cluster/);
      await migrate({ replaceTarget: true });
      assert.deepEqual(await contents(target), ['a=1@0']);
    });
  });

  test('migrate copies and verifies the data, then prints a summary', async () => {
    await withBoth(async ({ source, target, endpoints }) => {
      await storeOf(source).kv.put('a', '1');
      const { runCli } = await import('../../src/program.js');
      let out = '';
      let err = '';
      const io = {
        env: {},
        out: (text: string) => {
          out += text;
        },
        err: (text: string) => {
          err += text;
        },
      };
      const words = ['migrate', '--from', endpoints.from, '--to', endpoints.to, '--until-synced'];
      const run = (): Promise<number> => runCli(words, io, () => Promise.reject(new Error('no member is opened here')));
      assert.equal(await run(), 0, err);
      assert.match(out, /^migrated: 1 key, 0 leases, equal on both sides/);
      assert.equal((await storeOf(target).kv.get('a'))?.value.toString(), '1');
      assert.equal(await run(), 1);
      assert.match(err, /quorate: the target is not empty/);
      await storeOf(target).kv.put('b', '2');
      await storeOf(target).kv.put('c', '3');
      words.push('--replace-target');
      assert.equal(await run(), 1);
      assert.match(err, /would delete 2 of the target's 3 keys/);
      words.push('2');
      assert.equal(await run(), 0, err);
      assert.match(err, /deleting 2 of the target's 3 keys and overwriting the rest/);
      assert.deepEqual(await contents(target), ['a=1@0']);
    });
  });
});
