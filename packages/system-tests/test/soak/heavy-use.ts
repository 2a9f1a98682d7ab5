/**
 * Tries ordinary heavy use on a member with a heap of 256 MiB, in the previous release and in this checkout. Each use
 * gets a new member, and the client of the same release. Exits with 1 if this checkout fails a use.
 *
 *     node packages/system-tests/dist/test/soak/heavy-use.js [--releases present] [--only watches]
 */

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import net from 'node:net';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { pipeline } from 'node:stream/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { parseArgs } from 'node:util';
import type { Client, ClientOptions } from '@quorate/client';
import { ProcessCluster } from '@quorate/testkit';
import { storeOf } from '@quorate/testkit/common/store-of';
import { previousRelease, type ReleaseVersion, unpack } from '@quorate/testkit/releases/frozen';

const ROOT = fileURLToPath(new URL('../../../../..', import.meta.url));
const PASSWORD = 'a good password';
const USE_MS_MAX = 900_000;
const LINK_BYTES_PER_MS = 2_000;

/** Opens a client, by default as root. */
type Open = (options?: Partial<ClientOptions>) => Client;
type Use = (open: Open, address: string) => Promise<void>;

const times = <Value>(count: number, make: (at: number) => Value): Value[] =>
  Array.from({ length: count }, (_, at) => make(at));

/** Starts one watch for each entry, fifty at a time, and checks that all see a write. */
async function watchWith(clients: readonly Client[], writer: Client): Promise<void> {
  const watches = clients.map((client) => storeOf(client).watch({ key: 'flag' }).batches());
  for (let at = 0; at < watches.length; at += 50) {
    await Promise.all(watches.slice(at, at + 50).map((watch) => watch.next())).catch((error: unknown) => {
      throw new Error(`after ${at}: ${String(error)}`);
    });
  }
  await storeOf(writer).kv.put('flag', 'on');
  for (const watch of watches) {
    let batch = await watch.next();
    while (batch.value?.events.length === 0) batch = await watch.next();
    assert.equal(batch.value?.events.length, 1);
  }
}

async function* slowly(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  for await (const chunk of chunks) yield await sleep(chunk.length / LINK_BYTES_PER_MS, chunk);
}

/** Only the uses that name a user have logins, because thousands of password checks take minutes. */
const USES: Readonly<Record<string, Use>> = {
  '3,000 connections, each with a watch': async (open) => {
    const writer = open();
    await storeOf(writer).kv.put('flag', 'off');
    const clients = times(3_000, () => open());
    for (const client of clients) await storeOf(client).kv.get('flag');
    await watchWith(clients, writer);
  },
  '10,000 watches of one user': (open) => watchWith(Array<Client>(10_000).fill(open()), open()),
  '10,000 short-lived clients': async (open) => {
    for (let at = 0; at < 10_000; at += 1) {
      const client = open();
      await storeOf(client).kv.put(`runs/${at}`, 'done');
      await client.close();
    }
  },
  'a list of 50 MB at 2 MB/s': async (open, address) => {
    const { kv } = storeOf(open());
    for (let at = 0; at < 50; at += 1) {
      await Promise.all(times(100, (one) => kv.put(`rows/${at}/${one}`, Buffer.alloc(10_000))));
    }
    const link = net.createServer((near) => {
      const far = net.connect(Number(address.split(':').at(-1)), '127.0.0.1');
      pipeline(near.pipe(far), slowly, near).catch(() => far.destroy());
    });
    await once(link.listen(0, '127.0.0.1').unref(), 'listening');
    const reader = open({ endpoints: [`127.0.0.1:${(link.address() as net.AddressInfo).port}`] });
    assert.equal((await storeOf(reader).kv.range({ prefix: 'rows/' })).keyValues.length, 5_000);
  },
  '100 users behind one address, at once': async (open) => {
    const root = open();
    const users = times(100, (at) => `user${at}`);
    await root.auth.addRole('staff');
    await root.auth.grantPermission('staff', 'readwrite', { prefix: '' });
    for (const user of users) {
      await root.auth.addUser(user, PASSWORD);
      await root.auth.grantRole(user, 'staff');
    }
    const clients = users.map((user) => open({ auth: { user, password: PASSWORD } }));
    await Promise.all(
      clients.map(storeOf).flatMap(({ kv }, at) => times(20, (one) => kv.put(`rows/${at}/${one}`, 'x'))),
    );
    await watchWith(times(10, () => clients).flat(), root);
  },
};

/** Returns `ok` with the time taken, or the failure. */
async function attempt(use: Use, hasUsers: boolean, programs: string, OwnClient: typeof Client): Promise<string> {
  const cluster = await ProcessCluster.create({
    size: 1,
    command: () => [process.execPath, '--max-old-space-size=256', path.join(programs, 'quorate.js'), 'serve'],
    env: hasUsers ? { QUORATE_ROOT_PASSWORD: PASSWORD } : {},
  });
  const member = cluster.member('node1');
  const clients: Client[] = [];
  const open: Open = (options) => {
    const login = hasUsers && { auth: { user: 'root', password: PASSWORD } };
    const client = new OwnClient({
      endpoints: [member.address],
      ...login,
      callsMax: 20_000,
      callTimeoutMs: USE_MS_MAX,
      ...options,
    });
    clients.push(client);
    return client;
  };
  try {
    member.start();
    await member.waitReady();
    const begunMs = performance.now();
    const done = use(open, member.address).then(() => `ok, ${Math.round((performance.now() - begunMs) / 1000)} s`);
    return await Promise.race([done, sleep(USE_MS_MAX, 'does not end', { ref: false })]);
  } catch (error) {
    return member.isRunning ? String(error) : 'the member has died';
  } finally {
    await Promise.all(clients.map((client) => client.close()));
    await cluster.stop();
  }
}

const { values } = parseArgs({
  options: {
    releases: { type: 'string', default: `${previousRelease()},present` },
    only: { type: 'string', default: '' },
  },
});
for (const release of values.releases.split(',')) {
  const isPresent = release === 'present';
  const folder = isPresent ? path.join(ROOT, 'packages', 'server') : mkdtempSync(path.join(tmpdir(), 'quorate-'));
  if (!isPresent) {
    process.once('exit', () => rmSync(folder, { recursive: true }));
    unpack('programs', release as ReleaseVersion, folder);
    symlinkSync(path.join(ROOT, 'node_modules'), path.join(folder, 'node_modules'));
  }
  const programs = path.join(folder, 'dist', 'programs');
  const own = (await import(pathToFileURL(path.join(programs, 'client.js')).href)) as { Client: typeof Client };
  for (const [name, use] of Object.entries(USES)) {
    if (!name.includes(values.only)) continue;
    const result = await attempt(use, name.includes('user'), programs, own.Client);
    process.stdout.write(`| ${release} | ${name} | ${result} |\n`);
    if (isPresent && !result.startsWith('ok')) process.exitCode = 1;
  }
}
