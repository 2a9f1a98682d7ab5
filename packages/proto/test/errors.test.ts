/** Tests that the error table has the same messages and gRPC codes as etcd. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ETCD_ERRORS, etcdErrorNameOf, GRPC_CODES, httpStatusOf } from '../src/index.js';

test('every etcd error can be looked up by its message', () => {
  for (const [name, { text }] of Object.entries(ETCD_ERRORS)) assert.equal(etcdErrorNameOf(text), name);
  assert.equal(etcdErrorNameOf('etcdserver: no such error'), undefined);
});

test('the errors that clients rely on have the same message and gRPC code as in etcd', () => {
  assert.deepEqual(ETCD_ERRORS.Compacted, {
    grpcCode: 11,
    text: 'etcdserver: mvcc: required revision has been compacted',
  });
  assert.deepEqual(ETCD_ERRORS.NoSpace, { grpcCode: 8, text: 'etcdserver: mvcc: database space exceeded' });
  assert.deepEqual(ETCD_ERRORS.LeaseNotFound, { grpcCode: 5, text: 'etcdserver: requested lease not found' });
  assert.deepEqual(ETCD_ERRORS.NoLeader, { grpcCode: 14, text: 'etcdserver: no leader' });
  assert.deepEqual(ETCD_ERRORS.InvalidAuthToken, { grpcCode: 16, text: 'etcdserver: invalid auth token' });
  assert.deepEqual(ETCD_ERRORS.AuthOldRevision, { grpcCode: 3, text: 'etcdserver: revision of auth store is old' });
});

test('errors for which etcd defines no gRPC code use the code UNKNOWN', () => {
  assert.equal(ETCD_ERRORS.TooManyRequests.grpcCode, GRPC_CODES.UNKNOWN);
  assert.equal(ETCD_ERRORS.MemberNotEnoughStarted.grpcCode, GRPC_CODES.UNKNOWN);
  assert.deepEqual(ETCD_ERRORS.ElectionNotLeader, { grpcCode: 2, text: 'election: not leader' });
});

test('error messages start with "etcdserver: " except where etcd itself omits that prefix', () => {
  const bare = Object.values(ETCD_ERRORS).filter(({ text }) => !text.startsWith('etcdserver: '));
  assert.deepEqual(
    bare.map(({ text }) => text.replace(/[: ].*/, '')),
    ['RangeStream', 'RangeStream', 'auth', 'mutex', 'election', 'election', '"leader"'],
  );
});

test("each gRPC code maps to the gateway's HTTP status", () => {
  const statuses = Object.fromEntries(Object.entries(GRPC_CODES).map(([name, code]) => [name, httpStatusOf(code)]));
  assert.deepEqual(statuses, {
    OK: 200,
    CANCELED: 499,
    UNKNOWN: 500,
    INVALID_ARGUMENT: 400,
    DEADLINE_EXCEEDED: 504,
    NOT_FOUND: 404,
    ALREADY_EXISTS: 409,
    PERMISSION_DENIED: 403,
    RESOURCE_EXHAUSTED: 429,
    FAILED_PRECONDITION: 400,
    ABORTED: 409,
    OUT_OF_RANGE: 400,
    UNIMPLEMENTED: 501,
    INTERNAL: 500,
    UNAVAILABLE: 503,
    DATA_LOSS: 500,
    UNAUTHENTICATED: 401,
  });
  assert.equal(httpStatusOf(99), 500);
});
