/** Tests a store that lives in a bucket through the package's entry points, and the last upload of other stores. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { describe, it, type TestContext } from 'node:test';
import { connect } from '@quorate/client';
import { freePorts, waitUntil } from '@quorate/testkit';
import { S3Front } from '@quorate/testkit/servers/s3-front';
import { type ConfigResult, open, parseConfig, startServer } from '../src/index.js';

const URL = 's3://bucket/app';
const KEY = '5a'.repeat(32);
const IMAGE = { QUORATE_PEER_LISTEN: ':2380', QUORATE_DATA_DIR: '/data/member', QUORATE_ENDPOINTS: 'localhost:2379' };

function parse(env: Readonly<Record<string, string>>): ConfigResult {
  const common = { QUORATE_LISTEN: '127.0.0.1:0', QUORATE_BUCKET_KEY: KEY, QUORATE_LOG_LEVEL: 'silent' };
  return parseConfig({ flags: {}, env: { ...common, ...env }, readFile: () => undefined });
}

async function siteOf(t: TestContext) {
  const front = await S3Front.start(new Map());
  const root = mkdtempSync(path.join(tmpdir(), 'quorate-in-bucket-'));
  const opened: { close(): Promise<void> }[] = [];
  t.after(async () => {
    front.rule = () => undefined;
    for (const one of opened.toReversed()) await one.close();
    front.close();
    rmSync(root, { recursive: true });
  });
  const keep = <Closable extends (typeof opened)[number]>(one: Closable): Closable => (opened.push(one), one);

  const s3 = { endpoint: front.endpoint, accessKeyId: 'a', secretAccessKey: 'b' };
  const serve = async (env: Readonly<Record<string, string>>) => {
    const access = { QUORATE_BACKUP_S3_ACCESS_KEY_ID: 'a', QUORATE_BACKUP_S3_SECRET_ACCESS_KEY: 'b' };
    const parsed = parse({ QUORATE_BACKUP_S3_ENDPOINT: front.endpoint, ...access, ...env });
    return keep(await startServer(parsed.ok ? parsed.config : assert.fail(parsed.errors.join('; '))));
  };
  const failFor = (forMs: number): void => {
    const endMs = performance.now() + forMs;
    front.rule = () => (performance.now() < endMs ? 503 : undefined);
  };
  return {
    front,
    keep,
    serve,
    failFor,
    bucket: { url: URL, key: KEY, s3 },
    dir: (name: string) => path.join(root, name),
  };
}

describe('a store in a bucket', { concurrency: true }, () => {
  it('a server refuses the settings that cannot work with it, but not the defaults of the image', () => {
    const inImage = parse({ QUORATE_BUCKET: URL, ...IMAGE });
    assert.equal(inImage.ok && inImage.config.raftNodeId, 'default');
    const cases = {
      QUORATE_DATA_DIR: './data',
      QUORATE_BACKUP_URL: URL,
      QUORATE_BACKUP_INTERVAL: '1s',
      QUORATE_PEER_LISTEN: 'localhost:2380',
      QUORATE_JOIN: 'a:2379',
      QUORATE_BOOTSTRAP: 'true',
      QUORATE_RESTORE: 'never',
      SERVICE_DEBUG: 'true',
    };
    for (const [name, value] of Object.entries(cases)) {
      const parsed = parse({ QUORATE_BUCKET: URL, [name]: value });
      assert.match(
        parsed.ok ? '' : parsed.errors.join('\n'),
        new RegExp(`${name}\\S* cannot be combined with QUORATE_BUCKET: `),
      );
    }
  });

  it('open() refuses to share it', async () => {
    const options = { bucket: { url: URL, key: KEY }, shared: true };
    await assert.rejects(open(options), /"shared" cannot be combined with "bucket"/);
  });

  it("the clients of a server share it, and go on with the server's successor", async (t) => {
    const { serve, keep } = await siteOf(t);
    const env = { QUORATE_BUCKET: URL, QUORATE_LISTEN: `127.0.0.1:${(await freePorts(1))[0]}` };
    const old = await serve(env);
    const [one, other] = [keep(await connect(old.address)), keep(await connect(old.address))];
    const jobs: unknown[] = [];
    const stopping = new AbortController();
    const working = other.queue('mail').work(({ value }) => void jobs.push(value), { signal: stopping.signal });
    assert.deepEqual([await one.kv.increment('invoices'), await other.kv.increment('invoices')], [1, 2]);

    await old.close();
    await serve(env);
    assert.equal(await waitUntil(() => one.kv.increment('invoices')), 3);
    await one.queue('mail').add('hello');
    await waitUntil(() => jobs.length === 1);
    stopping.abort();
    await Promise.all([working, one.close(), other.close()]);
  });

  for (const hasUsers of [false, true]) {
    it(`a server names the bucket while that is down, ${hasUsers ? 'but hides its URL from users' : 'with its URL'}`, async (t) => {
      const { serve, keep, front } = await siteOf(t);
      const password = 'a long password of root';
      const users = hasUsers ? { QUORATE_ROOT_PASSWORD: password } : {};
      const { address } = await serve({ QUORATE_BUCKET: URL, SERVICE_RAFT_TIMEOUT: '5s', ...users });
      const auth = hasUsers ? { user: 'root', password } : undefined;
      const store = keep(await waitUntil(() => connect({ endpoints: [address], auth })));
      await store.kv.put('a', '1');

      front.rule = () => 503;
      const message = hasUsers ? /waiting for its bucket$/ : /waiting for its bucket s3:\/\/bucket\/app/;
      await assert.rejects(store.kv.put('a', '2', { deadlineMs: 2_000 }), { outcome: 'unknown', message });
      await assert.rejects(store.kv.increment('b', { deadlineMs: 8_000 }), { outcome: 'unknown', message });
      if (!hasUsers) {
        const response = await fetch(`http://${address}/key`, { method: 'POST', body: '{"key":"c","value":"d"}' });
        assert.deepEqual([response.status, message.test(await response.text())], [504, true]);
      }

      front.rule = () => undefined;
      await waitUntil(() => store.kv.put('a', '3'));
    });
  }
});

describe('the last upload of a store that began by a restore outlasts 503s', { concurrency: true }, () => {
  const quiet = { restore: 'if-empty', trace: { event: () => {} } } as const;

  it('in a shared store', async (t) => {
    const { bucket: backup, dir, failFor, keep } = await siteOf(t);
    const old = await open({ dir: dir('old'), shared: true, backup, ...quiet });
    await waitUntil(() => old.backupStatus()?.state === 'ok');
    failFor(8_000);
    await old.kv.increment('invoices');
    await old.close();
    assert.equal(await keep(await open({ dir: dir('new'), backup, ...quiet })).kv.increment('invoices'), 2);
  });

  it('in a server', async (t) => {
    const { bucket: backup, dir, failFor, keep, serve } = await siteOf(t);
    const env = {
      QUORATE_BACKUP_URL: URL,
      QUORATE_RESTORE: 'if-empty',
      QUORATE_NAME: 'a',
      QUORATE_DATA_DIR: dir('old'),
    };
    const old = await serve(env);
    await waitUntil(() => old.member.cluster.status().backup?.state === 'ok');
    failFor(8_000);
    await old.member.kv.put('invoices', '1');
    await old.close();
    assert.equal(await keep(await open({ dir: dir('new'), backup, ...quiet })).kv.increment('invoices'), 2);
  });
});
