/** Tests how `/metrics` reports calls to the etcd services. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect } from 'node:http2';
import { test } from 'node:test';
import { SERVICES } from '@quorate/proto';
import {
  assertEtcdError,
  base64,
  bytes,
  call,
  executorWith,
  JsonStream,
  postJson,
  runEtcd,
  until,
  WatchCall,
} from '@quorate/testkit/servers/server';
import { Metrics } from '../../src/metrics/metrics.js';

const same = (message: Buffer): Buffer => message;

test('metrics count gRPC and JSON calls by method and code, as well as open watch streams', async (t) => {
  const server = await runEtcd(t);
  const metrics = new Metrics(() => server.member, { process: false });
  metrics.addCalls(server.etcd);
  const { Put, Range } = SERVICES['etcdserverpb.KV'];
  await call(server, Put, { key: bytes('a') });
  await postJson(server, '/v3/kv/put', { key: base64('a') });
  await assertEtcdError(call(server, Range, {}), 'EmptyKey');
  await postJson(server, '/v3/kv/range', {});
  await call(server, SERVICES['etcdserverpb.Lease'].LeaseGrant, { TTL: 10 });
  const watching = new WatchCall(server);
  watching.create({ key: bytes('a') });
  await watching.next();
  const json = new JsonStream(server, '/v3/watch');
  json.send({ create_request: { key: base64('a') } });
  await json.next();
  const shows = async (lines: readonly string[]): Promise<void> => {
    const text = await metrics.render();
    for (const line of lines) assert.ok(text.split('\n').includes(line), `${line}\nis not in\n${text}`);
  };
  const put = 'grpc_type="unary",grpc_service="etcdserverpb.KV",grpc_method="Put"';
  const range = 'grpc_type="unary",grpc_service="etcdserverpb.KV",grpc_method="Range"';
  const watch = 'grpc_type="bidi_stream",grpc_service="etcdserverpb.Watch",grpc_method="Watch"';
  await shows([
    `grpc_server_started_total{${put}} 2`,
    `grpc_server_handled_total{${put},grpc_code="OK"} 2`,
    `grpc_server_handled_total{${range},grpc_code="OK"} 0`,
    `grpc_server_handled_total{${range},grpc_code="Unavailable"} 0`,
    `grpc_server_handling_seconds_count{${range}} 2`,
    `grpc_server_handling_seconds_bucket{le="+Inf",${put}} 2`,
    `grpc_server_msg_received_total{${watch}} 2`,
    `grpc_server_msg_sent_total{${watch}} 2`,
    `grpc_server_msg_sent_total{${range}} 0`,
    'etcd_server_request_duration_seconds_count{type="Put",success="true"} 2',
    'etcd_server_request_duration_seconds_count{type="Range",success="false"} 2',
    'etcd_server_range_duration_seconds_count{success="false"} 2',
    `grpc_server_handled_total{${range},grpc_code="InvalidArgument"} 2`,
    `grpc_server_started_total{${watch}} 2`,
    'etcd_server_client_requests_total{type="unary",client_api_version="unknown"} 5',
    'etcd_server_client_requests_total{type="stream",client_api_version="unknown"} 2',
    'etcd_debugging_mvcc_watch_stream_total 2',
    'etcd_debugging_mvcc_watcher_total 2',
    'etcd_debugging_lease_granted_total 1',
    'etcd_mvcc_put_total 2',
    'etcd_cluster_version{cluster_version="3.7"} 1',
  ]);
  assert.match(await metrics.render(), /^etcd_network_client_grpc_received_bytes_total [1-9]/m);
  watching.stream.cancel();
  json.request.destroy();
  await until(() => server.member.metrics().watchers === 0);
  await shows([
    'etcd_debugging_mvcc_watch_stream_total 0',
    `grpc_server_handled_total{${watch},grpc_code="Canceled"} 2`,
  ]);
});

test('a call that times out is counted as DeadlineExceeded', async (t) => {
  const reads: (() => void)[] = [];
  const server = await runEtcd(t, {
    executor: (executor) =>
      executorWith(executor, { read: (consistency, done) => reads.push(() => executor.read(consistency, done)) }),
  });
  const { Range } = SERVICES['etcdserverpb.KV'];
  const metrics = new Metrics(() => server.member, { process: false });
  metrics.addCalls(server.etcd);
  // Use a raw HTTP/2 client, so that only the server enforces the deadline.
  const client = connect(`http://${server.address}`);
  const stream = client.request({
    ':method': 'POST',
    ':path': Range.path,
    'content-type': 'application/grpc',
    te: 'trailers',
    'grpc-timeout': '20m',
  });
  const request = Range.request.encode({ key: bytes('a') });
  stream.end(Buffer.concat([Buffer.of(0, 0, 0, 0, request.length), request]));
  const [headers] = (await once(stream, 'response')) as [Readonly<Record<string, string>>];
  stream.resume();
  const [trailers] =
    headers['grpc-status'] === undefined ? ((await once(stream, 'trailers')) as [typeof headers]) : [headers];
  assert.equal(trailers['grpc-status'], '4');
  client.destroy();
  await postJson(server, '/v3/kv/range', { key: base64('a') }, { 'grpc-timeout': '20m' });
  await until(() => reads.length === 2);
  for (const read of reads) read();
  const counted = (await metrics.render()).split('\n').filter((line) => /handled_total.*"Range".*[1-9]$/.test(line));
  assert.deepEqual(
    counted.map((line) => line.replace(/.*grpc_code=/, '')),
    ['"DeadlineExceeded"} 2'],
  );
});

test('calls are counted by client version, with a bounded number of label values', async (t) => {
  const server = await runEtcd(t);
  const metrics = new Metrics(() => server.member, { process: false });
  metrics.addCalls(server.etcd);
  const { Put } = SERVICES['etcdserverpb.KV'];
  for (const version of ['3.7', '3.6', '3.7', 'a"b', ...Array.from({ length: 50 }, (_, i) => `x${i}`)]) {
    await call(server, Put, { key: bytes('a') }, { 'client-api-version': version });
  }
  const lines = (await metrics.render()).split('\n').filter((line) => line.startsWith('etcd_server_client_requests'));
  assert.ok(lines.includes('etcd_server_client_requests_total{type="unary",client_api_version="3.7"} 2'));
  const ofUnary = lines.filter((line) => line.includes('unary'));
  assert.equal(ofUnary.length, 32);
  assert.equal(
    ofUnary.reduce((sum, line) => sum + Number(line.split(' ').at(-1)), 0),
    54,
  );
});

test('cancelled Lock and Campaign calls are counted', async (t) => {
  const server = await runEtcd(t);
  const metrics = new Metrics(() => server.member, { process: false });
  metrics.addCalls(server.etcd);
  const { Lock } = SERVICES['v3lockpb.Lock'];
  const { Campaign } = SERVICES['v3electionpb.Election'];
  await call(server, Lock, { name: bytes('lock') });
  await call(server, Campaign, { name: bytes('election') });
  for (const [path, request] of [
    [Lock.path, Lock.request.encode({ name: bytes('lock') })],
    [Campaign.path, Campaign.request.encode({ name: bytes('election') })],
  ] as const) {
    const waiting = server.client.makeUnaryRequest(path, same, same, Buffer.from(request), () => {});
    await until(() => server.member.cluster.status().keys === 3);
    waiting.cancel();
    await until(() => server.member.cluster.status().keys === 2);
  }
  await until(() => server.etcd.counts.all().every(({ open }) => open === 0));
  const text = await metrics.render();
  assert.match(text, /grpc_method="Lock",grpc_code="Canceled"} 1/);
  assert.match(text, /grpc_method="Campaign",grpc_code="Canceled"} 1/);
});

test('health checks are counted like other calls', async (t) => {
  const server = await runEtcd(t);
  const metrics = new Metrics(() => server.member, { process: false });
  metrics.addCalls(server.etcd);
  const check = (service: string): Promise<void> =>
    new Promise((resolve) => {
      const request = Buffer.concat([Buffer.of(0x0a, service.length), Buffer.from(service)]);
      server.client.makeUnaryRequest('/grpc.health.v1.Health/Check', same, same, request, () => resolve());
    });
  await check('');
  await check('unknown');
  const text = await metrics.render();
  assert.match(text, /grpc_service="grpc.health.v1.Health",grpc_method="Check",grpc_code="OK"} 1/);
  assert.match(text, /grpc_service="grpc.health.v1.Health",grpc_method="Check",grpc_code="NotFound"} 1/);
  assert.match(text, /grpc_service="grpc.health.v1.Health",grpc_method="Watch",grpc_code="OK"} 0/);
});

test('call durations stay correct when a test tool replaces the global `performance` object', async (t) => {
  const server = await runEtcd(t);
  const metrics = new Metrics(() => server.member, { process: false });
  metrics.addCalls(server.etcd);
  const real = performance;
  const hourMs = 3_600_000;
  Object.assign(globalThis, { performance: { now: () => real.now() + hourMs } });
  try {
    await call(server, SERVICES['etcdserverpb.KV'].Put, { key: bytes('a') });
    await postJson(server, '/v3/kv/put', { key: base64('a') });
  } finally {
    Object.assign(globalThis, { performance: real });
  }
  const seconds = Number(/^grpc_server_handling_seconds_sum\{.*"Put"\} (.+)$/m.exec(await metrics.render())?.[1]);
  assert.ok(seconds > 0 && seconds < 60, `two puts took ${seconds} s`);
});
