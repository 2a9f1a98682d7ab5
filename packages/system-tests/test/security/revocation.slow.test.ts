/**
 * A member that starts with the directory of `quorate certificates` knows users by their certificates, and obeys
 * `--revoke` while it runs.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { test } from 'node:test';
import { connect } from 'node:tls';
import { freePorts, ProcessMember, waitUntil } from '@quorate/testkit';
import { quorate } from '@quorate/testkit/servers/command-line';
import { serveCommand } from '../common/support.js';

test('a generated client certificate is accepted until it is revoked', async (t) => {
  const workingFolder = mkdtempSync(path.join(tmpdir(), 'quorate-revocation-'));
  const env = { QUORATE_TLS_DIR: path.join(workingFolder, 'certificates') };
  const file = (name: string): string => path.join(env.QUORATE_TLS_DIR, name);
  await quorate(['certificates', 'node1', 'node2', '--client', 'alice', '--dir', env.QUORATE_TLS_DIR]);
  const [httpPort = 0, peerPort = 0] = await freePorts(2);
  const [address, peerAddress] = [`127.0.0.1:${httpPort}`, `127.0.0.1:${peerPort}`];
  const dataDirectory = path.join(workingFolder, 'node1');
  const member = new ProcessMember({
    name: 'node1',
    address,
    peerAddress,
    dataDirectory,
    command: serveCommand(),
    workingFolder,
    env: {
      ...env,
      SERVER_ADDRESS: address,
      SERVICE_RAFT_ADDR: peerAddress,
      SERVICE_RAFT_NODE_ID: 'node1',
      SERVICE_RAFT_STORE_DIR: dataDirectory,
      SERVICE_RAFT_LEADER: 'true',
      QUORATE_ROOT_PASSWORD: 'a good password',
    },
  });
  t.after(async () => {
    await member.kill('SIGKILL');
    rmSync(workingFolder, { recursive: true });
  });
  member.start();
  const evidence = (): string => member.logText(20);
  const root = (...words: readonly string[]): ReturnType<typeof quorate> => quorate([...words, '-e', address], env);
  const alice = (...words: readonly string[]): ReturnType<typeof quorate> =>
    root(...words, '--cert', file('alice.crt'), '--key', file('alice.key'));
  await waitUntil(
    async () => /permission denied \(user "alice", key "a"\)/.test((await alice('get', 'a')).err),
    'alice is denied',
    { evidence },
  );
  assert.equal((await root('put', 'a', 'b')).err, '');
  // A password overrides the certificate, so the denial must not blame the certificate's user.
  await root('user', 'add', 'bob:another password');
  assert.match((await alice('get', 'a', '--user', 'bob:another password')).err, /permission denied \(key "a"\)/);
  await root('user', 'add', 'alice', '--no-password');
  await root('user', 'grant-role', 'alice', 'root');
  assert.equal((await alice('get', 'a')).out, 'b\n');

  /** Resolves when the member has closed a connection with the named certificate. */
  const closed = (port: number, name: string, ca: string): Promise<unknown> => {
    const [cert, key] = [readFileSync(file(`${name}.crt`)), readFileSync(file(`${name}.key`))];
    const socket = connect({ host: '127.0.0.1', port, cert, key, ca: readFileSync(file(ca)) });
    return once(socket.resume(), 'close').catch(() => {});
  };
  const refusals = (): number => member.logText(1000).split('its certificate is revoked').length - 1;
  const open = closed(httpPort, 'alice', 'ca.crt');
  assert.equal((await quorate(['certificates', '--revoke', 'alice,node2'], env)).code, 0);
  await waitUntil(() => refusals() === 1, 'the connection of alice is ended', { evidence });
  await open;
  assert.match((await alice('get', 'a')).err, /closed the connection/);
  await waitUntil(() => member.logText(1000).split('certificates-changed').length > 2, 'both ports have reloaded', {
    evidence,
  });
  await closed(peerPort, 'node2.member', 'members-ca.crt');
  await waitUntil(() => refusals() === 2, 'the peer port refuses node2', { evidence });
  assert.equal((await root('get', 'a')).out, 'b\n');
});
