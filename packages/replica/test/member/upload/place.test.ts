/** Tests a member that starts while the disk of its backup is not mounted. */
import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { type TestContext, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { waitUntil } from '@quorate/testkit/common/waiting';
import { type OpenOptions, open } from '../../../src/index.js';

/** `swap()` mounts or unmounts a disk, which is empty at first. */
function machine(t: TestContext) {
  const root = mkdtempSync(path.join(tmpdir(), 'quorate-mount-'));
  const at = (name: string) => path.join(root, name);
  const members: Awaited<ReturnType<typeof open>>[] = [];
  t.after(() => Promise.all(members.map((member) => member.close())).then(() => rmSync(root, { recursive: true })));
  mkdirSync(at('other'));
  return {
    point: at('point'),
    start: async (name: string, place = 'point', more: Partial<OpenOptions> = {}) => {
      const backup = { url: pathToFileURL(at(place)).href };
      const member = await open({ dir: at(name), backup, trace: { event: () => {} }, ...more });
      members.push(member);
      const status = () => member.cluster.status().backup;
      const isOk = async () => {
        await waitUntil(() => status()?.state === 'ok', 'ok');
        await waitUntil(() => readdirSync(at(place)).includes('.generation'));
        await member.kv.put('a', 'b');
        await waitUntil(() => status()?.pendingMs === 0);
      };
      const fails = (problem: RegExp) => waitUntil(() => problem.test(status()?.problem ?? ''), String(problem));
      return { member, isOk, fails };
    },
    swap: () => {
      renameSync(at('point'), at('hidden'));
      renameSync(at('other'), at('point'));
      renameSync(at('hidden'), at('other'));
    },
  };
}

const BARE = /mount its disk, or create the folder \.incoming/;

test('a member writes nothing into a bare mount point, and goes on once the disk is there', async (t) => {
  const { point, start, swap } = machine(t);
  const first = await start('data');
  await first.isOk();
  await first.member.close();
  swap();
  const second = await start('data');
  await second.fails(BARE);
  assert.deepEqual(readdirSync(point), []);
  swap();
  await second.isOk();
});

test('a new member that leads without the mount writes nothing either', async (t) => {
  const { point, start, swap } = machine(t);
  const peer = { listen: '127.0.0.1:0' };
  const first = await start('a', 'point', { name: 'a', peer });
  await first.isOk();
  swap();
  const second = await start('b', 'point', { name: 'b', peer, join: (request) => first.member.cluster.join(request) });
  await waitUntil(() =>
    first.member.cluster.transferLeadership().then(
      () => true,
      () => false,
    ),
  );
  await second.fails(BARE);
  assert.deepEqual(readdirSync(point), []);
  swap();
  await second.isOk();
});

test('the files in a mount point do not pass for the backup once the disk has been accepted', async (t) => {
  const { point, start, swap } = machine(t);
  const unmounted = await start('data');
  await unmounted.isOk();
  await unmounted.member.close();
  swap();
  mkdirSync(path.join(point, '.incoming'));
  const mounted = await start('data');
  await mounted.isOk();
  await mounted.member.close();
  swap();
  const again = await start('data');
  await again.fails(/mount its disk, or delete the file \.generation/);
  rmSync(path.join(point, '.generation'));
  await again.isOk();
});

test('a new URL needs no preparation', async (t) => {
  const { start } = machine(t);
  const first = await start('data');
  await first.isOk();
  await first.member.close();
  await (await start('data', 'elsewhere')).isOk();
});
