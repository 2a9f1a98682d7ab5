/** Tests that a call refuses an argument which it would ignore, and none that its type allows. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { testStore } from '@quorate/member/test-store';

type Call = (...given: unknown[]) => unknown;

const call = async (target: object, method: string, ...given: unknown[]): Promise<unknown> =>
  await (Reflect.get(target, method) as Call).apply(target, given);

test('an extra argument is refused, with advice for the usual mistakes', async () => {
  const store = testStore();
  await assert.rejects(call(store, 'txn', String), { kind: 'invalid', message: /takes no argument.*transact\(\)/ });
  await assert.rejects(call(store, 'watch', {}, String), /at most one argument.*for await/);
  await assert.rejects(call(store.memo('m/', { bytesMax: 4_096 }), 'get', 'a', String, 1), /at most 2 arguments/);
  await assert.rejects(call(store, 'lock', 'a', {}, String, 1), /at most 3 arguments/);
  await call(store.kv, 'delete', 'a', undefined, undefined);
});

test('each method that counts its arguments has as many parameters as its type', async () => {
  const store = testStore();
  const report = readFileSync(new URL('../../../../../tools/api-report/index.txt', import.meta.url), 'utf8');
  const targets = {
    Store: store,
    Kv: store.kv,
    Leases: store.leases,
    Txn: store.txn(),
    Value: store.value('v'),
    Queue: store.queue('q'),
    Channel: store.channel('c'),
    Schedule: store.scheduled('s'),
    Memo: store.memo('m/', { bytesMax: 4_096 }),
  };
  let checked = 0;
  for (const [, type = '', name = '', signature = ''] of report.matchAll(/^(\w+)\.(\w+): ([<(].*)$/gm)) {
    const method: unknown = Reflect.get(Reflect.get(targets, type) ?? {}, name);
    if (typeof method !== 'function' || name === 'constructor' || !String(method).startsWith('function traced')) {
      continue;
    }
    // Only the commas of the outermost parentheses separate parameters.
    let [depth, count] = [0, 0];
    for (const [token] of signature.replaceAll('=>', '').matchAll(/\(\)|[(){}<>[\],]/g)) {
      if ('({<['.includes(token)) count = ++depth === 1 && token === '(' ? 1 : count;
      else if (')}>]'.includes(token)) depth -= 1;
      else if (token === ',' && depth === 1 && count > 0) count += 1;
      if (depth === 0 && token.endsWith(')')) break;
    }
    assert.ok(method.length >= count && !signature.includes('...'), `${type}.${name}: ${signature}`);
    checked += 1;
  }
  assert.ok(checked > 70, `${checked} methods`);
});
