/** The key API's three calls at three real members, before and after their leader is killed. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type HttpCall, type ProcessMember, STEADY_ENV } from '@quorate/testkit';
import { startCluster } from '../common/support.js';

async function respond(member: ProcessMember, call: Omit<HttpCall, 'address'>): Promise<string> {
  const result = await member.call({ ...call, timeoutMs: 60_000 });
  return result.kind === 'answer' ? `${result.status} ${result.body.trim()}` : result.kind;
}

const create = (at: ProcessMember, key: string) =>
  respond(at, { method: 'POST', path: '/key', body: { key, value: 'x' } });
const read = (at: ProcessMember, key: string) => respond(at, { method: 'GET', path: `/key/${key}` });
const remove = (at: ProcessMember, key: string) => respond(at, { method: 'DELETE', path: `/key/${key}` });

test('a three-member cluster serves writes, reads and deletes, and survives the loss of its leader', async (t) => {
  const cluster = await startCluster({ size: 3, env: STEADY_ENV });
  t.after(() => cluster.stop());
  const leader = await cluster.leader();
  assert.equal(await create(await cluster.follower(), 'a'), '201 key created successfully!');
  for (const member of cluster.members) assert.equal(await read(member, 'a'), '200 { "a" : "x" }');

  await leader.kill('SIGKILL');
  const next = await cluster.leader();
  assert.equal(await create(next, 'a'), '409 key already exists');
  assert.equal(await create(next, 'b'), '201 key created successfully!');
  assert.equal(await remove(await cluster.follower(), 'a'), '200 key deleted successfully');

  leader.start();
  await cluster.waitReady();
  assert.equal(await read(leader, 'a'), '404 key not found');
  assert.equal(await read(leader, 'b'), '200 { "b" : "x" }');
});
