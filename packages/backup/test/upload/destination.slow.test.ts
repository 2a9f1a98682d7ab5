/** Tests a member that starts while the disk of its backup is not mounted. */
import assert from 'node:assert/strict';
import { cpSync, mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { type TestContext, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { type OpenOptions, open, restore } from '@quorate/member';
import { freePorts } from '@quorate/testkit';
import { waitUntil } from '@quorate/testkit/common/waiting';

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
      const backup = { url: pathToFileURL(at(place)).href, keyFile: 'none', intervalMs: 100 };
      const member = await open({ dir: at(name), backup, restore: 'never', trace: { event: () => {} }, ...more });
      members.push(member);
      const status = () => member.cluster.status().backup;
      const isOk = async () => {
        await waitUntil(() => status()?.state === 'ok', 'ok');
        await waitUntil(() => readdirSync(at(place)).some((file) => file.startsWith('.generation-')));
        await member.kv.put('a', 'b');
        await waitUntil(() => status()?.pendingMs === 0);
      };
      const fails = (problem: RegExp) => waitUntil(() => problem.test(status()?.problem ?? ''), String(problem));
      return { member, isOk, fails, status };
    },
    swap: () => {
      renameSync(at('point'), at('hidden'));
      renameSync(at('other'), at('point'));
      renameSync(at('hidden'), at('other'));
    },
  };
}

const succeeds = (call: Promise<unknown>) =>
  call.then(
    () => true,
    () => false,
  );

const BARE = /mount its disk, or create the empty file \.generation-1 in it/;

test('a member writes nothing to an unmounted directory, and resumes once it is mounted', async (t) => {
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

test('a new member that becomes leader writes nothing to an unmounted directory', async (t) => {
  const { point, start, swap } = machine(t);
  const peer = { listen: '127.0.0.1:0' };
  const first = await start('a', 'point', { name: 'a', peer });
  await first.isOk();
  swap();
  const second = await start('b', 'point', { name: 'b', peer, join: (request) => first.member.cluster.join(request) });
  await waitUntil(() => succeeds(first.member.cluster.transferLeadership()));
  await second.fails(BARE);
  assert.deepEqual(readdirSync(point), []);
  swap();
  await second.isOk();
});

test('stale files in an unmounted mount point are not mistaken for the current backup', async (t) => {
  const { point, start, swap } = machine(t);
  const unmounted = await start('data');
  await unmounted.isOk();
  await unmounted.member.close();
  swap();
  writeFileSync(path.join(point, '.generation-1'), '');
  const mounted = await start('data');
  await mounted.isOk();
  await mounted.member.close();
  swap();
  const again = await start('data');
  await again.fails(/create the empty file \.generation-2 in it/);
  writeFileSync(path.join(point, '.generation-2'), '');
  await again.isOk();
});

test('a leader refuses to upload to an outdated copy of the backup directory', async (t) => {
  const { point, start, swap } = machine(t);
  const first = await start('data', 'point');
  await first.isOk();
  await first.member.close();
  cpSync(point, path.join(point, '../other'), { recursive: true });
  swap();
  const second = await start('data', 'point');
  await second.isOk();
  await second.member.close();
  swap();
  await (await start('data', 'point')).fails(/\.generation-2/);
});

test('a cluster restored from a snapshot also detects an unmounted backup directory', async (t) => {
  const { point, start, swap } = machine(t);
  const first = await start('data');
  await first.isOk();
  const [snapshot, source] = [first.member.executor.snapshot(), [] as Buffer[]];
  for (let piece = snapshot.next(); piece !== undefined; piece = snapshot.next()) source.push(Buffer.from(piece));
  snapshot.release();
  await restore({ dir: path.join(point, '../restored'), name: 'a', source });
  await first.member.close();
  swap();
  await (await start('restored', 'point', { name: 'a' })).fails(BARE);
});

test('uploads continue when a member restarts with a new backup URL', async (t) => {
  const { start } = machine(t);
  const first = await start('data');
  await first.isOk();
  await first.member.close();
  await (await start('data', 'elsewhere')).isOk();
});

for (const [when, more, isEmptied] of [
  ['a restart', {}, false],
  ['forceNewCluster', { forceNewCluster: true }, false],
  ['a restart, even if the copy contains only metadata', {}, true],
] as const) {
  test(`a stale copy of the backup directory causes a warning after ${when}`, async (t) => {
    const { point, start, swap } = machine(t);
    const first = await start('data');
    await first.isOk();
    const filter = (file: string) => !isEmptied || !/[\\/](?:log|full)/.test(path.relative(point, file));
    cpSync(point, path.join(point, '../other'), { recursive: true, filter });
    await first.isOk();
    await first.member.close();
    swap();
    const second = await start('data', 'point', more);
    await second.isOk();
    assert.match(second.status()?.warning ?? '', /may be using an outdated copy/);
  });
}

for (const found of ['an older copy', 'only metadata', 'everything'] as const) {
  test(`a leader that lost its progress file checks the bucket against a follower's progress (bucket has ${found})`, async (t) => {
    const { point, start, swap } = machine(t);
    const [a, b] = (await freePorts(2)).map((port, at) => ({
      name: 'ab'.charAt(at),
      peer: { listen: `127.0.0.1:${port}` },
    }));
    const first = await start('a', 'point', a);
    await first.isOk();
    const join: OpenOptions['join'] = (request) => first.member.cluster.add({ ...request, promoteWhenCaughtUp: false });
    const learner = await start('b', 'point', { ...b, join });
    // An upload of the join would rename its file while the directory is copied.
    await first.isOk();
    const filter = (file: string) => found !== 'only metadata' || !/[\\/](?:log|full)/.test(path.relative(point, file));
    cpSync(point, path.join(point, '../other'), { recursive: true, filter });
    await first.isOk();
    await waitUntil(() => learner.status()?.uploadedIndex === first.status()?.uploadedIndex);
    await learner.member.close();
    await first.member.close();
    rmSync(path.join(point, '../a/backup-place'));
    if (found !== 'everything') swap();
    const second = await start('a', 'point', a);
    // The leader's own uploads pass the noted index before the follower is back.
    await second.isOk();
    await second.isOk();
    const isWarned = () => /may be using an outdated copy/.test(second.status()?.warning ?? '');
    assert.equal(isWarned(), false);
    const follower = await start('b', 'point', b);
    await waitUntil(() => follower.status()?.state === 'ok');
    await second.isOk();
    if (found === 'everything') return assert.equal(second.status()?.warning, undefined);
    await waitUntil(isWarned, 'the warning');
    // The next leader sees nothing amiss.
    await waitUntil(() => succeeds(second.member.cluster.promote(follower.member.cluster.status().id)));
    await waitUntil(() => succeeds(second.member.cluster.transferLeadership()));
    await follower.isOk();
    assert.equal(isWarned(), true);
  });
}
