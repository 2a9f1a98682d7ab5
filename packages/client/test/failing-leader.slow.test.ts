/** Tests that a write which the leader does not serve goes to the client's home. The members are fakes. */
import assert from 'node:assert/strict';
import type { ServerHttp2Stream } from 'node:http2';
import { type TestContext, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { AuthenticateResponse, GRPC_CODES, PutResponse, StatusResponse } from '@quorate/proto';
import { REFUSAL_TRAILER } from '@quorate/proto/refusals';
import { waitUntil } from '@quorate/testkit';
import { connect } from '../src/index.js';
import { frameOf } from '../src/transport/framing.js';
import { fakeServer, isProbe, refuse, succeed } from './fake-server.js';

/** The members' ids. Each gives its id as the revision of a put. */
const [HOME, LEADER] = [1, 2];

/** Returns the member that serves a put, once the leader passes its puts to `fail`. */
async function servedAfter(
  t: TestContext,
  fail: (stream: ServerHttp2Stream, depose: () => void) => void,
  refusesStatus: (stream: ServerHttp2Stream) => boolean = () => false,
): Promise<number> {
  let [leader, isFailing] = [BigInt(LEADER), false];
  const start = async (id: number): Promise<string> => {
    const header = { clusterId: 9n, memberId: BigInt(id), revision: id, raftTerm: 1 };
    const serve = async (stream: ServerHttp2Stream, path: string): Promise<void> => {
      // The home is far away, so that a busy machine cannot make the leader look farther.
      if (id === HOME) await sleep(50);
      if (stream.destroyed || (isFailing && isProbe(path) && refusesStatus(stream))) return;
      if (isProbe(path)) succeed(stream, frameOf(StatusResponse, { header, leader, raftTerm: 1, tickets: true }));
      else if (id === LEADER && isFailing) fail(stream, () => (leader = 0n));
      else succeed(stream, frameOf(PutResponse, { header, prevKv: {} }));
    };
    const server = await fakeServer((stream, path) => void serve(stream.resume(), path), { takesRequestIds: true });
    t.after(server.stop);
    return server.endpoint;
  };
  const store = await connect([await start(HOME), await start(LEADER)]);
  t.after(() => store.close());
  await waitUntil(async () => (await store.kv.put('a', '1')).revision === LEADER, 'puts go to the leader');
  isFailing = true;
  return (await store.kv.put('a', '1')).revision;
}

for (const refusal of ['RateLimited', 'NoRoom', 'Corrupt', 'RequestTooLarge']) {
  test(`a write falls back to the preferred endpoint if the leader rejects it with ${refusal}`, async (t) => {
    const status = { 'grpc-status': GRPC_CODES.RESOURCE_EXHAUSTED, [REFUSAL_TRAILER]: refusal, 'retry-after': '3600' };
    const headers = { ':status': 200, 'content-type': 'application/grpc', ...status };
    assert.equal(await servedAfter(t, (stream) => stream.respond(headers, { endStream: true })), HOME);
  });
}

test('a write falls back to the preferred endpoint if the connection to the leader breaks', async (t) => {
  assert.equal(await servedAfter(t, (stream) => stream.session?.destroy()), HOME);
});

test('a write falls back to the preferred endpoint if the leader is partitioned but answers pings', async (t) => {
  assert.equal(await servedAfter(t, (_, depose) => depose()), HOME);
});

test('a write keeps waiting for a slow leader if the client cannot check whether the leader has changed', async (t) => {
  let waiting: ServerHttp2Stream | undefined;
  let refusals = 0;
  const header = { clusterId: 9n, memberId: BigInt(LEADER), revision: LEADER, raftTerm: 1 };
  const refusesStatus = (stream: ServerHttp2Stream): boolean => {
    refuse(stream, GRPC_CODES.RESOURCE_EXHAUSTED, 'etcdserver: too many requests');
    if (waiting !== undefined && ++refusals === 2) succeed(waiting, frameOf(PutResponse, { header, prevKv: {} }));
    return true;
  };
  assert.equal(await servedAfter(t, (stream) => (waiting = stream), refusesStatus), LEADER);
});

test('a client logs in again at its preferred endpoint when the leader rejects the auth token', async (t) => {
  t.mock.method(Math, 'random', () => 0);
  const logins: number[] = [];
  const start = async (id: number): Promise<string> => {
    const header = { clusterId: 9n, memberId: BigInt(id), revision: id, raftTerm: 1 };
    const status = { header, leader: BigInt(LEADER), raftTerm: 1, tickets: true };
    const serve = async (stream: ServerHttp2Stream, path: string, token: unknown): Promise<void> => {
      if (id === HOME) await sleep(50);
      if (stream.destroyed) return;
      if (path.endsWith('/Authenticate')) {
        succeed(stream, frameOf(AuthenticateResponse, { token: `token${logins.push(id)}` }));
      } else if (id === LEADER && token === 'token1') {
        refuse(stream, GRPC_CODES.UNAUTHENTICATED, 'etcdserver: invalid auth token');
      } else {
        succeed(stream, isProbe(path) ? frameOf(StatusResponse, status) : frameOf(PutResponse, { header, prevKv: {} }));
      }
    };
    const server = await fakeServer((stream, path, headers) => void serve(stream.resume(), path, headers['token']), {
      takesRequestIds: true,
    });
    t.after(server.stop);
    return server.endpoint;
  };
  const endpoints = [await start(HOME), await start(LEADER)];
  const store = await connect({ endpoints, auth: { user: 'ada', password: 'password' } });
  t.after(() => store.close());
  await waitUntil(async () => (await store.kv.put('a', '1')).revision === LEADER, 'puts go to the leader');
  assert.deepEqual(new Set(logins), new Set([HOME]));
});
