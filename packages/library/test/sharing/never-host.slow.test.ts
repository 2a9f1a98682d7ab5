/** Tests stores with `host: false`. */
import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import { test } from 'node:test';
import { waitUntil } from '@quorate/testkit';
import { open } from '../../src/sharing/open.js';
import { Scene, textAt } from './support.js';

const NO_HOST = /has no host.*`host: false`, so another process must open the directory/;

test('a store with `host: false` warns while it has no host, and goes on with each new host', async (t) => {
  const scene = new Scene(t);
  const opening = scene.open({ host: false, quotaBytes: 2 ** 30 });
  await waitUntil(() => scene.warnings.length === 1, 'open() warns');
  assert.deepEqual(readdirSync(scene.dir), []);

  const { child, exited } = await scene.run("console.log('open');");
  const worker = await opening;
  const lock = await worker.lock('report', { ttlMs: 120_000 });
  child.kill('SIGKILL');
  await exited;
  await waitUntil(() => scene.warnings.length === 2, 'the open store warns');
  await assert.rejects(worker.kv.put('a', 'early', { deadlineMs: 300 }), { kind: 'unavailable', message: NO_HOST });

  const writing = worker.kv.put('a', 'late', { fence: lock });
  const web = await scene.open();
  await writing;
  assert.deepEqual([web.isHost, worker.isHost, await textAt(web, 'a')], [true, false, 'late']);
  assert.deepEqual(
    scene.warnings.map((warning) => NO_HOST.test(warning)),
    [true, true],
  );

  await web.close();
  await worker.close();
});

test('open() with `host: false` ends at its timeout or its signal if no host comes', async (t) => {
  const scene = new Scene(t);
  const timeout = { code: 'timeout', message: /no host of .* responded within 100 ms.*`host: false`/ };
  await assert.rejects(scene.open({ host: false, requestTimeoutMs: 100 }), timeout);
  await assert.rejects(scene.open({ host: false, signal: AbortSignal.timeout(50) }), { code: 'stopped' });
});

test('`host` must be a boolean, and false needs `shared`', async (t) => {
  const scene = new Scene(t);
  await assert.rejects(scene.open({ host: 'localhost' as never }), /host is 'localhost'; expected true or false/);
  // @ts-expect-error: only a shared store has the option
  await assert.rejects(open({ dir: scene.dir, host: false }), /`host: false` needs `shared: true`/);
  assert.deepEqual(readdirSync(scene.root), []);
});
