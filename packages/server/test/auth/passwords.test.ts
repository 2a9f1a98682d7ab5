/** Tests the minimum password length, and the queue that keeps password hashing from blocking log writes. */
import assert from 'node:assert/strict';
import { createHook } from 'node:async_hooks';
import { test } from 'node:test';
import { hashPassword, PasswordsBusyError, verifyPassword } from '@quorate/io/passwords';
import { CHEAP_HASH, PASSWORD } from '@quorate/testkit/servers/auth-server';
import { CALLER_DEFAULTS, Callers, EMPTY_PERMISSIONS } from '../../src/auth/callers.js';

test('passwords are hashed one at a time, off the main thread', async (t) => {
  const running = new Set<number>();
  const counts: number[] = [];
  const hook = createHook({
    init: (id, type) => {
      if (type === 'SCRYPTREQUEST') counts.push(running.add(id).size);
    },
    before: (id) => void running.delete(id),
  }).enable();
  t.after(() => hook.disable());
  const [isRight, , isWrongRight] = await Promise.all([
    verifyPassword(PASSWORD, CHEAP_HASH),
    hashPassword(PASSWORD),
    verifyPassword('wrong', CHEAP_HASH),
  ]);
  assert.deepEqual([isRight, isWrongRight, counts], [true, false, [1, 1, 1]]);
});

test('new password checks are rejected while the hashing queue is full', async () => {
  const queued = Array.from({ length: 128 }, () => verifyPassword(PASSWORD, CHEAP_HASH));
  await assert.rejects(verifyPassword(PASSWORD, CHEAP_HASH), PasswordsBusyError);
  await Promise.all(queued);
  assert.equal(await verifyPassword(PASSWORD, CHEAP_HASH), true);
});

test('the minimum password length can be raised', async () => {
  const callers = new Callers(() => EMPTY_PERMISSIONS, { ...CALLER_DEFAULTS, passwordBytesMin: 30 });
  assert.deepEqual(await callers.hashOf(PASSWORD), {
    refusal: 'the password is too short: it must be at least 30 bytes',
  });
});
