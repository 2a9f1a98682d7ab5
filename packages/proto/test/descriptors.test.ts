/** Tests the exported tables that describe messages and methods. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  CODECS,
  METHODS_BY_HTTP_PATH,
  METHODS_BY_PATH,
  type Method,
  RangeRequest,
  RangeResponse,
  type RequestOf,
  type ResponseOf,
  SERVICES,
  type Services,
} from '../src/index.js';
import { MESSAGE_NAMES, MESSAGE_TABLE } from './arbitrary.js';

test('fields are sorted by field number, as on the wire', () => {
  for (const [name, fields] of Object.entries(MESSAGE_TABLE)) {
    const numbers = Object.values(fields).map(({ number }) => number);
    assert.deepEqual(
      numbers,
      numbers.toSorted((a, b) => a - b),
      name,
    );
    assert.equal(new Set(numbers).size, numbers.length, name);
  }
});

test('every method except RangeStream, Dispatch and the health checks has a JSON gateway route', () => {
  const without = [...METHODS_BY_PATH.values()]
    .filter(({ httpPaths }) => httpPaths.length === 0)
    .map(({ path }) => path);
  assert.deepEqual(without, [
    '/etcdserverpb.KV/RangeStream',
    '/grpc.health.v1.Health/Check',
    '/grpc.health.v1.Health/Watch',
    '/quoratepb.Queue/Dispatch',
  ]);
  const revoke = SERVICES['etcdserverpb.Lease'].LeaseRevoke;
  assert.equal(METHODS_BY_HTTP_PATH.get('/v3/lease/revoke'), revoke);
  assert.equal(METHODS_BY_HTTP_PATH.get('/v3/kv/lease/revoke'), revoke);
  const paths = [...METHODS_BY_PATH.values()].flatMap(({ httpPaths }) => httpPaths);
  assert.equal(paths.length, METHODS_BY_HTTP_PATH.size, 'no path is given twice');
  for (const path of paths) assert.match(path, /^\/v3\/[a-z/-]+$/);
});

test('CODECS lists every message by name', () => {
  for (const name of MESSAGE_NAMES) assert.equal(CODECS.get(name)?.name, name);
});

test('the TypeScript type of a method describes its request, its response and whether it streams', () => {
  const range: Method<RangeRequest, RangeResponse, 'unary'> = SERVICES['etcdserverpb.KV'].Range;
  assert.equal(range.request, RangeRequest);
  assert.equal(range.response, RangeResponse);
  const request: RequestOf<Services['etcdserverpb.KV']['Range']> = RangeRequest.create();
  const response: ResponseOf<Services['etcdserverpb.KV']['Range']> = RangeResponse.create();
  assert.equal(request.limit, 0);
  assert.deepEqual(response.kvs, []);
});
