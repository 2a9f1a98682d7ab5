/** Tests that the results of the page's calls are bounded in bytes. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runPage } from '@quorate/testkit/servers/page-calls';
import { jsonKey } from '../../src/ui/common/bytes.js';
import { encodeResult } from '../../src/ui/http/result.js';

test('encodeResult() behaves like JSON.stringify() but enforces a size limit', () => {
  const long = `\u0001${'😀'.repeat(40_000)}"`;
  const result = { long, no: undefined, list: [undefined, null, Number.NaN, {}, []], key: jsonKey('k'.repeat(2000)) };
  assert.deepEqual(JSON.parse(encodeResult(result).toString()), JSON.parse(JSON.stringify(result)));
  const unreached = { toJSON: () => assert.fail('the encoding went on') };
  assert.throws(() => encodeResult([long, unreached], 100_000), { code: 'answer-too-large' });
});

test('a key whose name exceeds the body limit of a read can be opened', async (t) => {
  const { page, store } = await runPage(t);
  const key = 'k'.repeat(1_000_000);
  await store.kv.put(key, 'v');
  assert.equal((await page.call('keys/get', { key: { base64: btoa(key) } })).found.value.text, 'v');
});

test('folder listings and history entries include fewer keys when the keys are very long', async (t) => {
  const { page, store } = await runPage(t);
  const keys = [0, 1, 2, 3, 4].map((at) => `a/${at}/${'k'.repeat(600_000)}`);
  for (const key of keys) await store.kv.put(key, 'v');
  const { children, next } = await page.call('keys/children', { prefix: 'a/', separators: ['/'] });
  assert.deepEqual([children.length, next.text === keys[2]], [2, true]);
  const operation = { kind: 'delete', key: 'a/', rangeEnd: 'a0', returnPrevious: false } as const;
  await store.servedKv(undefined).execute({ operation, limits: undefined });
  const { changes } = await page.call('keys/changes', { prefix: 'a/' });
  assert.deepEqual([changes.length, changes[0].count, changes[0].keys.length], [1, 5, 2]);
});
