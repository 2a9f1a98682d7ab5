/** Tests what a member spends on JSON Web Tokens that it refuses, and which keys it refuses. */
import assert from 'node:assert/strict';
import crypto, { generateKeyPairSync } from 'node:crypto';
import { syncBuiltinESMExports } from 'node:module';
import { test } from 'node:test';
import { Jwt } from '../../src/auth/jwt.js';

function keys() {
  const { publicKey, privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  return {
    publicKey: Buffer.from(publicKey.export({ type: 'spki', format: 'pem' })),
    privateKey: Buffer.from(privateKey.export({ type: 'pkcs8', format: 'pem' })),
  };
}

test('the result of verifying an expired or wrongly signed token is cached', (t) => {
  const own = { method: 'ES256', ttlMs: 60_000, ...keys() };
  const jwt = new Jwt(own);
  const issuers = [new Jwt({ ...own, ttlMs: -5_000 }), new Jwt({ ...own, ...keys() }), jwt];
  const tokens = issuers.map((issuer) => issuer.issue('anna', 1) ?? '');
  const { mock } = t.mock.method(crypto, 'verify');
  syncBuiltinESMExports();
  const outcomes = tokens.map((token) => [[jwt.read(token), jwt.read(token)].filter(Boolean).length, mock.callCount()]);
  mock.restore();
  syncBuiltinESMExports();
  assert.deepEqual(outcomes, [
    [0, 1],
    [0, 2],
    [2, 3],
  ]);
});

test('a JWT with an invalid signature is not parsed', (t) => {
  const [jwt, other] = [keys(), keys()].map((pair) => new Jwt({ method: 'ES256', ttlMs: 60_000, ...pair }));
  const { mock } = t.mock.method(JSON, 'parse');
  assert.deepEqual([jwt?.read(other?.issue('anna', 1) ?? ''), mock.callCount()], [undefined, 0]);
});

test('a public key is rejected as an HMAC secret', () => {
  const options = { method: 'HS256', ttlMs: 60_000, publicKey: keys().publicKey, privateKey: undefined };
  assert.throws(() => new Jwt(options), /a public key, which would let anyone sign tokens/);
});
