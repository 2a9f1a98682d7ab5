/** Every call by every kind of caller, over gRPC and the JSON gateway, as rights-table.ts describes it. */
import assert from 'node:assert/strict';
import { describe, it, test } from 'node:test';
import { type ServiceError, status } from '@grpc/grpc-js';
import { SERVICES } from '@quorate/proto';
import { rightOf } from '../../src/etcd/rights.js';
import { guard, PASSWORD } from './guarded-server.js';
import { CALLERS, type CallerName, isRefusal, LEASE, ROWS, refusalOf } from './rights-table.js';
import { bytes, Conversation, call, postJson, refuses, runEtcd, Watching } from './support.js';

const AUTH = SERVICES['etcdserverpb.Auth'];
const KV = SERVICES['etcdserverpb.KV'];

test('every method has a row in the table of rights, and none starts without one', async (t) => {
  const { etcd } = await runEtcd(t);
  for (const { method } of etcd.services) assert.ok(rightOf(method.path));
  assert.throws(() => rightOf('/etcdserverpb.KV/Steal'), /no row in the table of rights/u);
  const tested = new Set(ROWS.map(({ method }) => method.path));
  const untested = etcd.services.filter(({ kind, method }) => kind === 'unary' && !tested.has(method.path));
  // Tested below, or as the calls that they consist of.
  assert.deepEqual(
    untested.map(({ method }) => method.path.replace(/^.*\//, '')),
    ['AuthDisable', 'Authenticate', 'Lock', 'Unlock', 'Campaign', 'Proclaim', 'Leader', 'Resign'],
  );
});

test('every call by every caller', async (t) => {
  const server = await runEtcd(t);
  const tokens = await guard(server);
  const wrong: string[] = [];
  for (const { method, request, may, name = method.name } of ROWS) {
    for (const caller of CALLERS) {
      const expected = may.includes(caller) ? 'may' : refusalOf(caller);
      const token = tokens[caller];
      const fields: Record<string, string> = token === '' ? {} : { token };
      const overGrpc = await call(server, method as unknown as typeof KV.Range, request, fields).then(
        () => 'may',
        ({ code, details }: ServiceError) => (isRefusal(details) || code === status.INTERNAL ? details : 'may'),
      );
      if (overGrpc !== expected) wrong.push(`gRPC: ${name} by ${caller}: ${overGrpc}, expected ${expected}`);
      const json = method.request.toJson(request);
      const headers: Record<string, string> = token === '' ? {} : { authorization: token };
      const { body } = await postJson(server, method.httpPaths[0] ?? '', json, headers);
      const overJson = isRefusal(body.message) ? body.message : 'may';
      if (overJson !== expected) wrong.push(`JSON: ${name} by ${caller}: ${overJson}, expected ${expected}`);
    }
  }
  assert.deepEqual(wrong, []);
});

describe('streams', () => {
  it('watches are refused in an answer, as etcd does', async (t) => {
    const server = await runEtcd(t);
    const tokens = await guard(server);
    const expectations: readonly (readonly [CallerName, string])[] = [
      ['reader', ''],
      ['root', ''],
      ['writer', 'rpc error: code = PermissionDenied desc = etcdserver: permission denied'],
      ['stranger', 'rpc error: code = Unauthenticated desc = etcdserver: invalid auth token'],
      ['nobody', 'rpc error: code = InvalidArgument desc = etcdserver: user name is empty'],
    ];
    for (const [caller, reason] of expectations) {
      const token = tokens[caller];
      const watching = new Watching(server, token === '' ? {} : { token });
      watching.create({ key: bytes('mine') });
      const { created, canceled, cancelReason, watchId } = await watching.next();
      assert.deepEqual(
        [created, canceled, cancelReason, watchId],
        [true, reason !== '', reason, reason === '' ? 0 : -1],
      );
      watching.stream.cancel();
    }
    // GHSA-xg4h-6gfc-h4m8: an end of \0 is "to the end", not "one key".
    const greedy = new Watching(server, { token: tokens.reader });
    greedy.create({ key: bytes('mine'), rangeEnd: bytes('\0') });
    assert.equal((await greedy.next()).canceled, true);
    greedy.stream.cancel();
  });

  it('watches end when their right has gone', async (t) => {
    const server = await runEtcd(t);
    const tokens = await guard(server);
    const watching = new Watching(server, { token: tokens.reader });
    watching.create({ key: bytes('mine') });
    await watching.next();
    const put = (): Promise<unknown> => call(server, KV.Put, { key: bytes('mine') }, { token: tokens.writer });
    await call(server, AUTH.RoleAdd, { name: 'other' }, { token: tokens.root });
    await put();
    assert.equal((await watching.next()).events.length, 1);
    await call(server, AUTH.UserRevokeRole, { name: 'reader', role: 'reads' }, { token: tokens.root });
    await put();
    const { canceled, cancelReason, events } = await watching.next();
    assert.deepEqual([canceled, events.length], [true, 0]);
    assert.match(cancelReason, /permission denied$/u);
    watching.stream.cancel();
  });

  it('renewals need the right to write the keys of the lease', async (t) => {
    const server = await runEtcd(t);
    const tokens = await guard(server);
    const renewals = new Conversation(server, SERVICES['etcdserverpb.Lease'].LeaseKeepAlive, { token: tokens.writer });
    renewals.send({ ID: LEASE });
    assert.equal((await renewals.next()).TTL, 1000);
    renewals.stream.cancel();
    const refused = new Conversation(server, SERVICES['etcdserverpb.Lease'].LeaseKeepAlive, { token: tokens.reader });
    refused.send({ ID: LEASE });
    await refused.ended();
    assert.equal(refused.error?.details, 'etcdserver: permission denied');
  });
});

describe('a token', () => {
  it('ends with the password that it was issued for, and when authentication is disabled', async (t) => {
    const server = await runEtcd(t);
    const { root, writer } = await guard(server);
    const put = { key: bytes('mine'), value: bytes('1') };
    await call(server, KV.Put, put, { token: writer });
    await call(server, KV.Put, put, { authorization: `Bearer ${writer}` });
    await call(server, AUTH.UserChangePassword, { name: 'writer', password: 'another password' }, { token: root });
    await refuses(call(server, KV.Put, put, { token: writer }), 'InvalidAuthToken');
    await refuses(call(server, AUTH.Authenticate, { name: 'writer', password: PASSWORD }), 'AuthFailed');
    await refuses(call(server, AUTH.Authenticate, { name: 'unknown', password: PASSWORD }), 'AuthFailed');
    await call(server, AUTH.AuthDisable, {}, { token: root });
    await call(server, KV.Put, put);
    await call(server, AUTH.AuthEnable, {});
    await refuses(call(server, KV.Put, put, { token: root }), 'InvalidAuthToken');
  });

  it('lets nobody guess passwords quickly', async (t) => {
    const server = await runEtcd(t);
    await guard(server);
    for (let attempt = 0; attempt < 5; attempt += 1) {
      await refuses(call(server, AUTH.Authenticate, { name: 'root', password: `guess ${attempt}` }), 'AuthFailed');
    }
    await assert.rejects(call(server, AUTH.Authenticate, { name: 'root', password: PASSWORD }), {
      details: 'etcdserver: too many failed logins, try again in 1 s',
    });
  });
});
