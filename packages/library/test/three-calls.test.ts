/** The key API's three calls at three members in this process. system-tests repeats them with real programs. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { test } from 'node:test';
import { freePorts, type HttpCall, httpCall, waitUntil } from '@quorate/testkit';
import { parseConfig, startServer } from '../src/index.js';

async function respond(call: HttpCall): Promise<string> {
  const result = await httpCall({ ...call, timeoutMs: 60_000 });
  return result.kind === 'answer' ? `${result.status} ${result.body.trim()}` : result.kind;
}

const create = (address: string) => respond({ address, method: 'POST', path: '/key', body: { key: 'a', value: 'x' } });
const read = (address: string) => respond({ address, method: 'GET', path: '/key/a' });
const remove = (address: string) => respond({ address, method: 'DELETE', path: '/key/a' });

test('each of three members serves writes, reads and deletes, and the others see them', async (t) => {
  const folder = mkdtempSync(path.join(tmpdir(), 'quorate-three-'));
  const free = (await freePorts(6)).map((port) => `127.0.0.1:${port}`);
  const addresses = free.slice(0, 3);

  // The members bootstrap together, because a lone first member would listen for an existing cluster for a while.
  const shared = { expect: '3', raftJoinAddresses: addresses.join(','), logLevel: 'silent' };
  const starts = addresses.map((serverAddress, at) => {
    const own = { serverAddress, raftAddress: String(free[3 + at]), raftNodeId: `node${at}` };
    const flags = { ...shared, ...own, raftStoreDir: path.join(folder, own.raftNodeId) };
    const parsed = parseConfig({ flags, env: {}, readFile: () => undefined });
    return startServer(parsed.ok ? parsed.config : assert.fail(parsed.errors.join('; ')));
  });
  t.after(async () => {
    await Promise.allSettled(starts.map(async (start) => (await start).close()));
    rmSync(folder, { recursive: true, force: true });
  });
  await Promise.all(starts);
  for (const address of addresses) {
    await waitUntil(async () => (await respond({ address, method: 'GET', path: '/readyz' })).startsWith('200'));
  }

  for (const writer of addresses) {
    assert.equal(await create(writer), '201 key created successfully!');
    for (const address of addresses) assert.equal(await read(address), '200 { "a" : "x" }');
    for (const address of addresses) assert.equal(await create(address), '409 key already exists');

    assert.equal(await remove(writer), '200 key deleted successfully');
    for (const address of addresses) assert.equal(await read(address), '404 key not found');
  }
});
