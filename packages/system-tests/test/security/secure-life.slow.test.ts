/**
 * Three members with TLS and users go through the life of a cluster while a client writes. An anonymous caller polls
 * every member from before its first start, and must never be served.
 */

import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { Agent, request } from 'node:https';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { Client } from '@quorate/client';
import { ProcessCluster, type ProcessMember, STEADY_ENV } from '@quorate/testkit';
import { storeOf } from '@quorate/testkit/common/store-of';
import { quorate } from '@quorate/testkit/servers/command-line';
import { SteadyWriter } from '../common/steady-writer.js';
import { shortLivedCommand } from '../common/support.js';

const PASSWORD = 'the password of root';
const POLL_PAUSE_MS = 25;
const SECRET = Buffer.from('secret').toString('base64');
/** Method, path and body of the calls that the anonymous caller tries in turn. */
const FORBIDDEN = [
  ['GET', '/key/secret'],
  ['POST', '/v3/kv/range', { key: SECRET, serializable: true }],
  ['PUT', '/key/intruder', { value: 'x' }],
  ['POST', '/v3/kv/range', { key: SECRET }],
  ['POST', '/v3/maintenance/snapshot', {}],
  ['POST', '/v3/auth/user/add', { name: 'intruder', password: 'the password of an intruder' }],
  ['GET', '/cluster/members'],
] as const;

const hasReloaded = (member: ProcessMember): boolean =>
  member.logLines().filter((line) => line.includes('certificates-changed')).length >= 2;

describe('cluster lifecycle with security enabled', () => {
  const folder = mkdtempSync(path.join(tmpdir(), 'quorate-secure-life-'));
  const dir = path.join(folder, 'certificates');
  const file = (name: string): Buffer => readFileSync(path.join(dir, name));
  const clients: Client[] = [];
  const served: string[] = [];
  /** The members that have refused the anonymous caller at least once. */
  const refusing = new Set<string>();
  let cluster: ProcessCluster;
  let stranger: Agent;
  let polling: Promise<void>;
  const ended = new AbortController();
  let writer: SteadyWriter;

  function call(member: ProcessMember, [method, url, body]: readonly [string, string, object?]) {
    return new Promise<{ status: number; text: string } | undefined>((resolve) => {
      const options = { method, agent: stranger, signal: AbortSignal.timeout(1_000) };
      const sent = request(`https://${member.address}${url}`, options, (response) => {
        let text = '';
        response.on('data', (chunk) => (text += String(chunk)));
        response.on('close', () => resolve({ status: response.statusCode ?? 0, text }));
      });
      sent.on('error', () => resolve(undefined)).end(body && JSON.stringify(body));
    });
  }

  async function poll(): Promise<void> {
    for (let round = 0; !ended.signal.aborted; round += 1) {
      const attempt = FORBIDDEN[round % FORBIDDEN.length] ?? FORBIDDEN[0];
      const ask = async (member: ProcessMember): Promise<void> => {
        const { status = 0, text = '' } = (await call(member, attempt)) ?? {};
        if (status === 0) return;
        // A stream reports its error in the body, and 404 reveals that a key is absent.
        const isServed = (status < 300 && !text.startsWith('{"error"')) || status === 404;
        if (isServed) served.push(`${member.name}: ${attempt[1]}: ${status} ${text.slice(0, 200)}`);
        else refusing.add(member.name);
      };
      await Promise.all([...cluster.members.filter(({ isRunning }) => isRunning).map(ask), delay(POLL_PAUSE_MS)]);
    }
  }

  function clientOf(members: readonly ProcessMember[], auth = { user: 'root', password: PASSWORD }): Client {
    const tls = { ca: file('ca.crt'), cert: file('app.crt'), key: file('app.key') };
    clients.push(new Client({ endpoints: members.map(({ address }) => `https://${address}`), tls, auth }));
    return clients.at(-1) as Client;
  }

  async function command(...words: string[]): Promise<string> {
    const env = {
      QUORATE_TLS_DIR: dir,
      QUORATE_USER: `root:${PASSWORD}`,
      QUORATE_ENDPOINTS: cluster.addresses().join(),
    };
    const { code, out, err } = await quorate(words, env);
    assert.equal(code, 0, `quorate ${words.join(' ')}: ${err}`);
    return out;
  }

  async function start(...members: ProcessMember[]): Promise<void> {
    for (const member of members) member.start();
    for (const member of members) {
      await cluster.waitFor(
        async () => (await call(member, ['GET', '/readyz']))?.status === 200,
        `${member.name} is ready`,
      );
    }
  }

  /** Checks what must hold after every step. */
  async function isSound(...names: string[]): Promise<void> {
    await writer.goesOn();
    for (const name of names) {
      const client = clientOf([cluster.member(name)]);
      assert.deepEqual(await writer.missingAt(client), [], `acknowledged writes that ${name} lacks`);
      const { members } = await client.cluster.members();
      assert.deepEqual(members.map((member) => member.name).toSorted(), names);
      await client.close();
      await cluster.waitFor(() => refusing.has(name), `${name} has refused the anonymous caller`);
    }
    assert.deepEqual(served, []);
  }

  before(async () => {
    const names = ['node1', 'node2', 'node3', 'node4', 'node5', 'node6'];
    const made = await quorate(['certificates', ...names, '--client', 'app', '--host', '127.0.0.1', '--dir', dir]);
    assert.equal(made.code, 0, made.err);
    writeFileSync(path.join(folder, 'password'), `${PASSWORD}\n`);
    // Certificates name no user here, so a caller with a certificate and without a password is anonymous.
    const env = {
      ...STEADY_ENV,
      QUORATE_TLS_DIR: dir,
      QUORATE_TLS_CLIENT_CERT_AUTH: 'false',
      QUORATE_ROOT_PASSWORD_FILE: path.join(folder, 'password'),
    };
    cluster = await ProcessCluster.create({ size: 3, command: shortLivedCommand, env });
    stranger = new Agent({ ca: file('ca.crt'), cert: file('app.crt'), key: file('app.key'), keepAlive: true });
    polling = poll();
  });

  after(async () => {
    ended.abort();
    await Promise.all([polling, writer?.stop()]);
    await Promise.all(clients.map((client) => client.close()));
    stranger.destroy();
    await cluster.stop();
    rmSync(folder, { recursive: true });
  });

  it('the root user can send requests as soon as the cluster is ready', async () => {
    await start(...cluster.members);
    const {
      client: { auth },
      kv,
    } = storeOf(clientOf(cluster.members));
    await kv.put('secret', 'only for root');
    await auth.addRole('app');
    await auth.grantPermission('app', 'readwrite', { prefix: 'app/' });
    await auth.addUser('app', 'the password of app');
    await auth.grantRole('app', 'app');
    writer = new SteadyWriter(
      storeOf(clientOf(cluster.members, { user: 'app', password: 'the password of app' })),
      'app/',
    );
    await isSound('node1', 'node2', 'node3');
  });

  it('a member can rejoin after its disk is wiped', async () => {
    const member = cluster.member('node2');
    await member.kill();
    member.wipe();
    await start(member);
    await isSound('node1', 'node2', 'node3');
  });

  it('the cluster can be scaled up to five members', async () => {
    await start(await cluster.addMember(), await cluster.addMember());
    await isSound('node1', 'node2', 'node3', 'node4', 'node5');
  });

  it('a member whose certificate is revoked is disconnected and can be replaced', async () => {
    const revoked = cluster.member('node5');
    const atRevoked = clientOf([revoked]);
    await storeOf(atRevoked).kv.get('secret');
    await command('certificates', '--revoke', 'node5', '--dir', dir);
    // The probe below also fails if node5 has only stalled, so each member must first have read the list for both its
    // ports.
    await cluster.waitFor(() => cluster.members.every(hasReloaded), 'all members know of the revocation');
    const hasLeader = async (): Promise<boolean> => (await call(revoked, ['GET', '/readyz']))?.status === 200;
    await cluster.waitFor(async () => !(await hasLeader()), 'node5 is cut off');
    await storeOf(clientOf([cluster.member('node1')])).kv.put('after-revocation', 'x', { deadlineMs: 20_000 });
    await writer.goesOn();
    assert.equal(await storeOf(atRevoked).kv.get('after-revocation', { consistency: 'serializable' }), undefined);
    await revoked.kill();
    await command('member', 'remove', 'node5');
    await start(await cluster.addMember());
    await isSound('node1', 'node2', 'node3', 'node4', 'node6');
  });

  it('the cluster can be scaled down to one member', async () => {
    for (const name of ['node6', 'node4', 'node3', 'node2']) {
      await command('member', 'remove', name);
      await cluster.member(name).waitExit();
      await writer.goesOn();
    }
    await isSound('node1');
  });

  it('restoring from a backup preserves keys and users', async () => {
    const [first, second, third] = cluster.members as [ProcessMember, ProcessMember, ProcessMember];
    const backup = path.join(folder, 'backup.db');
    await writer.stop();
    const saved = [...writer.acknowledged];
    await command('snapshot', 'save', backup);
    await first.kill();
    for (const member of [first, second, third]) member.wipe();
    const peer = ['--initial-advertise-peer-urls', `https://${first.peerAddress}`];
    await command('snapshot', 'restore', backup, '--data-dir', first.dataDirectory, '--name', first.name, ...peer);
    await start(first, second, third);
    assert.deepEqual(await writer.missingAt(clientOf([third]), saved), []);
    writer = new SteadyWriter(
      storeOf(clientOf([first, second], { user: 'app', password: 'the password of app' })),
      'app/new/',
    );
    await isSound('node1', 'node2', 'node3');
    assert.deepEqual(await clientOf([first]).auth.users(), ['app', 'root']);
    assert.equal(await storeOf(clientOf([first])).kv.get('intruder'), undefined);
  });
});
