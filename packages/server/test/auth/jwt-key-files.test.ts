/** Tests the key files of QUORATE_AUTH_TOKEN, as Windows saves them. */
import assert from 'node:assert/strict';
import { generateKeyPairSync } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { test } from 'node:test';
import { callerOptions } from '../../src/auth/caller-options.js';
import { Jwt } from '../../src/auth/jwt.js';
import type { AuthConfig } from '../../src/config/auth-settings.js';

test('JWT key files are decoded as text, but HMAC secret files are read verbatim', async (t) => {
  const dir = mkdtempSync(path.join(tmpdir(), 'quorate-jwt-'));
  t.after(() => rmSync(dir, { recursive: true }));
  const file = path.join(dir, 'key');
  const load = async (method: string, content: string | Buffer) => {
    writeFileSync(file, content);
    const { jwt } = await callerOptions({ authToken: `jwt,sign-method=${method},priv-key=${file}` } as AuthConfig);
    assert.ok(jwt !== undefined);
    return jwt;
  };
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'prime256v1' });
  const pem = String(privateKey.export({ type: 'pkcs8', format: 'pem' }));
  const marked = Buffer.from(`\ufeff${pem}`);
  const token = new Jwt(await load('ES256', marked)).issue('anna', 1) ?? '';
  assert.equal(new Jwt(await load('ES256', pem)).read(token)?.username, 'anna');
  assert.deepEqual((await load('HS256', marked)).privateKey, marked);
  await assert.rejects(load('ES256', privateKey.export({ type: 'pkcs8', format: 'der' })), /key is not in PEM format/);
  const locked = privateKey.export({ type: 'pkcs8', format: 'pem', cipher: 'aes-128-cbc', passphrase: 'secret' });
  await assert.rejects(load('ES256', locked), /key is encrypted with a passphrase/);
});
