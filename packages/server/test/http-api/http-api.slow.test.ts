/** Tests the HTTP API in-process, with random keys and huge bodies. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { call, entry, setUp } from './http-api-setup.js';

test('responses are valid JSON regardless of the characters in the key and value', async () => {
  const property = fc.asyncProperty(
    fc.string({ unit: 'grapheme', minLength: 1, maxLength: 20 }),
    fc.string({ unit: 'binary', maxLength: 30 }),
    async (key, value) => {
      const { api } = setUp({ keyBytesMax: 1000, valueBytesMax: 1000, keysMax: 10 });
      assert.equal((await call(api, 'POST', '/key', entry(key, value))).status, 201);
      const response = await call(api, 'GET', `/key/${encodeURIComponent(key)}`);
      assert.deepEqual(Object.entries(JSON.parse(response.body) as object), [[key, value]]);
      assert.equal(response.body, `{ ${JSON.stringify(key)} : ${JSON.stringify(value)} }`);
      assert.equal((await call(api, 'DELETE', `/key/${encodeURIComponent(key)}`)).status, 200);
    },
  );
  await fc.assert(property);
});

test('a body that is nested too deeply is rejected before parsing', async (t) => {
  const { api } = setUp();
  const parse = t.mock.method(JSON, 'parse');
  const deep = '['.repeat(2_800_000);
  for (const [method, path] of [
    ['PUT', '/key/a'],
    ['POST', '/key'],
    ['POST', '/register-follower'],
    ['POST', '/cluster/members'],
  ] as const) {
    const { status } = await call(api, method, path, deep, { accept: 'application/json' });
    assert.equal(status, 400, path);
  }
  // Large bodies take turns, so other tests in this process may parse meanwhile.
  assert.equal(parse.mock.calls.filter(({ arguments: [text] }) => text.startsWith('[[')).length, 0);
});
