/** Runs the snippets of "Other languages" beside Node.js. Only the member's address differs from the page. */
import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { promisify } from 'node:util';
import { type ClientStore, connect } from '@quorate/client';
import { ProcessCluster, waitUntil } from '@quorate/testkit';
import { skipWithout } from '@quorate/testkit/common/tools';
import { shortLivedCommand } from '../common/support.js';
import { install, python, ROOT, SOURCES } from './python.js';

const PAGE = readFileSync(path.join(ROOT, 'docs/guide/other-languages.md'), 'utf8');
const CLIENTS = { etcd3: '0.12.0', etcd3gw: '2.8.0', aetcd: '1.0.0' };
const INTERPRETERS = { sh: 'sh', python: 'python3' };
type Language = keyof typeof INTERPRETERS;

function snippet(language: Language, heading: string): string {
  const section = PAGE.split('\n## ').find((text) => text.startsWith(`${heading}\n`));
  const code = section?.split(`\`\`\`${language}\n`)[1]?.split('```')[0];
  assert.ok(code, `"${heading}" has no snippet in ${language}`);
  return code;
}

describe('clients in other languages', {
  skip: skipWithout('python3') || skipWithout('curl') || skipWithout('sh'),
}, () => {
  let cluster: ProcessCluster;
  let address: string;
  let store: ClientStore;
  let env: NodeJS.ProcessEnv;

  before(async () => {
    cluster = await ProcessCluster.start({ size: 1, command: shortLivedCommand });
    address = cluster.member('node1').address;
    store = await connect(address);
    const clients = Object.entries(CLIENTS).map(([name, version]) => `${name}==${version}`);
    env = await install(path.join(cluster.folder, 'python'), ['requests', ...clients]);
  });
  after(async () => {
    await store.close();
    await cluster.stop();
  });

  function argumentsOf(language: Language, heading: string, more = ''): readonly string[] {
    return ['-c', snippet(language, 'Set up').replace('localhost:2379', address) + snippet(language, heading) + more];
  }

  async function run(language: Language, heading: string, more = ''): Promise<string> {
    return (await promisify(execFile)(INTERPRETERS[language], argumentsOf(language, heading, more), { env })).stdout;
  }

  const valueOf = async (key: string): Promise<string | undefined> => (await store.kv.get(key))?.value.toString();
  const contenders = async (): Promise<number> => (await store.kv.range({ prefix: 'report/' })).keyValues.length;

  for (const language of ['sh', 'python'] as const) {
    it(`the ${language} example writes and reads a key`, async () => {
      await store.kv.delete('colour');
      assert.match(await run(language, 'Keys'), language === 'sh' ? /"value":"Ymx1ZQ=="/ : /^blue$/m);
      assert.equal(await valueOf('colour'), 'blue');
    });

    it(`the ${language} example uses a transaction to create a key only if it does not exist`, async () => {
      await store.kv.delete('owner');
      assert.match(await run(language, 'Compare and set'), /true/i);
      assert.doesNotMatch(await run(language, 'Compare and set'), /true/i);
      assert.equal(await valueOf('owner'), 'billing');
    });

    it(`the ${language} example watches a prefix`, async (t) => {
      // The shell and its curl get a process group, so that both can be ended.
      const child = spawn(INTERPRETERS[language], argumentsOf(language, 'Follow changes'), { env, detached: true });
      t.after(() => process.kill(-Number(child.pid), 'SIGKILL'));
      let output = '';
      child.stdout.on('data', (text) => (output += String(text)));

      await waitUntil(async () => {
        await store.kv.put('app/a', '1');
        return output.includes(language === 'sh' ? btoa('app/a') : 'PUT app/a');
      });
      await store.kv.delete('app/a');
      await waitUntil(() => output.includes('DELETE'));
    });

    it(`the ${language} example acquires a lock after a Node.js client releases it`, async () => {
      await store.kv.delete('report-state');
      const { ended } = await store.lock('report', async () => {
        const running = run(language, 'Mutual exclusion');
        await waitUntil(async () => (await contenders()) === 2);
        assert.equal(await valueOf('report-state'), undefined);
        return { ended: running };
      });

      await ended;
      assert.deepEqual([await valueOf('report-state'), await contenders()], ['done', 0]);
    });

    it(`the ${language} example enqueues a job that a worker then completes`, async () => {
      const mails = store.queue('mails');
      await mails.destroy();
      assert.deepEqual(await store.queues(), []);
      await run(language, 'Add a job');
      assert.deepEqual(await store.queues(), ['mails']);

      const jobs: unknown[] = [];
      const stop = new AbortController();
      const working = mails.work(({ id, value }) => void jobs.push([id, value]), { signal: stop.signal });
      await waitUntil(async () => (await valueOf('mails/jobs/order-7')) === undefined);
      stop.abort();
      await working;
      assert.deepEqual(jobs, [['order-7', { order: 7 }]]);
      assert.equal(await run('python', 'Add a job'), 'False\n');
    });

    it(`the ${language} example publishes messages without leaving keys behind`, async (t) => {
      const messages: string[] = [];
      const subscription = await store
        .channel('orders')
        .text()
        .subscribe((text) => void messages.push(text));
      t.after(() => subscription.close());

      await run(language, 'Publish a message');
      await run(language, 'Publish a message');
      await waitUntil(() => messages.length >= 2);
      assert.deepEqual(messages, ['7 paid 5 €', '7 paid 5 €']);
      assert.deepEqual((await store.kv.range({ prefix: 'orders' })).keyValues, []);
    });
  }

  it('a Python client keeps a lock beyond the initial TTL while a Node.js client waits', async () => {
    const ended = run(
      'python',
      'Mutual exclusion',
      `
with lock("long", ttl=3) as fence:
    call("kv/put", {"key": b64("long-state"), "value": b64("begun")})
    Event().wait(4)
    call("kv/txn", {"compare": [fence], "success": [put_op("long-state", "done")]})
print(call("kv/txn", {"compare": [fence]}).get("succeeded", False))`,
    );

    await waitUntil(() => valueOf('long-state'));
    assert.equal(await store.lock('long', () => valueOf('long-state')), 'done');
    assert.equal(await ended, 'False\n');
  });

  for (const name of Object.keys(CLIENTS)) {
    it(`${name} can read, write and watch keys, but does not share locks with the Node.js client`, async () => {
      await store.kv.delete('/locks/report');
      const own = name === 'etcd3' ? { ...env, PROTOCOL_BUFFERS_PYTHON_IMPLEMENTATION: 'python' } : env;
      const output = await store.lock('report', () =>
        python(own, path.join(SOURCES, 'etcd_clients.py'), name, address),
      );
      assert.equal(output, "b'blue' b'blue' True\n");
    });
  }
});
