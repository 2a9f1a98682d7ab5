/** The page as `quorate dev`, `quorate ui` and an application serve it, and what another origin can do with it. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import path from 'node:path';
import type { TestContext } from 'node:test';
import { openStandalone } from '@quorate/member';
import { expressPage } from '@quorate/server/page';
import { TestCa, waitUntil } from '@quorate/testkit';
import { quorate } from '@quorate/testkit/servers/command-line';
import { PageClient, runPage } from '@quorate/testkit/servers/page-calls';
import express from 'express';
import { goTo, press, sees, signalOf } from './actions.js';
import { tabTest } from './harness.js';
import { pageOf } from './page-command.js';

async function listen(t: TestContext, listener: RequestListener): Promise<string> {
  const server = createServer(listener);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => server.close().closeAllConnections());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

tabTest('"quorate dev" serves the web UI with sample data at the URL it prints', async ({ t, openUrl }) => {
  const { url, stop } = await pageOf(t, 'dev', '--port', '0');
  const client = new PageClient(url);
  assert.equal((await client.call('session')).offersSample, true);
  await client.call('sample-data');
  assert.equal(await client.outcome('sample-data'), '409 conflict');
  const page = await openUrl(`${new URL(url).origin}/#/queues`);
  await page.getByText('shop/').first().waitFor();
  assert.equal(await stop(), 0);
});

tabTest('"quorate ui --offline" shows a backup as a read-only copy, without the cluster', async ({ t, openUrl }) => {
  const folder = mkdtempSync(path.join(tmpdir(), 'quorate-copy-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const store = openStandalone();
  await store.kv.put('greeting', 'hello');
  await store.queue('mail').add('job');
  await store.saveSnapshot(path.join(folder, 'daily.db'));
  await store.close();

  const { url, stop } = await pageOf(t, 'ui', '--offline', path.join(folder, 'daily.db'));
  const page = await openUrl(url);
  await page.getByText(/^This is a copy of the backup .*daily\.db at revision \d+/).waitFor();
  await page.getByText('greeting').first().waitFor();
  const links = await page.getByRole('navigation', { name: 'Pages' }).getByRole('link').allInnerTexts();
  assert.deepEqual(links, ['Keys', 'History', 'Queues', 'Schedules', 'Locks', 'Leases', 'Users']);

  await page.getByRole('link', { name: 'Queues' }).click();
  await page.getByText('mail').first().waitFor();
  assert.equal(await new PageClient(url).outcome('queue/change', { name: 'mail', change: 'pause' }), '403 read-only');
  assert.equal(await stop(), 0);
});

tabTest('"quorate ui" authenticates to a TLS cluster with a client certificate', async ({ t, openUrl }) => {
  const ca = new TestCa(t);
  const [server, anna] = [ca.issue('member', 'server'), ca.issue('anna', 'client')];
  const env = {
    QUORATE_TLS_CERT_FILE: server.certFile,
    QUORATE_TLS_KEY_FILE: server.keyFile,
    QUORATE_TLS_CA_FILE: ca.caFile,
    QUORATE_TLS_CLIENT_CERT_AUTH: 'true',
  };
  const { address, store } = await runPage(t, { env, users: { anna: { 'anna/': 'readwrite' } } });
  for (const name of ['anna/mail', 'bob/mail']) await store.queue(name).add('job');
  const flags = ['--endpoint', address, '--cacert', ca.caFile, '--cert', anna.certFile, '--key', anna.keyFile];
  const refused = await quorate(['ui', ...flags, '--user', 'root:wrong']);
  assert.deepEqual([refused.code, refused.err], [1, 'quorate: the user name or the password is wrong\n']);

  // A browser presents its certificate to a member whichever page has asked.
  const direct = new PageClient(`https://${address}/ui/`, {}, { ca: ca.pair.cert, cert: anna.cert, key: anna.key });
  assert.equal((await direct.call('session')).loginBy, 'certificate');
  assert.equal(await direct.with({ origin: 'https://other.example' }).outcome('session'), '403 foreign-origin');

  const { url, stop } = await pageOf(t, 'ui', ...flags);
  const page = await openUrl(`${url}#/queues`);
  await page.getByText('anna/mail').first().waitFor();
  assert.equal(await page.getByText('bob/mail').count(), 0);
  assert.equal(await stop(), 0);
});

tabTest(
  'the web UI blocks cross-origin requests and iframes when mounted in an Express application',
  async ({ t, openUrl }) => {
    const store = openStandalone();
    t.after(() => store.close());
    await store.queue('mail').add('job');
    const base = `${await listen(t, express().use('/admin/store', expressPage(store, { authorize: () => true })))}/admin/store`;
    const page = await openUrl(`${base}#/queues`);
    await page.getByText('mail').first().waitFor();

    // The harness would count this tab's requests as faults of the page.
    const context = await page.context().browser()?.newContext();
    const other = await (context ?? assert.fail()).newPage();
    await other.goto(await listen(t, (_request, response) => response.setHeader('content-type', 'text/html').end()));
    const { revision } = store.executor.header;
    const outcomes = await other.evaluate(`(async () => {
    const pause = (init) => fetch('${base}/api/1/queue/change', { method: 'POST', body: '{"name":"mail","change":"pause"}', ...init });
    const calls = await Promise.allSettled([pause({ headers: { 'quorate-ui': '1' } }), pause({ mode: 'no-cors' })]);
    const frame = Object.assign(document.createElement('iframe'), { src: '${base}/' });
    await new Promise((resolve) => document.body.append(Object.assign(frame, { onload: resolve })));
    return calls.map(({ status }) => status);
  })()`);
    assert.deepEqual(outcomes, ['rejected', 'rejected']);
    assert.equal(store.executor.header.revision, revision);
    assert.match(other.frames()[1]?.url() ?? '', /^chrome-error:/);
  },
);

tabTest('the pages of queues, schedules, locks and leases work when mounted in Express', async ({ t, openUrl }) => {
  const store = openStandalone();
  t.after(() => store.close({ timeoutMs: 0 }));
  const [queue, signal] = [store.queue('mail', { attempts: 1 }), signalOf(t)];
  let [attempts, runs] = [0, 0];
  await queue.add('job', { id: 'welcome' });
  void queue.work(() => assert.ok(++attempts > 1, 'no route'), { signal, onFailure: () => {} });
  void store.schedule('report', '0 8 1 1 *', () => void runs++, { signal });
  const lock = await store.lock('deploy', { ttlMs: 600_000 });
  const lease = await store.leases.grant(600);
  await store.kv.put('service', '', { lease: lease.id });

  const app = express()
    .use(express.json())
    .use('/admin/store', expressPage(store, { authorize: () => true }));
  const page = await openUrl(`${await listen(t, app)}/admin/store#/queues?name=mail&job=welcome`);
  await sees(page, 'no route');
  await press(page, 'Retry');
  await waitUntil(() => attempts === 2, 'the job runs again');

  await goTo(page, 'schedules?name=report');
  await press(page, 'Run now');
  await waitUntil(() => runs === 1, 'the schedule runs');

  await goTo(page, 'locks');
  await page.getByRole('row', { name: /deploy/ }).press('Enter');
  await press(page, 'Break');
  await press(page, 'Break the lock');
  await waitUntil(() => lock.signal.aborted, 'the holder learns of its loss');

  await goTo(page, `leases?id=${lease.id.toString(16)}`);
  await press(page, 'Revoke');
  await press(page, 'Revoke and delete 1 key');
  await waitUntil(async () => (await store.kv.get('service')) === undefined, 'the key is deleted');
});
