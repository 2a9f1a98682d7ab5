/** Tests copies of the data directories of running members, over TCP with and without TLS. */

import assert from 'node:assert/strict';
import { cpSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { type TestContext, test } from 'node:test';
import { decodePeerView } from '@quorate/core';
import { LockRenewer } from '@quorate/io';
import { nodePlatform } from '@quorate/io/node';
import { STEADY_ELECTION_MS, TestCa, waitUntil } from '@quorate/testkit';
import { freePorts } from '@quorate/testkit/processes/free-ports';
import { queryPeer } from '@quorate/transport/tcp';
import { type Member, type OpenOptions, open } from '../../src/index.js';

const isLasting = (file: string) => !/^lock-|\.tmp$/.test(path.basename(file));

async function clonedCluster(t: TestContext, size: number, isSecure: boolean) {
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
      cluster: { token: 't', members, state: 'new' },
      heartbeatMs: 20,
      electionMs: STEADY_ELECTION_MS,
      ...tls,
      ...options,
    });
    opened.push(member);
    return member;
  }

  const originals = await Promise.all(members.map((_, n) => start('original', n)));
  await Promise.all(originals.map((member) => member.ready().then(() => member.kv.put('place', 'original'))));
  cpSync(path.join(root, 'original'), path.join(root, 'copy'), { recursive: true, filter: isLasting });
  return { start, originals, addresses };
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
  const { start, addresses, originals: members } = await clonedCluster(t, 2, false);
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
