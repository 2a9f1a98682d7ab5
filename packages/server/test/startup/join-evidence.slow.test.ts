/**
 * Tests which responses from a join address keep a new member from bootstrapping. The other addresses are fake servers.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { createServer, type RequestListener } from 'node:http';
import { createServer as createSecureServer } from 'node:https';
import { type AddressInfo, createServer as createTcpServer, type Server } from 'node:net';
import { type TestContext, test } from 'node:test';
import { TestCa } from '@quorate/testkit';
import { freePorts } from '@quorate/testkit/processes/free-ports';
import { HTTPS_ONLY_TEXT } from '../../src/common/https-only.js';
import { type JoinOptions, joinCluster } from '../../src/startup/join.js';
import { createLog } from '../../src/startup/log.js';
import { secureCalls } from '../../src/tls/call-security.js';

const log = createLog({ level: 'silent', format: 'json' });
const SELF = { name: 'one', peerAddress: '127.0.0.1:1', clientAddress: '127.0.0.1:2', instance: 'i1' };
const NO_CLUSTER = { error: 'no-cluster', message: 'empty', name: 'two', peerAddress: '127.0.0.1:3', instance: 'i2' };
const NO_LEADER = JSON.stringify({ error: 'no-leader', message: 'no leader' });
/** A member that has not bootstrapped when this round begins counts as waiting. */
const LAST_ROUND = 3;

async function listen(t: TestContext, server: Server): Promise<string> {
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  t.after(() => void server.close());
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

function responding(status: number, body: string): RequestListener {
  return (_, response) => response.writeHead(status).end(body);
}

/** A server that stops listening after its first response, like a member that restarts. */
function memberThatStops(): Server {
  const server: Server = createServer((request, response) => {
    server.close();
    responding(503, NO_LEADER)(request, response);
  });
  return server;
}

function serverOf(issuer: TestCa): (listener: RequestListener) => Server {
  const { certFile, keyFile } = issuer.issue('node', 'server');
  return (listener) => createSecureServer({ cert: readFileSync(certFile), key: readFileSync(keyFile) }, listener);
}

/**
 * Starts a member whose --join leads to an empty member, and whose --join-also leads to `last`. Without `last`, --join
 * also has an address that refuses connections.
 */
async function outcome(
  t: TestContext,
  last: Server | undefined,
  options: Partial<JoinOptions> = { expect: 2 },
  serve: (listener: RequestListener) => Server = createServer,
): Promise<'bootstraps' | 'waits'> {
  const stop = new AbortController();
  let round = 0;
  const empty = serve((request, response) => {
    round += 1;
    if (round === LAST_ROUND) stop.abort();
    responding(503, JSON.stringify(NO_CLUSTER))(request, response);
  });
  const itself = serve(responding(503, JSON.stringify({ ...NO_CLUSTER, ...SELF })));
  const addresses = await Promise.all([itself, empty].map((server) => listen(t, server)));
  if (last === undefined) addresses.push(`127.0.0.1:${(await freePorts(1))[0]}`);
  const alsoAddresses = last === undefined ? [] : [await listen(t, last)];
  try {
    await joinCluster(SELF, {
      addresses,
      alsoAddresses,
      found: false,
      timeoutMs: 60_000,
      log,
      signal: stop.signal,
      ...options,
    });
    return 'bootstraps';
  } catch (error) {
    if (error !== stop.signal.reason) throw error;
    return 'waits';
  }
}

test('[M9] a member does not bootstrap while a peer that responded earlier is temporarily down', async (t) => {
  assert.equal(await outcome(t, memberThatStops()), 'waits');
  assert.equal(await outcome(t, memberThatStops(), { found: true }), 'waits');
});

test('[M9] a member does not bootstrap when a join address responds with a plain-text HTTP 4xx error', async (t) => {
  for (const status of [401, 403, 429]) {
    assert.equal(await outcome(t, createServer(responding(status, 'no'))), 'waits', String(status));
  }
  assert.equal(await outcome(t, createServer(responding(400, HTTPS_ONLY_TEXT))), 'waits');
});

test('[M9] a member does not bootstrap a new cluster when its join request to a running peer fails', async (t) => {
  const failures: readonly RequestListener[] = [responding(504, 'timed out'), ({ socket }) => socket.destroy()];
  for (const fail of failures) {
    const live = createServer((request, response) =>
      (request.url === '/livez' ? responding(200, 'ok\n') : fail)(request, response),
    );
    assert.equal(await outcome(t, live), 'waits');
  }
});

test('a bootstrapping member gets the initial member list from a peer that has no leader yet', async (t) => {
  const founders = [SELF, NO_CLUSTER].map(({ name, peerAddress, instance }) => ({ name, peerAddress, instance }));
  const leaderless = createServer((request, response) => {
    const isJoin = request.url === '/register-follower';
    responding(isJoin ? 504 : 200, JSON.stringify({ members: [], founders }))(request, response);
  });
  assert.equal(await outcome(t, leaderless), 'bootstraps');
});

const findsBackup: JoinOptions['readBackup'] = () => Promise.resolve({ kind: 'present' });

/** Returns a log that keeps its warnings. */
function keeping(warnings: string[]): typeof log {
  return Object.assign(Object.create(log) as typeof log, { warn: (_: unknown, text: string) => warnings.push(text) });
}

test('[M9] a member with --bootstrap-expect waits for every address of --join, also beyond its time limit', async (t) => {
  for (const expect of [1, 2]) assert.equal(await outcome(t, undefined, { expect, timeoutMs: 1 }), 'waits');
});

test('a member with SERVICE_RAFT_LEADER set does not restore a backup while another member is down', async (t) => {
  const warnings: string[] = [];
  const withBucket = (kind: 'present' | 'again' | 'empty'): Promise<string> => {
    const readBackup = () => Promise.resolve({ kind });
    return outcome(t, undefined, { found: true, readBackup, log: keeping(warnings) });
  };
  assert.deepEqual([await withBucket('present'), await withBucket('again')], ['waits', 'waits']);
  assert.equal(await withBucket('empty'), 'bootstraps');
  assert.equal(warnings.length, 1);
  assert.match(warnings.join(), /needs all members.*remove their addresses from --join/);
  const empty = createServer(responding(503, JSON.stringify(NO_CLUSTER)));
  assert.equal(await outcome(t, empty, { found: true, readBackup: findsBackup }), 'bootstraps');
});

test('recovery advice is logged when a backup is available but the existing cluster has no leader', async (t) => {
  const warnings: string[] = [];
  const options = { expect: 3, readBackup: findsBackup, stuckAfterMs: 0, log: keeping(warnings) };
  assert.equal(await outcome(t, createServer(responding(503, NO_LEADER)), options), 'waits');
  assert.equal(warnings.length, 1);
  assert.match(warnings.join(), /lost-majority\.md\. Only if .* move their data directories aside/);

  // An operator who looks up this warning must meet the survivor's recovery before any restore.
  const page = readFileSync(new URL('../../../../../docs/operating/restoring.md', import.meta.url), 'utf8');
  assert.match(warnings.join(), /have not accepted this member/);
  assert.match(page, /^\| `have not accepted this member`.*lost-majority\.md.* Only if .*#before-any-restore/m);
});

test('a wrong certificate brings no advice to move the data directories aside', async (t) => {
  const ca = new TestCa(t);
  const security = secureCalls(() => ({ ca: ca.pair.cert, checkServerIdentity: () => undefined }));
  const warnings: string[] = [];
  const options = { expect: 3, security, readBackup: findsBackup, stuckAfterMs: 0, log: keeping(warnings) };
  const stranger = serverOf(new TestCa(t, 'another CA'))(responding(503, NO_LEADER));
  assert.equal(await outcome(t, stranger, options, serverOf(ca)), 'waits');
  assert.deepEqual(warnings, []);
});

test('a member can bootstrap when an address of --join-also is a load balancer without backends', async (t) => {
  for (const status of [404, 502, 503]) {
    assert.equal(await outcome(t, createServer(responding(status, 'no server'))), 'bootstraps', String(status));
  }
  const closing = createTcpServer((socket) => socket.destroy());
  assert.equal(await outcome(t, closing), 'bootstraps');
});

test('[M9] a member does not bootstrap when a peer has an untrusted certificate or does not use TLS', async (t) => {
  const ca = new TestCa(t);
  const security = secureCalls(() => ({ ca: ca.pair.cert, checkServerIdentity: () => undefined }));
  const beside = (last: Server): Promise<string> => outcome(t, last, { expect: 2, security }, serverOf(ca));
  assert.equal(await beside(createTcpServer((socket) => socket.destroy())), 'bootstraps');
  assert.equal(await beside(serverOf(new TestCa(t, 'another CA'))(responding(503, NO_LEADER))), 'waits');
  assert.equal(await beside(createServer(responding(503, NO_LEADER))), 'waits');
});

test('the join timeout is extended while another member may be restoring a backup', async (t) => {
  const joined = { clusterId: 7, memberId: 8, members: [] };
  const joinAfter = async (refusal: object, restores: boolean): Promise<unknown> => {
    const readBackup = restores ? findsBackup : undefined;
    let round = 0;
    const restorer = createServer((request, response) => {
      const [status, body] = ++round < LAST_ROUND ? [503, refusal] : [200, joined];
      responding(status, JSON.stringify(body))(request, response);
    });
    // Every round ends after the deadline that it began with.
    let nowMs = 0;
    const clock = t.mock.method(performance, 'now', () => nowMs);
    restorer.on('request', () => (nowMs += 61_000));
    const addresses = [await listen(t, restorer)];
    const joining = joinCluster(SELF, { addresses, found: false, timeoutMs: 60_000, log, readBackup });
    return await joining.finally(() => clock.mock.restore());
  };
  const starting = { error: 'starting', message: 'this member is starting' };
  for (const refusal of [starting, NO_CLUSTER]) assert.deepEqual(await joinAfter(refusal, true), joined);
  await assert.rejects(joinAfter(starting, false), /could not join within/);
  await assert.rejects(joinAfter(JSON.parse(NO_LEADER) as object, true), /could not join within/);
});

const candidate = (name: string): Server =>
  createServer(responding(503, JSON.stringify({ ...NO_CLUSTER, name, instance: 'i3', isCandidate: true })));

test('[M9] when two members try to bootstrap a cluster, the member whose name sorts last backs off', async (t) => {
  for (const [name, withdraws] of [
    ['a', true],
    ['one', false],
    ['z', false],
  ] as const) {
    const onWithdrawal = t.mock.fn();
    assert.equal(await outcome(t, candidate(name), { found: true, onWithdrawal }), 'waits');
    assert.equal(onWithdrawal.mock.callCount() > 0, withdraws, name);
  }
  assert.equal(await outcome(t, candidate('z'), { expect: 2 }), 'waits');
});

test('the error for joining a leaderless cluster explains how to recover or start over', async (t) => {
  const addresses = [await listen(t, createServer(responding(503, NO_LEADER)))];
  const joining = joinCluster(SELF, { addresses, found: false, timeoutMs: 500, log });
  await assert.rejects(joining, /lost-majority\.md.*empty every data directory/);
});
