/** Tests copies of the data directories of running members, over TCP with and without TLS. */

import assert from 'node:assert/strict';
import { cpSync, mkdtempSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { type TestContext, test } from 'node:test';
import { LockRenewer } from '@quorate/io';
import { nodePlatform } from '@quorate/io/node';
import { decodePeerView } from '@quorate/replica';
import { STEADY_ELECTION_MS, TestCa, waitUntil } from '@quorate/testkit';
import { freePorts } from '@quorate/testkit/processes/free-ports';
import { queryPeer } from '@quorate/transport/tcp';
import { type Member, type OpenOptions, open } from '../../src/index.js';

const isLasting = (file: string) => !/^lock-|\.tmp$/.test(path.basename(file));

/** Makes the record of the last start look like one from a file system without birth times. */
function forgetBirthTimes(dir: string): void {
  const file = path.join(dir, 'last-start');
  const { peerAddress, inode } = JSON.parse(readFileSync(file, 'utf8'));
  writeFileSync(file, JSON.stringify({ peerAddress, inode, birthNs: '0' }));
}

async function clonedCluster(t: TestContext, size: number, isSecure: boolean, kind: 'listed' | 'joined' = 'listed') {
  const root = mkdtempSync(path.join(tmpdir(), 'quorate-copies-'));
  const opened: Member[] = [];
  t.after(async () => {
    await Promise.all(opened.map((member) => member.close({ timeoutMs: 500 })));
    rmSync(root, { recursive: true });
  });
  const addresses = (await freePorts(2 * size)).map((port) => `127.0.0.1:${port}`);
  const members = addresses.slice(0, size).map((address, n) => ({ name: `m${n}`, peerUrls: [`http://${address}`] }));
  const ca = new TestCa(t);
  const { certFile, keyFile } = ca.issue('member', 'server');
  const tls = isSecure && { tls: { certFile, keyFile, caFile: ca.caFile } };

  async function start(place: 'original' | 'copy', n: number, options: Partial<OpenOptions> = {}) {
    const member = await open({
      dir: path.join(root, place, `m${n}`),
      name: `m${n}`,
      peer: { listen: addresses[place === 'copy' ? size + n : n] ?? '' },
      ...(kind === 'listed' && { cluster: { token: 't', members, state: 'new' } }),
      heartbeatMs: 20,
      electionMs: STEADY_ELECTION_MS,
      ...tls,
      ...options,
    });
    opened.push(member);
    return member;
  }

  async function joinOneByOne() {
    const first = await start('original', 0);
    await first.ready();
    const all = [first];
    for (let n = 1; n < size; n += 1) {
      all.push(await start('original', n, { join: (request) => first.cluster.join(request) }));
      await waitUntil(() => all.every((one) => one.cluster.status().members.filter(({ voter }) => voter).length > n));
    }
    return all;
  }

  const originals = await (kind === 'listed'
    ? Promise.all(members.map((_, n) => start('original', n)))
    : joinOneByOne());
  await Promise.all(originals.map((member) => member.ready().then(() => member.kv.put('place', 'original'))));
  cpSync(path.join(root, 'original'), path.join(root, 'copy'), { recursive: true, filter: isLasting });
  return { start, originals, addresses, root };
}

for (const isSecure of [false, true]) {
  test(`a copy of a running member's data directory is rejected at startup (${isSecure ? 'with' : 'without'} TLS)`, async (t) => {
    const { start, originals, addresses } = await clonedCluster(t, 3, isSecure);
    for (const [n, original] of originals.entries()) {
      await assert.rejects(start('copy', n), new RegExp(`is a copy: member m${n} .* at ${addresses[n]}`));
      await original.kv.put('place', 'still the original');
    }

    // A supervisor restarts the copy while its original is down.
    await originals[2]?.close();
    await assert.rejects(start('copy', 2), /copy-of prevents this copy from starting/);
  });
}

test('a copy at a new address starts only once the move is declared, although its original is down', async (t) => {
  const { start, originals, root } = await clonedCluster(t, 3, false, 'joined');
  await originals[2]?.close();
  const refusal = /is a copy of the one with which member m2 last ran.*delete .*last-start/;
  for (let restarts = 0; restarts < 2; restarts += 1) await assert.rejects(start('copy', 2), refusal);

  const dir = path.join(root, 'copy', 'm2');
  rmSync(dir, { recursive: true });
  cpSync(path.join(root, 'original', 'm2'), dir, { recursive: true });
  rmSync(path.join(dir, 'last-start'));
  const moved = await start('copy', 2);
  await moved.ready();
  await moved.kv.put('place', 'moved');
  await moved.close();

  // The declaration does not hold for the next copy.
  cpSync(dir, `${dir}-again`, { recursive: true });
  const [port] = await freePorts(1);
  await assert.rejects(start('copy', 2, { dir: `${dir}-again`, peer: { listen: `127.0.0.1:${port}` } }), /is a copy/);
});

test("a copy whose start has failed at the original's address is still a copy at a new one", async (t) => {
  const { start, originals, addresses, root } = await clonedCluster(t, 3, false, 'joined');
  await originals[2]?.close();
  forgetBirthTimes(path.join(root, 'copy', 'm2'));
  const peer = { listen: '192.0.2.1:21001', advertise: addresses[2], trustedNetwork: true };
  await assert.rejects(start('copy', 2, { peer }), /cannot listen/);
  await assert.rejects(start('copy', 2), /is a copy/);
});

for (const [name, recorded] of Object.entries({
  'after it was renamed': {},
  'if its birth time was unknown at the last start': { birthNs: '0', fileBirthNs: undefined },
})) {
  test(`a member's own directory starts at a new address ${name}`, async (t) => {
    const { start, originals, root } = await clonedCluster(t, 3, false, 'joined');
    await originals[2]?.close();
    const dir = path.join(root, 'renamed');
    renameSync(path.join(root, 'original', 'm2'), dir);
    const file = path.join(dir, 'last-start');
    writeFileSync(file, JSON.stringify({ ...JSON.parse(readFileSync(file, 'utf8')), ...recorded }));

    const moved = await start('copy', 2, { dir });
    await moved.ready();
    assert.equal(String((await moved.kv.get('place'))?.value), 'original');
  });
}

for (const kind of ['joined', 'listed'] as const) {
  test(`files that are unpacked into a ${kind} member's own directory start only once that is declared`, async (t) => {
    const { start, originals, root } = await clonedCluster(t, 3, false, kind);
    await originals[2]?.close();
    const dir = path.join(root, 'original', 'm2');
    const archive = path.join(root, 'archive');
    cpSync(dir, archive, { recursive: true });
    for (const name of readdirSync(dir)) rmSync(path.join(dir, name), { recursive: true });
    cpSync(archive, dir, { recursive: true });
    await assert.rejects(start('original', 2), /is a copy of the one with which member m2 last ran/);

    rmSync(path.join(dir, 'last-start'));
    const member = await start('original', 2);
    await member.ready();
    assert.equal(String((await member.kv.get('place'))?.value), 'original');
  });
}

test("a copy starts at its old address under etcd's rules, and where the file system has no birth times", async (t) => {
  const { start, originals, addresses, root } = await clonedCluster(t, 3, false);
  for (const n of [1, 2]) {
    await originals[n]?.close();
    const dir = path.join(root, `larger-disk-${n}`);
    cpSync(path.join(root, 'original', `m${n}`), dir, { recursive: true });
    if (n === 1) forgetBirthTimes(dir);
    const member = await start('original', n, { dir, peer: { listen: addresses[n] ?? '', isLikeEtcd: n === 2 } });
    await member.ready();
    assert.equal(String((await member.kv.get('place'))?.value), 'original');
  }
});

test('a copied data directory can start as a separate cluster with forceNewCluster', async (t) => {
  const { start, originals } = await clonedCluster(t, 2, false);
  await assert.rejects(start('copy', 0), /is a copy/);
  await (await start('copy', 0, { forceNewCluster: true })).close();

  const copy = await start('copy', 0);
  await copy.kv.put('place', 'copy');
  assert.equal(String((await originals[0]?.kv.get('place'))?.value), 'original');
});

test('a copy of a single-member cluster can start alongside its original', async (t) => {
  const copy = await (await clonedCluster(t, 1, false)).start('copy', 0);
  assert.equal(String((await copy.kv.get('place'))?.value), 'original');
});

test('a member whose disk hangs bars its replacement, but only until that member has ended', async (t) => {
  const { start, addresses, originals: members, root } = await clonedCluster(t, 2, false);
  // The copy stands for the original's own volume.
  rmSync(path.join(root, 'copy', 'm0', 'last-start'));
  // Only the originals' locks have been renewed too long ago.
  const originals = new Set<LockRenewer>();
  const confirm = t.mock.method(LockRenewer.prototype, 'confirm', function (this: LockRenewer) {
    originals.add(this);
  });
  await waitUntil(() => originals.size === 2);
  confirm.mock.restore();
  const mayBeLost = t.mock.getter(LockRenewer.prototype, 'mayBeLost', function (this: LockRenewer) {
    return originals.has(this);
  });

  // Other checks, such as that before an automatic restore, must still find the cluster.
  assert.ok(decodePeerView(await queryPeer(nodePlatform, addresses[0] ?? '', 0, 30_000)).isMember);
  const early = start('copy', 0).finally(() => mayBeLost.mock.restore());
  await assert.rejects(early, new RegExp(`member m0 is still running at ${addresses[0]}, where its disk hangs`));

  await members[0]?.close({ timeoutMs: 500 });
  const replacement = await start('copy', 0);
  assert.equal(replacement.cluster.status().name, 'm0');
});
