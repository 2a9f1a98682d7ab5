/** Tests that a secret in the wrong option does not reach the program's log through an error. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { inspect } from 'node:util';
import { connect as connectInBrowser } from '../src/browser/index.js';
import { connect } from '../src/index.js';

const SECRET = '74120953';
const ADDRESS = 'https://127.0.0.1:1';
const WITH_LOGIN = `http://shop:${SECRET}@127.0.0.1:1`;
const PEM = `-----BEGIN PRIVATE KEY-----\n${SECRET}\n-----END PRIVATE KEY-----\n`;

for (const [mistake, call] of Object.entries({
  'a login in an address': () => connect(WITH_LOGIN),
  'a password after an address': () => connect(`127.0.0.1:1,password=${SECRET}`),
  'an address in place of a list': () => connect({ endpoints: WITH_LOGIN as never }),
  "a login in a browser's address": () => connectInBrowser(WITH_LOGIN),
  'a key in place of its file': () => connect({ endpoints: [ADDRESS], tls: { keyFile: PEM } }),
  'a key in place of the TLS options': () => connect({ endpoints: [ADDRESS], tls: PEM as never }),
  'a numeric passphrase': () => connect({ endpoints: [ADDRESS], tls: { key: PEM, passphrase: +SECRET as never } }),
})) {
  test(`the error for ${mistake} omits the secret`, async () => {
    await assert.rejects(call, (error) => {
      assert.doesNotMatch(inspect(error, { depth: 6 }), new RegExp(SECRET));
      return (error as { readonly code?: string }).code === 'invalid-argument';
    });
  });
}
