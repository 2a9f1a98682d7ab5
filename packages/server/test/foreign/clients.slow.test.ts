/**
 * Tests etcdctl and etcd's clients in other languages over TLS, logging in with a client certificate, a password, or
 * both. The clients must also share locks and elections with `quorate/client`.
 */

import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { type TestContext, test } from 'node:test';
import { promisify } from 'node:util';
import type { ClientStore } from '@quorate/client';
import { type IssuedFiles, waitUntil } from '@quorate/testkit';
import { newEtcdTool } from '@quorate/testkit/common/new-etcd';
import { storeOf } from '@quorate/testkit/common/store-of';
import { findTool, optionalTool } from '@quorate/testkit/common/tools';
import { Etcd3 } from 'etcd3';
import { type Guarded, guarded, PASSWORD } from './support/guarded.js';
import { ClientProgram, GO, JAVA, type Language, PYTHON } from './support/languages.js';

/** The calls that every client makes, each with its expected response. */
const SCRIPT: readonly (readonly [call: string, answer: string])[] = [
  ['put jobs/colour blue', 'done'],
  ['get jobs/colour', 'blue'],
  ['swap jobs/colour blue green', 'true'],
  ['swap jobs/colour blue red', 'false'],
  ['get jobs/colour', 'green'],
  ['lease jobs/leased', '60 leased nothing'],
  ['watch jobs/watched/', 'done'],
  ['put jobs/watched/a one', 'done'],
  ['event', 'PUT jobs/watched/a one'],
  ['lock jobs/own', 'done'],
  ['unlock', 'done'],
];

/** The errors that a client prints for a missing permission and for a wrong password. */
interface Refusals {
  readonly missingRight: string;
  readonly wrongPassword: string;
}

/**
 * Installs and starts a client. Skips the test if the language is missing or the install fails; in CI, a failed install
 * is an error.
 */
async function program(t: TestContext, language: Language, caFile: string): Promise<ClientProgram | undefined> {
  for (const tool of language.tools) {
    if (findTool(tool) !== undefined) continue;
    t.skip(`${tool} is not installed`);
    return undefined;
  }
  const folder = mkdtempSync(path.join(tmpdir(), 'quorate-client-'));
  t.after(() => rmSync(folder, { recursive: true, force: true }));
  const start = await language.install(folder).catch((error: Error) => {
    if ((process.env['CI'] ?? '') !== '') throw error;
    t.skip(`the client cannot be installed: ${error.message}`);
  });
  if (start === undefined) return undefined;
  const started = new ClientProgram(start, caFile);
  t.after(() => started.kill());
  return started;
}

interface Login {
  readonly endpoint: string;
  readonly certificate?: IssuedFiles;
  /** Password of the user `worker`. */
  readonly password?: string;
}

function loginsOf({ byPassword, byCertificate, worker, viewer }: Guarded): readonly Login[] {
  return [
    { endpoint: byPassword, password: PASSWORD },
    { endpoint: byCertificate, certificate: worker },
    // A password login takes precedence over the client certificate, which here belongs to a read-only user.
    { endpoint: byCertificate, certificate: viewer, password: PASSWORD },
  ];
}

function connectCall({ endpoint, certificate, password }: Login): string {
  const files = certificate === undefined ? '- -' : `${certificate.certFile} ${certificate.keyFile}`;
  return `connect ${endpoint} ${files} ${password === undefined ? '- -' : `worker ${password}`}`;
}

/** Runs the script with each login method. Also checks the errors for a missing permission and for a wrong password. */
async function speaks(client: ClientProgram, members: Guarded, refusals: Refusals): Promise<void> {
  for (const login of loginsOf(members)) {
    const connect = connectCall(login);
    assert.equal(await client.ask(connect), 'done');
    for (const [call, answer] of SCRIPT) assert.equal(await client.ask(call), answer, `${call} after ${connect}`);
    assert.equal(await client.ask('get other'), refusals.missingRight);
    assert.equal(await client.ask('close'), 'done');
  }
  const connected = await client.ask(connectCall({ endpoint: members.byPassword, password: 'wrong' }));
  // Some clients log in lazily, so the refusal comes only with their first call.
  const refused = connected === 'done' ? await client.ask('get jobs/colour') : connected;
  assert.equal(refused, refusals.wrongPassword);
}

async function leaderOf(store: ClientStore): Promise<string | undefined> {
  for await (const leader of store.leader('jobs/post')) return leader?.name;
  return undefined;
}

/** Checks that the third-party client and Quorate's client wait in the same queues for locks and elections. */
async function takesTurns(client: ClientProgram, { byCertificate, worker, store }: Guarded): Promise<void> {
  assert.equal(await client.ask(connectCall({ endpoint: byCertificate, certificate: worker })), 'done');
  const lined = (name: string, count: number) =>
    waitUntil(
      async () => (await storeOf(store.client).kv.range({ prefix: `${name}/` })).count === count,
      `${count} wait for ${name}`,
    );
  const order: string[] = [];

  const ours = await store.lock('jobs/shared');
  const theirs = client.ask('lock jobs/shared').then((answer) => order.push(`theirs: ${answer}`));
  await lined('jobs/shared', 2);
  order.push('ours ends');
  await ours.release();
  await theirs;
  assert.deepEqual(order, ['ours ends', 'theirs: done']);
  await assert.rejects(store.lock('jobs/shared', { waitMs: 0 }), { code: 'conflict' });
  await client.ask('unlock');
  await (await store.lock('jobs/shared')).release();

  let campaign: Promise<string> | undefined;
  await store.lead('jobs/post', async () => {
    campaign = client.ask('lead jobs/post abroad');
    await lined('jobs/post', 2);
    assert.equal(await leaderOf(store), store.processName);
  });
  assert.equal(await campaign, 'done');
  assert.equal(await leaderOf(store), 'abroad');
  const next = store.lead('jobs/post', () => {});
  await lined('jobs/post', 2);
  assert.equal(await client.ask('resign'), 'done');
  await next;
}

interface Case {
  readonly name: string;
  readonly language: Language;
  readonly refusals: Refusals;
  /** Whether the client's locks and elections use the same keys as etcd's `concurrency` package. */
  readonly sharesTurns: boolean;
}

const CASES: readonly Case[] = [
  {
    name: 'Python: etcd3',
    language: PYTHON,
    refusals: {
      missingRight: 'PERMISSION_DENIED: etcdserver: permission denied',
      wrongPassword: 'INVALID_ARGUMENT: etcdserver: authentication failed, invalid user ID or password',
    },
    sharesTurns: false,
  },
  {
    name: 'Java: jetcd',
    language: JAVA,
    refusals: {
      missingRight: 'StatusRuntimeException: PERMISSION_DENIED: etcdserver: permission denied',
      // Jetcd does not show the server's error message.
      wrongPassword: 'StatusRuntimeException: UNAUTHENTICATED',
    },
    sharesTurns: true,
  },
  {
    name: 'Go: etcd’s own',
    language: GO,
    refusals: {
      missingRight: 'rpctypes.EtcdError: etcdserver: permission denied',
      wrongPassword: 'rpctypes.EtcdError: etcdserver: authentication failed, invalid user ID or password',
    },
    sharesTurns: true,
  },
];

async function etcdctl(file: string, login: Login, caFile: string, line: string): Promise<string> {
  const { endpoint, certificate, password } = login;
  const flags = [`--endpoints=${endpoint}`, `--cacert=${caFile}`, '--dial-timeout=30s', '--command-timeout=30s'];
  if (certificate !== undefined) flags.push(`--cert=${certificate.certFile}`, `--key=${certificate.keyFile}`);
  if (password !== undefined) flags.push(`--user=worker:${password}`);
  const { stdout } = await promisify(execFile)(file, [...flags, ...line.split(' ')], {
    env: { ...process.env, ETCDCTL_API: '3' },
  });
  return stdout;
}

async function checkEtcdctl(file: string, members: Guarded): Promise<void> {
  const { caFile, byPassword } = members;
  for (const login of loginsOf(members)) {
    assert.equal(await etcdctl(file, login, caFile, 'put jobs/colour blue'), 'OK\n');
    assert.equal(await etcdctl(file, login, caFile, 'get jobs/colour'), 'jobs/colour\nblue\n');
    assert.equal(await etcdctl(file, login, caFile, 'lock jobs/lock echo held'), 'held\n');
    await assert.rejects(etcdctl(file, login, caFile, 'get other'), /etcdserver: permission denied/);
  }
  const wrong = { endpoint: byPassword, password: 'wrong' };
  await assert.rejects(
    etcdctl(file, wrong, caFile, 'get jobs/colour'),
    /authentication failed, invalid user ID or password/,
  );
}

function etcd3({ endpoint, certificate, password }: Login, caFile: string): Etcd3 {
  const pair = certificate && { certChain: Buffer.from(certificate.cert), privateKey: Buffer.from(certificate.key) };
  return new Etcd3({
    // grpc-js would send an IP address as the TLS server name, which Node.js 26 refuses.
    hosts: endpoint.replace('127.0.0.1', 'localhost'),
    credentials: { rootCertificate: readFileSync(caFile), ...pair },
    ...(password && { auth: { username: 'worker', password } }),
  });
}

test('third-party clients authenticate with certificates, passwords or both', async (t) => {
  const members = await guarded(t);

  await t.test('etcdctl can authenticate', async (t) => {
    if (optionalTool(t, 'etcdctl')) await checkEtcdctl('etcdctl', members);
  });

  await t.test('etcdctl 3.7 can authenticate', async (t) => {
    const file = newEtcdTool(t, 'etcdctl');
    if (file !== undefined) await checkEtcdctl(file, members);
  });

  await t.test('the Node.js client etcd3 can authenticate', async (t) => {
    for (const [index, login] of loginsOf(members).entries()) {
      const client = etcd3(login, members.caFile);
      t.after(() => client.close());
      await client.put('jobs/login').value(index);
      assert.equal(await client.get('jobs/login').number(), index);
      await assert.rejects(client.get('other').string(), /etcdserver: permission denied/);
    }
  });

  for (const { name, language, refusals, sharesTurns } of CASES) {
    await t.test(name, async (t) => {
      const client = await program(t, language, members.caFile);
      if (client === undefined) return;
      await speaks(client, members, refusals);
      if (sharesTurns) await takesTurns(client, members);
    });
  }
});
