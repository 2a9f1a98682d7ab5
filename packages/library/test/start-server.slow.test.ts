/** Tests startServer() as the package exports it. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { test } from 'node:test';
import { connect } from '@quorate/client';
import { freePorts } from '@quorate/testkit';
import { type Config, type ConfigSources, type MemberStore, parseConfig, startServer } from '../src/index.js';

async function configOf(flags: ConfigSources['flags']): Promise<Config> {
  const [serverAddress = '', raftAddress = ''] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`);
  const all = { serverAddress, raftAddress, raftNodeId: 'a', raftLeader: 'true', logLevel: 'silent', ...flags };
  const parsed = parseConfig({ flags: all, env: {}, readFile: () => undefined });
  return parsed.ok ? parsed.config : assert.fail(parsed.errors.join('; '));
}

for (const debug of ['false', 'true']) {
  test(`startServer() works when given only a configuration (SERVICE_DEBUG=${debug})`, async (t) => {
    const raftStoreDir = mkdtempSync(path.join(tmpdir(), 'quorate-start-'));
    const server = await startServer(await configOf({ raftStoreDir, debug }));
    const store = await connect(server.address);
    t.after(async () => {
      await store.close();
      await server.close();
      rmSync(raftStoreDir, { recursive: true, force: true });
    });
    assert.equal(await store.kv.increment('visits'), 1);
  });
}

for (const takesStopped of [false, true]) {
  test(`a worker at a server's member fails at a stop, ${takesStopped ? 'with' : 'without'} a listener for \`stopped\``, async (t) => {
    const raftStoreDir = mkdtempSync(path.join(tmpdir(), 'quorate-start-'));
    const server = await startServer(await configOf({ raftStoreDir }));
    t.after(async () => {
      await server.close();
      rmSync(raftStoreDir, { recursive: true, force: true });
    });
    const store = server.member as MemberStore;
    await store.ready();
    const stopped = takesStopped && server.stopped;

    const working = store.queue('mail').work(() => {});
    Object.assign(store.executor.rights(), { apply: () => assert.fail('the store is broken') });
    store.kv.create('a', 'b').catch(() => {});

    await assert.rejects(working, /the store is broken/);
    if (stopped !== false) assert.match(String(await stopped), /the store is broken/);
  });
}

const openMember = (): Promise<never> => Promise.reject(new Error('my own'));

test('startServer() uses the modules that it is given', async () => {
  await assert.rejects(startServer(await configOf({ raftStoreDir: 'unused' }), { openMember }), /my own/);
});

test('startServer() gives a helpful error if its argument is not a configuration', async () => {
  for (const given of [undefined, { ok: true, config: {} }]) {
    await assert.rejects(startServer(given as never), { kind: 'invalid', message: /`config` property of the result/ });
  }
});
