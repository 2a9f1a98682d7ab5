/** The cache of passwords and shared checks let nobody past the throttle or the rate limit. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SERVICES } from '@quorate/proto';
import { NO_AUTH } from '@quorate/state-machine';
import { CHEAP_HASH, PASSWORD, setUpAuth } from '@quorate/testkit/servers/auth-server';
import { bytes, call, runEtcd } from '@quorate/testkit/servers/server';
import { Callers, EMPTY_PERMISSIONS } from '../../src/auth/callers.js';
import { RequestLimits } from '../../src/auth/request-limits.js';

const HERE = '10.0.0.1:1';

const basic = (name: string, password: string): string => `Basic ${btoa(`${name}:${password}`)}`;

function annasCallers(): Callers {
  const users = new Map([['anna', { name: 'anna', passwordHash: CHEAP_HASH, passwordRevision: 1, roles: [] }]]);
  return new Callers(() => ({ ...EMPTY_PERMISSIONS, auth: { ...NO_AUTH, isEnabled: true, users } }));
}

/** Treats a request as the gates do. */
async function ask(callers: Callers, password: string, address: string, isWanted = true): Promise<string> {
  const authorization = basic('anna', password);
  if (callers.identify({ authorization, certificateName: undefined }, address) !== 'unchecked') return 'ok';
  const checked = callers.check(authorization, address, true, () => isWanted);
  return (await checked.catch(() => ({ outcome: 'busy' }))).outcome;
}

test('concurrent logins with identical credentials share one password check, even from different addresses', async () => {
  const callers = annasCallers();
  const asked = Array.from({ length: 400 }, (_, index) => ask(callers, PASSWORD, `10.0.0.${index % 200}:1`));
  assert.deepEqual(new Set(await Promise.all(asked)), new Set(['ok']));
});

test('a repeated wrong password counts as a single failed login', async () => {
  const callers = annasCallers();
  const outcomes = await Promise.all(Array.from({ length: 7 }, () => ask(callers, 'old', HERE)));
  for (let round = 0; round < 30; round += 1) outcomes.push(await ask(callers, round % 2 ? 'old' : 'older', HERE));
  assert.deepEqual(new Set(outcomes), new Set(['refused']));
  assert.equal(await ask(callers, PASSWORD, HERE), 'ok');
});

test('repeating a wrong password neither allows extra guesses nor shortens the backoff', async (t) => {
  t.mock.timers.enable({ apis: ['Date'], now: 0 });
  const callers = annasCallers();
  const guessedAt: number[] = [];
  for (let second = 0; second < 40; second += 1) {
    while ((await ask(callers, `guess ${guessedAt.length}`, HERE)) === 'refused') {
      guessedAt.push(second);
      await ask(callers, 'guess 0', HERE);
    }
    assert.deepEqual([await ask(callers, 'guess 0', HERE), await ask(callers, PASSWORD, HERE)], ['wait', 'wait']);
    t.mock.timers.tick(1_000);
  }
  assert.deepEqual(guessedAt, [0, 0, 0, 0, 0, 1, 3, 7, 15, 31]);
});

test("requests that share a password check each count against the user's rate limit", async () => {
  const callers = annasCallers();
  const limits = new RequestLimits(callers, { perUser: 3, perAddress: undefined }, () => 0);
  const outcomes = await Promise.all(Array.from({ length: 5 }, () => ask(callers, PASSWORD, HERE)));
  assert.deepEqual([outcomes, limits.refused.user], [['ok', 'ok', 'ok', 'limited', 'limited'], 2]);
});

test('the backoff after failed logins also applies to a correct password that is cached', async () => {
  for (const isWanted of [true, false]) {
    const callers = annasCallers();
    assert.equal(await ask(callers, PASSWORD, HERE), 'ok');
    const guesses = Array.from({ length: 200 }, (_, index) => ask(callers, `guess ${index}`, HERE, isWanted));
    const outcomes = await Promise.all([...guesses, ask(callers, PASSWORD, HERE)]);
    assert.deepEqual(new Set(outcomes.slice(5)), new Set(['wait']));
    assert.equal(await ask(callers, PASSWORD, '10.0.0.2:1'), 'ok');
  }
});

test('queued password guesses are processed in linear time', async (t) => {
  const callers = annasCallers();
  const reads = t.mock.method(Map.prototype, 'get');
  await Promise.all(Array.from({ length: 300 }, (_, index) => ask(callers, `guess ${index}`, HERE)));
  reads.mock.restore();
  assert.ok(reads.mock.callCount() < 300 * 30, String(reads.mock.callCount()));
});

test('rate limit responses cannot be used to bypass the limit on password guesses', async () => {
  const callers = annasCallers();
  assert.equal(await ask(callers, PASSWORD, HERE), 'ok');
  const limits = new RequestLimits(callers, { perUser: 1, perAddress: undefined }, () => 0);
  const isLimited = (password: string): boolean =>
    limits.refuseFor({ authorization: basic('anna', password), certificateName: undefined }, HERE) !== undefined;
  assert.deepEqual([isLimited(PASSWORD), isLimited(PASSWORD)], [false, true]);
  for (let guess = 0; guess < 5; guess += 1) isLimited(`guess ${guess}`);
  assert.equal(isLimited(PASSWORD), false);
});

test('rate limits and login throttling apply to Basic auth on every protocol', async (t) => {
  const server = await runEtcd(t, {
    limits: (callers) => new RequestLimits(callers, { perUser: 3, perAddress: undefined }, () => 0),
  });
  await setUpAuth(server);
  // The clock stands still, so that the throttle lasts.
  const nowMs = Date.now();
  t.mock.method(Date, 'now', () => nowMs);
  const http = async (path: string, authorization: string, body?: string): Promise<string> => {
    const init = { headers: { authorization }, ...(body !== undefined && { method: 'POST', body }) };
    return await (await fetch(`http://${server.address}${path}`, init)).text();
  };
  const protocols: Record<string, (authorization: string) => Promise<string>> = {
    reader: (authorization) => http('/key/shared', authorization),
    writer: (authorization) => http('/v3/kv/range', authorization, '{"key":"c2hhcmVk"}'),
    root: (token) =>
      call(server, SERVICES['etcdserverpb.KV'].Range, { key: bytes('shared') }, { token }).then(() => '', String),
  };
  for (const [name, read] of Object.entries(protocols)) {
    const burst = await Promise.all(Array.from({ length: 10 }, () => read(basic(name, PASSWORD))));
    assert.ok(burst.filter((text) => text.includes('too many requests')).length >= 7, name);
    for (let guess = 0; guess < 20; guess += 1) {
      if ((await read(basic(name, `guess ${guess}`))).includes('failed logins')) break;
    }
    const wrong = await read(basic(name, 'wrong'));
    assert.match(wrong, /too many failed logins/);
    assert.equal(await read(basic(name, PASSWORD)), wrong);
  }
});

test('a flood of very long passwords from one address does not block logins from other addresses', async () => {
  const callers = annasCallers();
  const flood = Array.from({ length: 20 }, (_, index) => ask(callers, `${index}`.padEnd(1_000_000), HERE));
  assert.equal(await ask(callers, PASSWORD, '10.0.0.2:1'), 'ok');
  assert.equal((await Promise.all(flood)).filter((outcome) => outcome === 'busy').length, 16);
});
