/** Tests a memo at three member processes, with a killed client, a killed leader and a frozen cluster. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { test } from 'node:test';
import { type ClientStore, connect } from '@quorate/client';
import { SERVICES } from '@quorate/proto';
import { EtcdServers, QUORATE_ETCD, waitUntil } from '@quorate/testkit';
import { bytesOfMemo } from '../memo-contract.js';

const OPTIONS = { bytesMax: 131_072, ttlMs: 600_000 };
const FILLER = `
  const { connect } = await import(process.argv[1]);
  const memo = (await connect(process.argv[2])).memo('m/', ${JSON.stringify(OPTIONS)});
  for (;;) await Promise.all([1, 2, 3].map(() => memo.get('child-' + Math.random(), () => 'x'.repeat(9_000))));
`;

const statusAt = ({ client }: ClientStore) => client.call(SERVICES['etcdserverpb.Maintenance'].Status, {});

test('a memo keeps its limit and its deletions through kills, and loads while the cluster is frozen', async (t) => {
  const servers = await EtcdServers.start({ command: QUORATE_ETCD, members: 3 });
  const { endpoints, members } = servers;
  const pinned = await Promise.all(endpoints.map((only) => connect(only)));
  const [reader, deleter] = await Promise.all([connect(endpoints), connect(endpoints.toReversed())]);
  const program = ['--input-type=module', '-e', FILLER, import.meta.resolve('@quorate/client'), endpoints.join()];
  const child = spawn(process.execPath, program, { stdio: 'inherit' });
  t.after(async () => {
    child.kill('SIGKILL');
    await Promise.allSettled([...pinned, reader, deleter].map((store) => store.close()));
    await servers.stop();
  });

  let version = 0;
  async function changeAndRead(): Promise<void> {
    for (let round = 0; round < 15; round += 1) {
      const load = () => ({ version, padding: 'x'.repeat(9_000) });
      const earlier = reader.memo('m/', OPTIONS).get('price', load);
      version += 1;
      await deleter.memo('m/', OPTIONS).delete('price', { deadlineMs: 60_000 });
      assert.equal((await reader.memo('m/', OPTIONS).get('price', load)).version, version);
      assert.ok((await bytesOfMemo(deleter, 'm/')) <= OPTIONS.bytesMax);
      await earlier;
    }
  }

  await waitUntil(async () => (await bytesOfMemo(reader, 'm/')) > 0);
  const statuses = await Promise.all(pinned.map(statusAt));
  const leader = members[statuses.findIndex(({ header, leader: id }) => id === header?.memberId)] ?? assert.fail();
  await changeAndRead();
  await Promise.all([changeAndRead(), leader.kill('SIGKILL')]);
  assert.equal(child.exitCode, null);
  child.kill('SIGKILL');
  await changeAndRead();

  const others = members.filter((member) => member !== leader);
  for (const member of others) member.pause();
  try {
    assert.equal(await reader.memo('m/', OPTIONS).get('price', () => 'loaded'), 'loaded');
  } finally {
    for (const member of others) member.resume();
  }
});
