/**
 * Checks servers/permission-table.ts at members whose state is not simply the cluster's: one that joins, lags, is
 * restored or is removed [P1].
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, before, describe, it, type TestContext } from 'node:test';
import { Client } from '@quorate/client';
import { type Member, type OpenOptions, open, restore } from '@quorate/member';
import { SERVICES } from '@quorate/proto';
import { freePorts, waitUntil } from '@quorate/testkit';
import {
  CHEAP_HASH,
  clientsOf,
  logIn,
  PASSWORD,
  setUpAuth,
  type TokensByCaller,
} from '@quorate/testkit/servers/auth-server';
import { PageClient } from '@quorate/testkit/servers/page-calls';
import { ProtocolClients } from '@quorate/testkit/servers/protocol-clients';
import { createLog, parseConfig, type RunningServer } from '../../../src/index.js';
import { startServer } from '../../../src/startup/serve.js';
import { CALLS } from '../../../src/ui/tables.js';
import { admittedInError, wrongAnswers } from './verdicts.js';

const AUTH = SERVICES['etcdserverpb.Auth'];
/** Long enough that a member whose entries are held back keeps its leader while a busy machine runs the table. */
const TUNING = { electionMs: 5000, requestTimeoutMs: 20_000 };

/**
 * Calls that a member answers without its leader. They change nothing, and reveal only a state that the caller was
 * allowed to see.
 */
const FROM_OLD_STATE: ReadonlySet<string> = new Set([
  'Range, serializable',
  'Txn, a comparison',
  'Watch',
  'Watch, to the end',
  'Hash',
  'HashKV',
  'AuthStatus',
  'MemberList',
  'Status',
  'GET /cluster/status',
  'Defragment',
  'Downgrade',
  // The table's requests for these are invalid, which the member notices before it asks the leader.
  'MemberUpdate',
  'MoveLeader',
  'POST /cluster/members',
  'POST /cluster/raise-revision',
  'POST /cluster/transfer-leadership',
  'GET /cluster/rotate-token-key',
]);

/** Stands in front of a member's peer port, and can hold back all that the other members send. */
class Valve {
  readonly #server = createServer((from) => this.#pass(from));
  readonly #sockets = new Set<Socket>();
  readonly #port: number;
  #isShut = false;

  constructor(port: number) {
    this.#port = port;
  }

  async listen(): Promise<string> {
    await once(this.#server.listen(0, '127.0.0.1'), 'listening');
    return `127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  set isShut(isShut: boolean) {
    this.#isShut = isShut;
    for (const socket of this.#sockets) {
      if (isShut) socket.pause();
      else socket.resume();
    }
  }

  close(): void {
    this.#server.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  #pass(from: Socket): void {
    const to = connect(this.#port, '127.0.0.1');
    this.#sockets.add(from);
    from.on('data', (bytes) => to.write(bytes));
    to.pipe(from);
    from.on('error', () => {}).on('close', () => to.destroy());
    to.on('error', () => {}).on('close', () => from.destroy());
    if (this.#isShut) from.pause();
  }
}

function clientOf(t: TestContext, { address }: RunningServer, user?: string): Client {
  const client = new Client({ endpoints: [address], ...(user && { auth: { user, password: PASSWORD } }) });
  t.after(() => client.close());
  return client;
}

/**
 * The calls of the web page that get past the guards. Calls for the status count only with `withStatus`, because they
 * need no leader.
 */
async function admittedByPage({ address }: RunningServer, token: string, withStatus: boolean): Promise<string[]> {
  const page = new PageClient(`http://${address}/ui/`, { authorization: token && `Bearer ${token}` });
  const calls = [...CALLS].filter(
    ([, { needs, purpose }]) => needs !== 'nobody' && (withStatus || purpose !== 'status'),
  );
  // An admitted call fails for its argument.
  const verdicts = await Promise.all(
    calls.map(async ([name]) => [name, await page.outcome(name, { none: 1 })] as const),
  );
  return verdicts.filter(([, outcome]) => !/^(?:401|429|503) /.test(outcome)).map(([name]) => name);
}

const isVoter = ({ member }: RunningServer): boolean => !member.executor.isLearner();

describe('permissions on members with outdated state', () => {
  const folder = mkdtempSync(path.join(tmpdir(), 'quorate-rights-'));
  const servers: RunningServer[] = [];
  let first: RunningServer;
  let second: RunningServer;
  let third: RunningServer;
  let thirdPeer: NonNullable<OpenOptions['peer']>;
  let valve: Valve;
  let tokens: TokensByCaller;

  async function serve(name: string, options: Partial<OpenOptions>): Promise<RunningServer> {
    const flags = {
      serverAddress: '127.0.0.1:0',
      raftAddress: 'unused:1',
      raftNodeId: name,
      raftStoreDir: 'unused',
      raftLeader: 'true',
    };
    const parsed = parseConfig({
      flags,
      env: { QUORATE_JOIN_TOKEN: 'the-join-token-of-this-test' },
      readFile: () => undefined,
    });
    assert.ok(parsed.ok);
    const openMember = (): Promise<Member> => open({ dir: path.join(folder, name), name, ...TUNING, ...options });
    const log = createLog({ level: 'silent', format: 'json' });
    const server = await startServer(
      { ...parsed.config, shutdownTimeoutMs: 500 },
      { openMember, openStandalone: openMember, log },
    );
    servers.push(server);
    return server;
  }

  const join: NonNullable<OpenOptions['join']> = (request) => first.member.cluster.join(request);

  /**
   * Runs the denied calls while the third member gets no entries. Lets it catch up once the calls that need no leader
   * are answered. On a busy machine, the member may have lost its leader by then.
   */
  async function admittedWhileShut(
    t: TestContext,
    callers: Parameters<typeof admittedInError>[0],
  ): Promise<{ readonly admitted: readonly string[]; readonly hadLeader: boolean }> {
    const admitted = admittedInError(callers);
    const probe = new ProtocolClients(t, { address: third.address });
    // Each round trip of the probe lets the calls, which were sent earlier, advance by a step.
    for (let step = 0; step < 10; step += 1) await probe.keyApi(['GET', '/version']);
    const hadLeader = third.member.executor.hasLeader();
    valve.isShut = false;
    return { admitted: await admitted, hadLeader };
  }

  before(async () => {
    const peer = { listen: '127.0.0.1:0' };
    first = await serve('first', { peer });
    await first.member.ready();
    second = await serve('second', { peer, join });
    await waitUntil(() => isVoter(second), 'the second member votes');
    tokens = await setUpAuth({ address: first.address, member: { executor: first.member.executor } });
    const [port = 0] = await freePorts(1);
    valve = new Valve(port);
    thirdPeer = { listen: `127.0.0.1:${port}`, advertise: await valve.listen() };
  });
  after(async () => {
    await Promise.all(servers.map((server) => server.close()));
    valve?.close();
    rmSync(folder, { recursive: true, force: true });
  });

  it('a member enforces permissions while it is joining the cluster', async (t) => {
    valve.isShut = true;
    third = await serve('third', { peer: thirdPeer, join });
    assert.equal(third.member.executor.rights().auth.isEnabled, false);
    const byPage = admittedByPage(third, '', true);
    const { admitted } = await admittedWhileShut(t, clientsOf(t, third.address, tokens));
    assert.deepEqual([...admitted, ...(await byPage)], []);
    await waitUntil(() => isVoter(third), 'the third member votes');
  });

  it('a partitioned member enforces permissions after an administrator is deleted', async (t) => {
    const { auth } = clientOf(t, first, 'root');
    const operation = { kind: 'auth', change: 'add-user', user: 'former', passwordHash: CHEAP_HASH } as const;
    await new Promise((resolve) =>
      first.member.executor.execute({ operation, limits: undefined, author: 'system' }, resolve),
    );
    await auth.grantRole('former', 'root');
    const { token } = await clientOf(t, third).call(AUTH.Authenticate, { name: 'former', password: PASSWORD });
    valve.isShut = true;
    await auth.deleteUser('former');
    const former = new ProtocolClients(t, { address: third.address, token });
    const byPage = admittedByPage(third, token, false);
    const { admitted, hadLeader } = await admittedWhileShut(t, new Map([['former', former]]));
    assert.deepEqual(await byPage, []);
    // A member without a leader gives a backup on its old permissions, because it may be the survivor of a lost
    // majority.
    const isRecovery = (name: string): boolean => name === 'Snapshot' && !hadLeader;
    assert.deepEqual(
      admitted.filter((name) => !FROM_OLD_STATE.has(name) && !isRecovery(name)),
      [],
    );
  });

  it('a member enforces permissions after it is restored from a backup', async (t) => {
    const snapshot = first.member.executor.snapshot();
    const source: Uint8Array[] = [];
    for (let piece = snapshot.next(); piece !== undefined; piece = snapshot.next()) source.push(piece.slice());
    await restore({ source, dir: path.join(folder, 'restored'), name: 'restored' });
    const restored = await serve('restored', {});
    const own = await logIn(clientOf(t, restored), tokens.root);
    assert.deepEqual(await wrongAnswers(clientsOf(t, restored.address, own)), []);
  });

  it('a removed member still enforces permissions after it restarts', async (t) => {
    const { id } = third.member.cluster.status();
    await third.close();
    await first.member.cluster.remove(id);
    await Promise.all([first.close(), second.close()]);
    const removed = await serve('third', { peer: thirdPeer, electionMs: 200, heartbeatMs: 20 });
    const byPage = admittedByPage(removed, tokens.root, false);
    assert.deepEqual([...(await admittedInError(clientsOf(t, removed.address, tokens))), ...(await byPage)], []);
  });
});
