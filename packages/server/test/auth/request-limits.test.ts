/** Tests rate limits per user and per address over every protocol, including the suggested retry delay. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SERVICES } from '@quorate/proto';
import { setUpAuth } from '@quorate/testkit/servers/auth-server';
import { bytes, call, runEtcd } from '@quorate/testkit/servers/server';
import { Callers, EMPTY_PERMISSIONS } from '../../src/auth/callers.js';
import { RequestLimits } from '../../src/auth/request-limits.js';
import { LIMIT_ROWS } from '../../src/metrics/limits.js';
import { metricsOf } from '../../src/metrics/scraped.js';

const RANGE = SERVICES['etcdserverpb.KV'].Range;
const NOBODY = { authorization: undefined, certificateName: undefined };

test("the per-address rate limit allows a burst of one second's worth of requests", () => {
  let nowMs = 5000;
  const limits = new RequestLimits(
    new Callers(() => EMPTY_PERMISSIONS),
    { perUser: undefined, perAddress: 4 },
    () => nowMs,
  );
  const ask = (host: string): number | undefined => limits.refuseFor(NOBODY, `${host}:1234`);
  const answers = Array.from({ length: 6 }, () => ask('10.0.0.1'));
  assert.deepEqual(answers, [undefined, undefined, undefined, undefined, 250, 250]);
  assert.equal(ask('::1'), undefined);
  nowMs += 249;
  assert.equal(ask('10.0.0.1'), 1);
  nowMs += 1;
  assert.deepEqual([ask('10.0.0.1'), ask('10.0.0.1')], [undefined, 250]);
  nowMs += 60_000;
  assert.equal(Array.from({ length: 9 }, () => ask('10.0.0.1')).filter((one) => one === undefined).length, 4);
});

test('the rate limiter admits exactly the configured number of requests, without rounding errors', () => {
  for (const perAddress of [1, 3, 6, 7, 11, 700]) {
    for (const nowMs of [0, 1234.567, 98_765_432.1, 7_654_321.123_456]) {
      const limits = new RequestLimits(
        new Callers(() => EMPTY_PERMISSIONS),
        { perUser: undefined, perAddress },
        () => nowMs,
      );
      let count = 0;
      while (limits.refuseFor(NOBODY, '10.0.0.1:1') === undefined) count += 1;
      assert.equal(count, perAddress, `at ${nowMs} ms`);
    }
  }
});

test('a user over the rate limit is rejected on every protocol without affecting other users', async (t) => {
  let limits: RequestLimits | undefined;
  let nowMs = 0;
  const server = await runEtcd(t, {
    limits: (callers) => (limits = new RequestLimits(callers, { perUser: 2, perAddress: undefined }, () => nowMs)),
  });
  const tokens = await setUpAuth(server);
  const read = (token: string): Promise<unknown> => call(server, RANGE, { key: bytes('mine') }, { token });
  for (const protocol of ['first', 'second']) assert.ok(await read(tokens.reader), protocol);
  const refused = await read(tokens.reader).catch((error: unknown) => error);
  const { code, details, metadata } = refused as {
    code: number;
    details: string;
    metadata: { get(name: string): unknown[] };
  };
  assert.deepEqual([code, details, metadata.get('retry-after')], [8, 'etcdserver: too many requests', ['1']]);
  const headers = { authorization: tokens.reader };
  const overHttp = [
    await fetch(`http://${server.address}/key/mine`, { headers }),
    await fetch(`http://${server.address}/v3/kv/range`, { method: 'POST', headers, body: '{"key":"bWluZQ=="}' }),
  ];
  for (const response of overHttp) {
    assert.deepEqual([response.status, response.headers.get('retry-after')], [429, '1'], await response.text());
  }
  assert.equal((await fetch(`http://${server.address}/health`, { headers })).status, 200);
  assert.ok(await read(tokens.root));
  const [metric] = metricsOf(LIMIT_ROWS, () => limits);
  assert.match(metric?.() ?? '', /^quorate_requests_refused_total\{limit="user"\} 3$/m);
  nowMs += 500;
  assert.ok(await read(tokens.reader));
});
