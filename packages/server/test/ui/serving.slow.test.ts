/** Serves the web UI's files, which need the bundler. */
import assert from 'node:assert/strict';
import { buffer } from 'node:stream/consumers';
import { test } from 'node:test';
import { brotliDecompressSync, gunzipSync } from 'node:zlib';
import { runPage } from '@quorate/testkit/servers/page-calls';
import { configOf } from './serving-setup.js';

test('static files are served with the correct compression and caching headers', async (t) => {
  const { page } = await runPage(t);
  const { headers, body } = await page.fetch('GET', './?any');
  assert.match(
    String(headers['content-security-policy']),
    /^default-src 'none'; script-src 'self'; .*frame-ancestors 'none'$/,
  );
  assert.deepEqual([headers['cache-control'], headers['content-encoding']], ['no-cache', undefined]);
  for (const [accepted, encoding, unpack] of [
    ['gzip, deflate, br', 'br', brotliDecompressSync],
    ['br;q=0, gzip', 'gzip', gunzipSync],
  ] as const) {
    const response = await page.with({ 'accept-encoding': accepted }).open('GET', './');
    assert.deepEqual(
      [response.headers['content-encoding'], unpack(await buffer(response)).toString()],
      [encoding, body],
    );
  }
  const script = await page.fetch('HEAD', /src="([^"]+\.js)"/.exec(body)?.[1] ?? '');
  assert.match(
    `${script.status} ${script.headers['content-type']} ${script.headers['cache-control']}`,
    /^200 text\/javascript.*immutable$/,
  );
  for (const path of ['constructor', '..%2Fpackage.json']) assert.equal((await page.fetch('GET', path)).status, 404);
  assert.equal((await page.fetch('POST', './')).status, 405);
});

test('QUORATE_UI_FRAME_ANCESTORS accepts only valid origins', async (t) => {
  const { page } = await runPage(t, {
    env: { QUORATE_UI_FRAME_ANCESTORS: 'https://a.example/, https://*.b.example:8443' },
  });
  const { headers } = await page.fetch('GET', './');
  assert.match(
    String(headers['content-security-policy']),
    /; frame-ancestors https:\/\/a\.example https:\/\/\*\.b\.example:8443$/,
  );
  for (const wrong of ['*', 'https://a.example;script-src', 'a.example']) {
    assert.equal(configOf({ QUORATE_UI_FRAME_ANCESTORS: wrong }).ok, false, wrong);
  }
});
