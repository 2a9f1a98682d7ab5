/** Tests HEAD requests at a real member. */
import assert from 'node:assert/strict';
import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import { test } from 'node:test';
import { setUpAuth } from '@quorate/testkit/servers/auth-server';
import { runEtcd } from '@quorate/testkit/servers/server';

const PATHS = [
  '/key/mine',
  '/key/mine?history=true',
  '/key/missing',
  '/hello',
  '/health',
  '/livez',
  '/readyz?verbose',
  '/readyz/nothing',
  '/version',
  '/cluster/members',
];

test('HEAD gets the status and headers of GET, needs the same permissions, and has no body', async (t) => {
  const server = await runEtcd(t);
  const url = new URL(`http://${server.address}/key/mine`);
  await fetch(url, { method: 'PUT', body: '{"value":"x"}' });

  // fetch() would hide a body that follows the response to HEAD.
  const send = async (method: string, path: string, header: string): Promise<string[]> => {
    const socket = connect(Number(url.port), url.hostname);
    socket.write(`${method} ${path} HTTP/1.1\r\nHost: ${url.host}\r\n${header}Connection: close\r\n\r\n`);
    const [head = '', body = ''] = (await text(socket)).split('\r\n\r\n');
    return [
      body,
      ...head
        .toLowerCase()
        .split('\r\n')
        .filter((line) => !line.startsWith('date:'))
        .toSorted(),
    ];
  };
  const compare = async (header = ''): Promise<void> => {
    for (const path of PATHS) {
      const [, ...head] = await send('GET', path, header);
      assert.deepEqual(await send('HEAD', path, header), ['', ...head], `${path} ${header}`);
    }
  };

  await compare();
  const { reader, writer } = await setUpAuth(server);
  await compare();
  for (const authorization of [reader, writer]) await compare(`Authorization: ${authorization}\r\n`);
  assert.equal((await fetch(url, { method: 'HEAD' })).status, 401);
});
