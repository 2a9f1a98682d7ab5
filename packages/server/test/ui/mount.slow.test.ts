/** The web page in an application's Express or Fastify. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { type TestContext, test } from 'node:test';
import { Client, ClientStore } from '@quorate/client';
import { type MemberStore, open } from '@quorate/member';
import { addUsers, PageClient } from '@quorate/testkit/servers/page-calls';
import { S3Front } from '@quorate/testkit/servers/s3-front';
import express from 'express';
import fastify, { type FastifyRequest } from 'fastify';
import { expressPage, fastifyPage, type PageOptions } from '../../src/ui/mount.js';
import { listen, storeFor } from './support.js';

type Options = PageOptions<{ readonly headers: Readonly<Record<string, unknown>> }>;
type Start = (t: TestContext, store: MemberStore, options?: Options) => Promise<string>;

const inExpress =
  (...parsers: express.RequestHandler[]): Start =>
  (t, store, options) =>
    listen(t, express().use([...parsers, express.Router().use('/:tenant/store', expressPage(store, options))]));

const APPS: Readonly<Record<string, Start>> = {
  Express: inExpress(),
  'Express with a JSON parser': inExpress(express.json(), express.urlencoded()),
  'Express with a raw parser': inExpress(express.raw({ type: '*/*' })),
  Fastify: async (t, store, options) => {
    const app = fastify().register(fastifyPage<FastifyRequest>(store, options), { prefix: '/:tenant/store' });
    app.post('/echo', (request) => request.body);
    t.after(() => app.close());
    const { host } = new URL(await app.listen({ host: '127.0.0.1', port: 0 }));
    assert.deepEqual((await new PageClient(`http://${host}`).fetch('POST', '/echo', '{"a":1}')).body, { a: 1 });
    return host;
  },
};

const pageAt = (address: string): PageClient => new PageClient(`http://${address}/acme/store/`);
const WRITE = ['queue/change', { name: 'mail', change: 'pause' }] as const;

for (const [name, start] of Object.entries(APPS)) {
  test(`${name}: the mounted web UI is available to users that the application authorizes`, async (t) => {
    const store = storeFor(t);
    await addUsers(store);
    const roles: Record<string, unknown> = { admin: true, support: 'read-only', truthy: 'yes' };
    const page = pageAt(
      await start(t, store, { authorize: async ({ headers }) => roles[String(headers['x-role'])] as boolean }),
    );
    assert.equal((await page.fetch('GET', '/acme/store?a=b')).headers.location, './store/');
    const script = /src="([^"]+)"/.exec((await page.fetch('GET', './')).body)?.[1] ?? '';
    assert.match((await page.fetch('GET', script)).headers['content-type'] ?? '', /javascript/);
    for (const role of ['', 'truthy']) {
      assert.equal(await page.with({ 'x-role': role }).outcome('session'), '403 permission-denied');
    }
    assert.equal(await page.with({ 'x-role': 'support' }).outcome(...WRITE), '403 read-only');
    const admin = page.with({ 'x-role': 'admin' });
    assert.equal(await admin.with({ origin: 'http://127.0.0.1:1' }).outcome(...WRITE), '403 foreign-origin');
    assert.equal(
      await admin.with({ host: 'a.example', origin: 'http://a.example' }).outcome(...WRITE),
      '421 foreign-host',
    );
    assert.equal((await admin.call('session')).loginBy, 'host');
    assert.equal(store.executor.header.revision, 1);
    await admin.call(...WRITE);
    assert.ok(store.executor.header.revision > 1);
  });
}

test('the mounted page edits a store that lives in a bucket', async (t) => {
  const front = await S3Front.start(new Map());
  const s3 = { endpoint: front.endpoint, accessKeyId: 'a', secretAccessKey: 'b' };
  const options = { bucket: { url: 's3://bucket/app', keyFile: 'none', s3 }, trace: { event: () => {} } };
  let store = await open(options);
  t.after(() => store.close().finally(() => front.close()));
  const mounted = async (): Promise<PageClient> => pageAt(await inExpress()(t, store, { authorize: () => true }));

  await (await mounted()).call('keys/put', { key: 'a', value: 'edited', ifRevision: 0 });
  await store.close();
  store = await open(options);
  assert.equal((await (await mounted()).call('keys/get', { key: 'a' })).found.value.text, 'edited');
});

test('the web UI refuses even a local browser until it has access control', async (t) => {
  const store = storeFor(t);
  const page = pageAt(await inExpress()(t, store, { hosts: ['*'] }));
  assert.match((await page.send('session')).body.error.message, /pass the option `authorize`/);
  assert.equal(await page.outcome('keys/get', { key: 'a' }), '403 permission-denied');
  await addUsers(store, { anna: {} });
  assert.equal(await page.outcome(...WRITE), '401 login-needed');
  assert.equal(await (await page.logIn('anna')).outcome(...WRITE), '403 permission-denied');
  assert.equal(await (await page.logIn('root')).outcome(...WRITE), '200');
});

test('`readOnly` overrides `authorize`, and an error in `authorize` denies access', async (t) => {
  const store = storeFor(t);
  const readOnly = pageAt(await inExpress()(t, store, { authorize: () => true, readOnly: true }));
  assert.equal(await readOnly.outcome(...WRITE), '403 read-only');
  const [bug, errors] = [new Error('bug'), [] as unknown[]];
  const failing = await inExpress()(t, store, {
    authorize: () => Promise.reject(bug),
    onError: (error) => errors.push(error),
  });
  assert.equal(await pageAt(failing).outcome('session'), '500 internal');
  assert.deepEqual(errors, [bug]);
});

test('an open browser tab does not prevent the application from closing its server', async (t) => {
  const store = storeFor(t);
  const server = createServer(
    express().use('/acme/store', expressPage(store, { authorize: ({ method }: express.Request) => method === 'POST' })),
  );
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const app = fastify().register(fastifyPage(store), { prefix: '/acme/store' });
  const addresses = [
    `127.0.0.1:${(server.address() as AddressInfo).port}`,
    new URL(await app.listen({ host: '127.0.0.1', port: 0 })).host,
  ];
  for (const address of addresses) (await pageAt(address).open('POST', 'api/1/stream')).resume();
  await Promise.all([once(server.close(), 'close'), app.close()]);
});

test('mounting the web UI throws immediately if the store is remote or an option is invalid', (t) => {
  const remote = new ClientStore(new Client({ endpoints: ['127.0.0.1:1'] }));
  t.after(() => remote.close());
  const store = storeFor(t);
  assert.throws(() => expressPage(remote as never), /expressPage\(\) requires a store from open\(\)/);
  assert.throws(() => fastifyPage(Promise.resolve(store) as never), /await open\(\) first/);
  assert.throws(() => expressPage(store, { authorise: () => true } as never), /no option 'authorise'.*authorize/);
  assert.throws(() => expressPage(store, { frameAncestors: ['*'] }), /frameAncestors\[0\]/);
});
