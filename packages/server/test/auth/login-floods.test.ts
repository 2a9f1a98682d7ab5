/** Wrong logins, which anyone can send, take neither the member's memory nor the logins of other addresses. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Worker } from 'node:worker_threads';
import { PasswordsBusyError } from '@quorate/io/passwords';
import { NO_AUTH } from '@quorate/state-machine';
import { CHEAP_HASH, PASSWORD } from '@quorate/testkit/servers/auth-server';
import { Callers, EMPTY_PERMISSIONS } from '../../src/auth/callers.js';

test('failed logins with long user names do not exhaust a small heap', async () => {
  const code = `
    import(${JSON.stringify(new URL('../../src/auth/failed-logins.js', import.meta.url))}).then(({ FailedLogins }) => {
      const failures = new FailedLogins();
      const nameOf = (number) => Buffer.alloc(500_000 + number, 'x').toString('latin1');
      for (let number = 0; number < 100; number += 1) failures.recordFailure(nameOf(number), 'host');
      for (let repeat = 0; repeat < 4; repeat += 1) failures.recordFailure(nameOf(0), 'host');
      require('node:worker_threads').parentPort.postMessage([0, 1].map((number) => failures.waitMs(nameOf(number), 'host') > 0));
    });`;
  const worker = new Worker(code, { eval: true, resourceLimits: { maxOldGenerationSizeMb: 24 } });
  const waits = await new Promise((resolve, reject) => worker.once('message', resolve).once('error', reject));
  assert.deepEqual(waits, [true, false]);
});

test('root can log in promptly while another address floods the server with login attempts', async () => {
  const names = ['root', ...Array.from({ length: 200 }, (_, index) => `user-${index}`)];
  const users = new Map(
    names.map((name) => [name, { name, passwordHash: CHEAP_HASH, passwordRevision: 1, roles: [] }]),
  );
  const auth = { ...NO_AUTH, isEnabled: true, tokenKey: new Uint8Array(32), users };
  const callers = new Callers(() => ({ ...EMPTY_PERMISSIONS, auth }));
  const outcomes: string[] = [];
  const logIn = async (name: string, password: string, address: string): Promise<void> => {
    const login = await callers.login(name, password, address).catch((error: unknown) => {
      assert.ok(error instanceof PasswordsBusyError);
      return { outcome: 'busy' };
    });
    outcomes.push(login.outcome);
  };
  const flood = names.slice(1).map((name, index) => logIn(name, 'wrong', `10.0.0.9:${1000 + index}`));
  await Promise.all([...flood, logIn('root', PASSWORD, '10.0.0.1:1000')]);
  const checked = outcomes.filter((outcome) => outcome !== 'busy');
  assert.deepEqual([checked.length, checked.indexOf('ok')], [128, 2]);
});
