/** The compiler is a part of this test: programs read the password of their options as a string. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { configOf } from '../src/arguments/client-options.js';
import type { HttpOptions } from '../src/browser/index.js';
import type { ClientOptions, Credentials } from '../src/index.js';

const loginOf = (options: ClientOptions | HttpOptions): Credentials | undefined => options.auth;

test('the ClientOptions type accepts a password function only when its type parameter allows one', () => {
  const plain: ClientOptions = { endpoints: ['localhost:2379'], auth: { user: 'shop', password: 'old' } };
  const changing: ClientOptions<() => string> = { ...plain, auth: { user: 'shop', password: () => 'new' } };
  assert.deepEqual([configOf(plain).auth, configOf(changing).auth], [loginOf(plain), changing.auth]);
});
