/** Tests that no stream outlives the permission or the login with which it was opened. */
import assert from 'node:assert/strict';
import { describe, it, type TestContext } from 'node:test';
import type { StateSnapshot } from '@quorate/member';
import { SERVICES } from '@quorate/proto';
import { PASSWORD, setUpAuth, type TokensByCaller } from '@quorate/testkit/servers/auth-server';
import { LEASE, LOCK_LEASE } from '@quorate/testkit/servers/permission-table';
import {
  bytes,
  call,
  DuplexCall,
  executorWith,
  JsonStream,
  type RunningEtcd,
  runEtcd,
  type TestEtcdOptions,
  WatchCall,
} from '@quorate/testkit/servers/server';

const AUTH = SERVICES['etcdserverpb.Auth'];
const ELECTION = SERVICES['v3electionpb.Election'];
const KV = SERVICES['etcdserverpb.KV'];
const KEEP_ALIVE = SERVICES['etcdserverpb.Lease'].LeaseKeepAlive;
const TOKEN_TTL_MS = 60 * 60_000;

async function start(t: TestContext, options?: TestEtcdOptions): Promise<readonly [RunningEtcd, TokensByCaller]> {
  const server = await runEtcd(t, options);
  return [server, await setUpAuth(server)];
}

/** Deletes a user before the function returns, which a member without Raft can do. */
function deleteAtOnce({ member }: RunningEtcd, user: string): void {
  const operation = { kind: 'auth', change: 'delete-user', user } as const;
  member.executor.execute({ operation, limits: undefined, author: 'system' }, () => {});
}

describe('stream authorization', () => {
  it('an Observe stream ends when its user is deleted', async (t) => {
    const [server, { root: token, reader }] = await start(t);
    const name = bytes('shared/post');
    const { leader } = await call(server, ELECTION.Campaign, { name, lease: LOCK_LEASE, value: bytes('1') }, { token });
    const observed = new JsonStream(server, '/v3/election/observe', { authorization: reader });
    observed.request.end(JSON.stringify(ELECTION.Observe.request.toJson({ name })));
    assert.ok((await observed.next()).result.kv);
    await call(server, AUTH.UserDelete, { name: 'reader' }, { token });
    await call(server, ELECTION.Proclaim, { leader, value: bytes('2') }, { token });
    assert.equal((await observed.next()).error?.message, 'etcdserver: permission denied');
    assert.equal(server.member.metrics().watchers, 0);
  });

  it('a backup stream aborts and releases its snapshot when its user is deleted', async (t) => {
    let released = 0;
    const snapshot = (): StateSnapshot => {
      let chunks = 0;
      const next = (): Uint8Array => {
        chunks += 1;
        if (chunks === 2) deleteAtOnce(server, 'outsider');
        return Uint8Array.of(chunks);
      };
      return { revision: 1, bytesEstimate: 1, next, release: () => (released += 1) };
    };
    const [server, { root, outsider }] = await start(t, {
      executor: (executor) => executorWith(executor, { snapshot }),
    });
    await call(server, AUTH.UserGrantRole, { user: 'outsider', role: 'root' }, { token: root });
    const blobs = new JsonStream(server, '/v3/maintenance/snapshot', { authorization: outsider });
    blobs.request.end('{}');
    assert.equal((await blobs.next()).result.blob, 'AQ==');
    assert.equal((await blobs.next()).error?.message, 'etcdserver: permission denied');
    assert.equal(released, 1);
  });

  it('a lease keep-alive stream ends when the password changes', async (t) => {
    const [server, { root, writer }] = await start(t);
    const renewals = new DuplexCall(server, KEEP_ALIVE, { token: writer });
    renewals.send({ ID: LEASE });
    await renewals.next();
    await call(server, AUTH.UserChangePassword, { name: 'writer', password: `new ${PASSWORD}` }, { token: root });
    renewals.send({ ID: LEASE });
    await renewals.ended();
    assert.deepEqual([renewals.error?.details, renewals.received], ['etcdserver: invalid auth token', []]);
  });

  it('a watch stream with an expired token keeps its watches, but cannot create new ones', async (t) => {
    t.mock.timers.enable({ apis: ['Date'], now: Date.now() });
    const [server, { reader }] = await start(t);
    const watching = new WatchCall(server, { token: reader });
    watching.create({ key: bytes('mine') });
    await watching.next();
    t.mock.timers.tick(TOKEN_TTL_MS + 1);
    watching.create({ key: bytes('shared') });
    assert.match((await watching.next()).cancelReason, /invalid auth token$/u);
    const { token } = await call(server, AUTH.Authenticate, { name: 'writer', password: PASSWORD });
    await call(server, KV.Put, { key: bytes('mine') }, { token });
    assert.equal((await watching.next()).events.length, 1);
    watching.stream.cancel();
  });

  it('a watch progress request is denied after the user is deleted', async (t) => {
    const [server, { reader }] = await start(t);
    const watching = new WatchCall(server, { token: reader });
    watching.create({ key: bytes('mine') });
    await watching.next();
    deleteAtOnce(server, 'reader');
    watching.send({ progressRequest: {} });
    await watching.until(() => watching.received.length > 0);
    assert.match(watching.received[0]?.cancelReason ?? '', /permission denied$/u);
    watching.stream.cancel();
  });

  it('an idle, unauthenticated watch is cancelled when authentication is enabled', async (t) => {
    const server = await runEtcd(t);
    const watching = new WatchCall(server);
    watching.create({ key: bytes('shared'), progressNotify: true });
    await watching.next();
    await setUpAuth(server);
    assert.match((await watching.next()).cancelReason, /invalid auth token$/u);
    watching.stream.cancel();
  });

  it("a stream loses no requests while the caller's password is being verified", async (t) => {
    const [server] = await start(t);
    const renewals = new DuplexCall(server, KEEP_ALIVE, { authorization: `Basic ${btoa(`writer:${PASSWORD}`)}` });
    for (const ID of [LEASE, LOCK_LEASE]) renewals.send({ ID });
    renewals.stream.end();
    await renewals.ended();
    assert.deepEqual([renewals.error, renewals.received.map(({ ID }) => ID)], [undefined, [LEASE, LOCK_LEASE]]);
  });
});
