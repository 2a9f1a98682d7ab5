/** Tests the client in a real browser, where a page makes cross-origin requests to a Quorate member. */

import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { EventEmitter, once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { EtcdServers, QUORATE_ETCD } from '@quorate/testkit';
import { CHROMIUM_FLAGS } from '@quorate/testkit/common/chromium';
import { skipWithout } from '@quorate/testkit/common/tools';
import { rolldown } from 'rolldown';

const ENTRY = fileURLToPath(new URL('../../../server/dist/programs/browser.js', import.meta.url));
const skip = skipWithout('chromium');

/** Returns the page's script, which reports its results to the server that served the page. */
function pageOf(endpoint: string): string {
  return `<!doctype html><script type="module">
    import { connect, twoWay } from '/client.js';
    const seen = [];
    try {
      const store = await connect('http://${endpoint}');
      await store.value('greeting').text().put('hello from a page');
      seen.push(String((await store.kv.get('greeting')).value));
      await store.lock('job', async (lock) => {
        await store.kv.put('guarded', 'x', { fence: lock });
        seen.push(lock.signal.aborted);
      });
      for await (const now of store.value('greeting').text().follow()) {
        seen.push(now);
        break;
      }
      const queue = store.queue('work');
      await queue.add({ a: 1 });
      const stopping = new AbortController();
      await queue.work(({ value }) => { seen.push(value.a); stopping.abort(); }, { signal: stopping.signal });
      seen.push(await store.kv.increment('n'));
      const [news, heard] = [store.channel('news').text(), Promise.withResolvers()];
      await news.subscribe(heard.resolve);
      await news.publish('a message');
      seen.push(await heard.promise);
      const Euros = { '~standard': { version: 1, vendor: 'test', validate: (cents) => ({ value: cents / 100 }) } };
      const price = store.value('price', twoWay(Euros, (euros) => euros * 100));
      await price.put(20);
      seen.push(await price.update((euros) => euros + 5), await store.value('price').text().get());
      await store.close();
    } catch (error) {
      seen.push(String(error?.stack ?? error));
    }
    await fetch('/seen', { method: 'POST', body: JSON.stringify(seen) });
  </script>`;
}

/** Bundles the client and its dependencies into one script for the browser. */
async function bundled(): Promise<string> {
  const build = await rolldown({ input: ENTRY, platform: 'browser' });
  const { output } = await build.generate({ format: 'esm', codeSplitting: false });
  await build.close();
  return output[0].code;
}

test('the store can be used from a web page in Chromium', { skip }, async () => {
  const client = await bundled();
  let endpoint = '';
  const page = new EventEmitter();
  const told = once(page, 'seen');
  const pages = createServer((request, response) => {
    if (request.url === '/seen') request.setEncoding('utf8').once('data', (seen) => page.emit('seen', seen));
    const isClient = request.url === '/client.js';
    response.setHeader('content-type', isClient ? 'text/javascript' : 'text/html');
    response.end(isClient ? client : pageOf(endpoint));
  });
  await new Promise<void>((resolve) => pages.listen(0, 'localhost', resolve));
  const origin = `http://localhost:${(pages.address() as AddressInfo).port}`;
  const servers = await EtcdServers.start({ command: QUORATE_ETCD, flags: { cors: origin } });
  endpoint = servers.endpoints[0] ?? '';
  const profile = mkdtempSync(path.join(tmpdir(), 'quorate-chromium-'));
  const flags = ['--headless', ...CHROMIUM_FLAGS, `--user-data-dir=${profile}`];
  // Disable the sandbox when running as root, because Chromium otherwise refuses to start.
  const asRoot = process.getuid?.() === 0 ? ['--no-sandbox'] : [];
  const browser = spawn('chromium', [...flags, ...asRoot, origin], { stdio: 'ignore' });
  const ended = new Promise((resolve) => browser.once('exit', resolve));
  try {
    assert.deepEqual(JSON.parse(String((await told)[0])), [
      'hello from a page',
      false,
      'hello from a page',
      1,
      1,
      'a message',
      25,
      '2500',
    ]);
  } finally {
    browser.kill('SIGKILL');
    await ended;
    pages.close();
    pages.closeAllConnections();
    await servers.stop();
    rmSync(profile, { recursive: true, force: true, maxRetries: 5 });
  }
});
