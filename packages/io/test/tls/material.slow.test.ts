/** Tests how a port reads its TLS files: the errors for unusable ones, and the expiry that it watches. */
import assert from 'node:assert/strict';
import { createPrivateKey, generateKeyPairSync, X509Certificate } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { test } from 'node:test';
import { TestCa } from '@quorate/testkit';
import type { TlsOptions } from '../../src/interfaces/tls-options.js';
import { TlsCredentials } from '../../src/tls/credentials.js';
import { makeCertificate } from '../../src/tls/make-certificate.js';

const PEM = { type: 'pkcs8', format: 'pem' } as const;

test('the error for an unusable TLS file names the file and the cause', async (t) => {
  const ca = new TestCa(t);
  const { certFile, keyFile, cert, key } = ca.issue('a', 'server');
  const privateKey = createPrivateKey(key);
  const secret = { cipher: 'aes-256-cbc', passphrase: 'secret' };
  const list = ca.revoke();
  const rows: readonly (readonly [keyof TlsOptions, string | Buffer, string])[] = [
    ['keyFile', privateKey.export({ ...PEM, ...secret }), 'the key has a passphrase: remove it with "openssl pkey'],
    ['keyFile', privateKey.export({ ...PEM, type: 'sec1', ...secret }), 'the key has a passphrase'],
    ['keyFile', privateKey.export({ type: 'pkcs8', format: 'der' }), 'expected PEM, but found DER'],
    ['keyFile', key.slice(0, 100), 'the key is truncated or damaged'],
    ['keyFile', cert, 'expected a private key, but found a certificate'],
    ['keyFile', '', 'no PEM private key found'],
    ['certFile', new X509Certificate(cert).raw, 'expected PEM, but found DER'],
    ['certFile', Buffer.from(cert, 'utf16le'), 'the file is encoded as UTF-16'],
    ['certFile', key, 'expected a certificate, but found a private key'],
    ['caFile', new X509Certificate(ca.pair.cert).raw, 'expected PEM, but found DER'],
    ['caFile', cert.replace(/\n.{8}/, '\n'), 'the file contains a corrupt certificate'],
    ['crlFile', cert, 'not a revocation list'],
    ['optionalCrlFile', list + list.slice(0, 100), 'the file is truncated'],
  ];
  for (const [option, content, cause] of rows) {
    const file = ca.write('given', '');
    writeFileSync(file, content);
    await assert.rejects(TlsCredentials.load({ certFile, keyFile, [option]: file }), ({ message }: Error) => {
      assert.ok(message.startsWith(`${file} cannot be used: ${cause}`), message);
      return true;
    });
  }
});

test('a key whose type does not match the certificate is rejected at startup and on reload', async (t) => {
  const ca = new TestCa(t);
  const { certFile, keyFile, key } = ca.issue('a', 'server');
  const credentials = await TlsCredentials.load({ certFile, keyFile });
  t.after(() => credentials.close());
  writeFileSync(keyFile, generateKeyPairSync('ed25519').privateKey.export(PEM));
  await credentials.reload();
  assert.deepEqual([credentials.reloadFailures, credentials.server.key], [1, Buffer.from(key)]);
  await assert.rejects(TlsCredentials.load({ certFile, keyFile, caFile: ca.caFile }), {
    message: `${certFile} cannot be used with ${keyFile}: the key does not match the certificate`,
  });
});

function authority(days: number): string {
  return makeCertificate({ commonName: `CA ${days}`, use: 'ca', days }).cert;
}

test('the earliest certificate expiry date is reported, ignoring CAs that have already expired', async (t) => {
  const ca = new TestCa(t);
  const { certFile, keyFile } = ca.issue('a', 'server');
  const soon = authority(1);
  const caFile = ca.write('all', ca.pair.cert + soon + authority(-0.01));
  const credentials = await TlsCredentials.load({ certFile, keyFile, caFile });
  t.after(() => credentials.close());
  const { validFrom, validTo } = new X509Certificate(soon);
  assert.deepEqual(credentials.expiry, { file: caFile, fromMs: Date.parse(validFrom), atMs: Date.parse(validTo) });
});
