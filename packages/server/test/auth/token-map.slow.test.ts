/** Tests that the caches of tokens stay small. */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { test } from 'node:test';
import { getHeapStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { TokenMap } from '../../src/auth/token-map.js';

setFlagsFromString('--expose-gc');
const collect = runInNewContext('gc') as () => void;

function liveBytes(): number {
  collect();
  return getHeapStatistics().used_heap_size;
}

const header = (at: number): string => Buffer.from(`${at}.`.padEnd(20_000, 'x')).toString('latin1');

test('the token cache does not keep long tokens or whole request headers in memory', () => {
  const [map, before] = [new TokenMap<number>(), liveBytes()];
  for (let at = 0; at < 1_000; at++) map.set(at % 2 === 0 ? header(at) : header(at).slice(0, 100), at);
  assert.ok(liveBytes() - before < 2_000_000);
  assert.deepEqual([map.get(header(0)), map.get(header(1).slice(0, 100)), map.get(header(1))], [0, 1, undefined]);
  assert.equal(map.get(`#${createHash('sha256').update(header(0), 'utf16le').digest('base64')}`), undefined);
});

test('the token cache evicts its oldest entries when it exceeds its count or size limit', () => {
  const map = new TokenMap<number>();
  for (let at = 0; at <= 10_000; at++) map.set(`t${at}`, at);
  assert.deepEqual([map.size, map.get('t0'), map.get('t1')], [10_000, undefined, 1]);
  const name = 'n'.repeat(getHeapStatistics().heap_size_limit / 400);
  for (const token of ['a', 'b']) map.set(token, 0, name);
  assert.deepEqual([map.size, map.get('b')], [1, 0]);
});
