/** Programs test an error's `code`, `kind` and `outcome`, so none of them may change by accident. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { skipWithoutEtcd } from '@quorate/testkit';
import { WITHOUT_SOCKET_FILES } from '@quorate/testkit/common/capabilities';
import { type Results, WAYS } from './failures.js';

const TABLE = readFileSync(new URL('../../test/failures.txt', import.meta.url), 'utf8');

function expectedAt(way: string): Results {
  const rows = TABLE.split(/\r?\n/).map((line) => line.split('|').map((cell) => cell.trim()));
  const own = rows.filter(([, , ways]) => ways === 'all' || ways?.split(' ').includes(way));
  return new Map(own.map(([failure = '', error = '']) => [failure, error]));
}

for (const [way, provoke] of Object.entries(WAYS)) {
  const skip = way === 'etcd' ? skipWithoutEtcd() : way === 'shared' && WITHOUT_SOCKET_FILES;
  test(`each failure has the code, kind and outcome of failures.txt: ${way}`, { skip }, async () => {
    const results: Results = new Map();
    const steps: (() => unknown)[] = [];
    try {
      await provoke(results, (step) => steps.unshift(step));
    } finally {
      for (const step of steps) await step();
    }
    assert.deepEqual(Object.fromEntries(results), Object.fromEntries(expectedAt(way)));
  });
}
