/** Tests the passwords that cross to and from etcd. */
import assert from 'node:assert/strict';
import { createRequire } from 'node:module';
import { test } from 'node:test';
import { hashPassword, verifyPassword } from '../../src/passwords/passwords.js';

test('bcrypt verifies passwords correctly without blocking the main thread', async () => {
  for (const password of ['', 'pässword', 'a\0b', 'x'.repeat(72)]) {
    const hash = await hashPassword(password, 4);
    assert.match(hash, /^\$2a\$04\$.{53}$/);
    assert.deepEqual([await verifyPassword(password, hash), await verifyPassword(`y${password}`, hash)], [true, false]);
  }
  const require = createRequire(import.meta.url);
  assert.equal(require.cache[require.resolve('bcryptjs')], undefined);
});

test('a password that bcrypt would truncate is hashed with scrypt', async () => {
  const hash = await hashPassword('x'.repeat(73), 4);
  assert.match(hash, /^scrypt\$/);
  assert.equal(await verifyPassword('x'.repeat(72), hash), false);
});

test('password verification fails if the hash is malformed or too expensive to compute', async () => {
  const hash = await hashPassword('a', 4);
  for (const other of [hash.replace('$04$', '$31$'), hash.replace('$04$', '$00$'), hash.slice(0, -1), `${hash}x`]) {
    assert.equal(await verifyPassword('a', other), false);
  }
});
