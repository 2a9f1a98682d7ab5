/** Tests that the page stops vouching for a cluster whose members are dead, wherever the page is served. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect, op } from '@quorate/client';
import { type JoinResult, open as openMember } from '@quorate/member';
import { expressPage } from '@quorate/server/page';
import { type ProcessCluster, STEADY_ENV, waitUntil } from '@quorate/testkit';
import { freePorts } from '@quorate/testkit/processes/free-ports';
import { Link } from '@quorate/testkit/servers/link';
import express from 'express';
import { startCluster } from '../common/support.js';
import { isWhole, startPlayground } from '../playground/running.js';
import { goTo, press, sees, signalOf } from './actions.js';
import { backupSettings } from './backup-settings.js';
import { browserTest, type Page, screenshot, tabTest, type Visit } from './harness.js';
import { pageOf } from './page-command.js';

/** Milliseconds after which no screen may show its old state. */
const PROMISED_MS = 5_000;
/** Each view, and what it says of a cluster that works. */
const CLAIMS = { overview: /^Healthy\./, members: /^Leader$/, backups: /^Working$/, queues: /^Working$/ };

async function openAll(
  open: (url: string) => Promise<Page>,
  base: string,
  views = Object.keys(CLAIMS),
): Promise<Page[]> {
  const pages: Page[] = [];
  for (const view of views) pages.push(await open(`${base}#/${view}`));
  return pages;
}

async function untilWorking(pages: readonly Page[]): Promise<void> {
  for (const page of pages) await sees(page, CLAIMS[page.url().split('#/')[1] as keyof typeof CLAIMS]);
}

async function assertNoClaims(pages: readonly Page[], claims = /Healthy|Working|\bLeader\b/): Promise<void> {
  await sleep(PROMISED_MS);
  for (const page of pages) assert.doesNotMatch(await page.innerText('body'), claims, page.url());
}

/** Freezes all members, and later kills them. */
async function checkOutages(cluster: ProcessCluster, pages: readonly Page[], claims?: RegExp): Promise<void> {
  await untilWorking(pages);
  for (const member of cluster.members) member.pause();
  await assertNoClaims(pages, claims);
  for (const member of cluster.members) member.resume();

  await untilWorking(pages);
  await Promise.all(cluster.members.map((member) => member.kill()));
  await assertNoClaims(pages, claims);
}

tabTest('a dead cluster is unknown at /ui/ and through "quorate ui"', async ({ t, openUrl }) => {
  const cluster = await startCluster({ size: 3, env: { ...STEADY_ENV, ...backupSettings().env } });
  t.after(() => cluster.stop());
  const store = await connect({ endpoints: cluster.addresses() });
  t.after(() => store.close({ timeoutMs: 0 }));
  await store.queue('busy').add(0);
  void store
    .queue('busy')
    .work(() => new Promise(() => {}), { ttlMs: 600_000 })
    .catch(() => {});

  const { url } = await pageOf(t, 'ui', '--endpoint', cluster.addresses().join());
  const direct = await openAll(openUrl, `http://${cluster.member('node1').address}/ui/`);
  const relayed = await openAll(openUrl, url);
  await checkOutages(cluster, [...direct, ...relayed]);
  for (const [at, page] of relayed.entries()) {
    await sees(page, /cannot be reached\. What you see/);
    await screenshot(page, `dead-${at}`);
  }
});

tabTest('a mounted page does not vouch for a cluster whose other members are dead', async ({ t, openUrl }) => {
  const { env, url } = backupSettings();
  const cluster = await startCluster({ size: 2, env: { ...STEADY_ENV, ...env } });
  t.after(() => cluster.stop());
  const store = await openMember({
    dir: path.join(cluster.folder, 'embedded'),
    name: 'embedded',
    peer: { listen: `127.0.0.1:${(await freePorts(1))[0]}` },
    join: async ({ name, peerAddress, instance }) => {
      const body = JSON.stringify({ follower_id: name, follower_addr: peerAddress, instance });
      const headers = { accept: 'application/json', 'content-type': 'application/json' };
      const response = await fetch(`http://${(await cluster.leader()).address}/register-follower`, {
        method: 'POST',
        headers,
        body,
      });
      return (await response.json()) as JoinResult;
    },
    backup: { url, keyFile: 'none' },
  });
  const server = createServer(express().use('/store', expressPage(store, { authorize: () => true })));
  try {
    await once(server.listen(0, '127.0.0.1'), 'listening');
    await store.queue('busy').add(0);
    const signal = signalOf(t);
    void store
      .queue('busy')
      .work(() => once(signal, 'abort'), { ttlMs: 600_000 })
      .catch(() => {});
    const pages = await openAll(openUrl, `http://127.0.0.1:${(server.address() as AddressInfo).port}/store/`);
    await checkOutages(cluster, pages, /Healthy|Working|not yet uploaded/);
    await sees(pages[0] as Page, /^Check that the other members are running/);
    await screenshot(pages[0] as Page, 'no-quorum');
  } finally {
    server.close().closeAllConnections();
    await store.close({ timeoutMs: 0 });
  }
});

tabTest("the playground's other screens do not vouch for dead members", async ({ t, openUrl }) => {
  const { url, page: calls, until } = await startPlayground(t);
  const pages = await openAll(openUrl, url.replace(/#.*/, ''), ['overview', 'members']);
  for (const kind of ['pause', 'kill']) {
    await calls.call('playground/cluster', { kind: 'heal' });
    const { members } = await until(isWhole);
    await untilWorking(pages);
    for (const { name } of members) await calls.call('playground/member', { kind, member: name });
    await assertNoClaims(pages);
    await sees(pages[0] as Page, 'The cluster cannot be reached.');
  }
});

/** Starts three members. The others reach node3 through `link`. */
async function withLinkedFollower({ t, openUrl }: Visit) {
  const cluster = await startCluster({ size: 2, env: STEADY_ENV });
  t.after(() => cluster.stop());
  const peerAddress = `127.0.0.1:${(await freePorts(1))[0]}`;
  const link = await Link.to(peerAddress);
  t.after(() => link.close());
  const third = await cluster.addMember({
    env: { SERVICE_RAFT_ADDR: peerAddress, QUORATE_PEER_ADVERTISE: link.endpoint },
  });
  third.start();
  await cluster.waitReady();

  const leader = await cluster.leader();
  const page = await openUrl(`http://${leader.address}/ui/`);
  await sees(page, 'the cluster tolerates one failure');
  return { link, leader, page };
}

tabTest('a follower that is far behind does not count towards the tolerance', async (visit) => {
  const { link, leader, page } = await withLinkedFollower(visit);
  link.bytesPerSecond = 20_000;
  await using store = await connect(leader.address);
  const write = () =>
    store
      .txn()
      .do(op.put('behind', 'v'.repeat(500)))
      .commit();
  for (let round = 0; round < 12; round++) await Promise.all(Array.from({ length: 1_000 }, write));
  await sees(page, /node3 is [\d,]+ entries behind/);
  await sees(page, 'the cluster tolerates no further failure');

  await page.setViewportSize({ width: 1280, height: 800 });
  const row = page.getByRole('table', { name: 'Members' }).getByRole('row', { name: /^node3/ });
  await row.locator('.status.warn').waitFor();
  const lag = row.getByRole('cell', { name: /entries, / });
  assert.ok(await lag.evaluate((cell) => cell.scrollWidth <= cell.clientWidth), "the lag's age is not cut");
  await screenshot(page, 'follower-behind');
});

tabTest('a follower that stores no writes is no spare, so no healthy voter can be removed', async (visit) => {
  const { link, leader, page } = await withLinkedFollower(visit);
  link.chunkBytesMax = 6_000;
  await using store = await connect(leader.address);
  await store.kv.put('large', 'v'.repeat(30_000));
  await waitUntil(() => page.getByText('node3 responds, but stores no writes').isVisible(), 'the warning', {
    timeoutMs: 60_000,
  });
  await sees(page, 'the cluster tolerates no further failure');
  await screenshot(page, 'stuck');

  await goTo(page, 'members');
  await page
    .getByRole('table', { name: 'Members' })
    .getByRole('row', { name: /^node1/ })
    .press('Enter');
  await press(page, 'Remove');
  await page.getByRole('dialog').getByText('too few of them work').waitFor();
  await press(page, 'Remove node1');
  await page.getByRole('alert').getByText('only 1 of the 2 voters that would remain').waitFor();
  await store.kv.put('after', '');
});

browserTest('a page whose member is gone links to the same view at the others', async ({ site, open }) => {
  const member = site.cluster.member('node1');
  const page = await open('overview', { member });
  await sees(page, /^Healthy/);
  await member.kill();
  await sees(page, 'node1 cannot be reached.');
  await page.evaluate(`location.hash = '#/schedules?filter=a'`);
  const link = page.locator('.strip').getByRole('link', { name: 'node2' });
  await link.and(page.locator('[href*=schedules]')).waitFor();
  assert.equal(await link.getAttribute('href'), `${site.origin(site.cluster.member('node2'))}/ui/#/schedules?filter=a`);
  await screenshot(page, 'member-gone');
  await site.mend();
  await sees(page, 'No schedules match');
});
