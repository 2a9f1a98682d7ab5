/** Tests the objects that a program's tests put in place of the real ones. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, test } from 'node:test';
import { freePorts } from '@quorate/testkit';
import { WITHOUT_SOCKET_FILES } from '@quorate/testkit/common/capabilities';
import { open, parseConfig, startServer } from '../src/index.js';

const root = mkdtempSync(path.join(tmpdir(), 'quorate-stand-ins-'));
after(() => rmSync(root, { recursive: true }));

/** A signal as a polyfill or a DOM library makes it, which is no EventTarget of Node.js. */
function foreignSignal(): AbortSignal {
  return { aborted: false, addEventListener() {}, removeEventListener() {} } as unknown as AbortSignal;
}

for (const shared of [false, true]) {
  test(`a signal of a polyfill works with shared: ${shared}`, { skip: shared && WITHOUT_SOCKET_FILES }, async () => {
    const dir = path.join(root, String(shared));
    const store = await (shared ? open({ dir, shared }) : open({ dir }));
    const signal = foreignSignal();
    try {
      const { revision } = await store.kv.put('a', '1', { signal });
      assert.equal(String((await store.kv.get('a', { signal }))?.value), '1');
      await (await store.lock('held', { signal })).release();
      for await (const { keyValue } of store.watch({ key: 'a', startRevision: revision, signal })) {
        assert.equal(String(keyValue.value), '1');
        break;
      }
    } finally {
      await store.close({ timeoutMs: 1_000 });
    }
  });
}

test("a server's `stopped` is settled after close(), and can be replaced", async () => {
  const serverAddress = `127.0.0.1:${(await freePorts(1))[0]}`;
  const flags = { raftNodeId: 'a', raftStoreDir: path.join(root, 'server'), serverAddress, logLevel: 'silent' };
  const parsed = parseConfig({ flags, env: {}, readFile: () => undefined });
  assert.ok(parsed.ok);
  const server = await startServer(parsed.config);
  await server.close();
  await new Promise(setImmediate);
  assert.equal(await Promise.race([server.stopped, Promise.resolve('running')]), undefined);

  const [assigned, stubbed] = [Promise.resolve(new Error('the disk is full')), Promise.resolve(undefined)];
  Object.assign(server, { stopped: assigned });
  assert.equal(server.stopped, assigned);
  Object.defineProperty(server, 'stopped', { get: () => stubbed });
  assert.equal(server.stopped, stubbed);
});
