/** Tests how the server treats requests from web pages, load balancers and proxies. */
import assert from 'node:assert/strict';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { test } from 'node:test';
import { run } from '@quorate/testkit/servers/http-servers';
import { RawConnection } from '@quorate/testkit/servers/sockets';
import { EarlyResponses } from '../../src/http/early-responses.js';
import { OwnHosts } from '../../src/http/own-hosts.js';

async function statusOf(address: string, line: string, headers: readonly string[] = []): Promise<string> {
  const connection = await RawConnection.open(address);
  const fields = [...headers, 'Connection: close'].map((field) => `${field}\r\n`).join('');
  connection.write(`${line} HTTP/1.1\r\n${fields}\r\n`);
  await connection.ended;
  return connection.received;
}

/** Writes a key as text/plain, which browsers send cross-origin without a preflight request. */
async function put(address: string, host: string, origin?: string): Promise<number> {
  const body = '{"value":"b"}';
  const headers = [`Host: ${host}`, 'Content-Type: text/plain', `Content-Length: ${body.length}`];
  if (origin !== undefined) headers.push(`Origin: ${origin}`);
  const connection = await RawConnection.open(address);
  connection.write(`PUT /key/a HTTP/1.1\r\n${headers.join('\r\n')}\r\n\r\n${body}`);
  const [, status] = /^HTTP\/1\.1 (\d+) /.exec(await connection.until(/\r\n\r\n.+/)) ?? [];
  connection.socket.destroy();
  return Number(status);
}

test('a write from a browser is accepted only if it is same-origin and uses a known host name', async (t) => {
  const { address, member } = await run(t);
  member.members = member.members.map((one) => ({ ...one, clientAddress: 'kv.example.org:8888' }));
  const port = address.split(':').at(-1);
  const rows: readonly (readonly [host: string, origin: string | undefined, status: number])[] = [
    // Non-browser clients send no Origin header, and may use any host name that resolves to this server.
    ['quorate.default.svc.cluster.local', undefined, 201],
    [`localhost:${port}`, `http://localhost:${port}`, 200],
    [`127.0.0.1:${port}`, `http://127.0.0.1:${port}`, 200],
    ['[::1]:8888', 'http://[::1]:8888', 200],
    ['quorate', 'http://quorate', 200],
    ['quorate:443', 'https://quorate', 200],
    ['kv.example.org:8888', 'http://kv.example.org:8888', 200],
    [`localhost:${port}`, 'http://localhost:3000', 403],
    [`localhost:${port}`, 'https://evil.example', 403],
    [`localhost:${port}`, 'null', 403],
    // Simulate DNS rebinding, in which an attacker makes their own domain resolve to this machine.
    ['evil.example:8888', 'http://evil.example:8888', 403],
  ];
  for (const [host, origin, status] of rows) {
    assert.equal(await put(address, host, origin), status, `${host} ${origin}`);
  }
});

test('web pages from allowed origins can send writes and read the responses', async (t) => {
  const { address } = await run(t, { origins: ['https://app.example.org'] });
  assert.equal(await put(address, 'localhost', 'https://app.example.org'), 201);
  assert.equal(await put(address, 'localhost', 'https://other.example.org'), 403);
  const asked = await statusOf(address, 'OPTIONS /key/a', ['Host: x', 'Origin: https://app.example.org']);
  assert.match(asked, /^HTTP\/1\.1 200 [^]*access-control-allow-origin: https:\/\/app\.example\.org\r\n/);
  assert.match(asked, /access-control-allow-methods: POST, GET, OPTIONS, PUT, DELETE\r\n/);
  const { address: open } = await run(t, { origins: ['*'] });
  assert.equal(await put(open, 'evil.example', 'https://evil.example'), 201);
});

test('OPTIONS requests and non-canonical paths from proxies are handled as in etcd', async (t) => {
  const { address } = await run(t);
  const rows: readonly (readonly [line: string, answer: RegExp])[] = [
    ['OPTIONS /', /^HTTP\/1\.1 200 [^]*content-length: 0\r\n/],
    ['OPTIONS *', /^HTTP\/1\.1 200 /],
    ['OPTIONS /key', /^HTTP\/1\.1 200 /],
    ['GET //version?a=//b', /^HTTP\/1\.1 307 [^]*location: \/version\?a=\/\/b\r\n/],
    ['POST /v3//kv/./a/../range/', /^HTTP\/1\.1 307 [^]*location: \/v3\/kv\/range\/\r\n/],
    ['GET http://x/version', /^HTTP\/1\.1 200 /],
    // Under /key/, ".." is an ordinary key name and is not resolved as a parent directory.
    ['GET /key/..', /^HTTP\/1\.1 404 [^]*key not found\n$/],
  ];
  for (const [line, answer] of rows) assert.match(await statusOf(address, line, ['Host: x']), answer, line);
  const old = await RawConnection.open(address);
  old.write('OPTIONS / HTTP/1.0\r\n\r\n');
  await old.ended;
  assert.match(old.received, /^HTTP\/1\.1 200 /);
});

const BROWSER = ['Accept-Encoding: gzip, deflate', 'Accept-Language: en'];

test('DNS rebinding is blocked for browsers, while other clients can use any host name', async (t) => {
  const { address, member, slowPathRequests: ordinary } = await run(t);
  await member.kv.put('a', 'secret');
  const rows: readonly (readonly [host: string, fields: readonly string[], status: number])[] = [
    ['evil.example', BROWSER, 421],
    ['evil.example', ['Accept-Encoding: identity', 'Accept-Language: en', 'Range: bytes=0-'], 421],
    ['evil.example:8888', ['Sec-Fetch-Site: same-origin', 'Sec-Fetch-Mode: cors'], 421],
    ['127.0.0.1:8888', BROWSER, 200],
    ['localhost:8888', BROWSER, 200],
    ['kv.example.org', [], 200],
    // Headers as sent by Node.js's fetch() and Python's `requests` library.
    ['kv.example.org', [...BROWSER, 'Sec-Fetch-Mode: cors'], 200],
    ['kv.example.org', ['Accept-Encoding: gzip, deflate', 'Accept: */*'], 200],
  ];
  for (const [host, fields, status] of rows) {
    const headers = [`Host: ${host}`, ...fields];
    const expected = new RegExp(`^HTTP/1.1 ${status} `);
    // Test both HTTP parsers. node:http handles requests with `Connection: close`, and the fast parser handles the
    // others.
    assert.match(await statusOf(address, 'GET /key/a', headers), expected, headers.join());
    const connection = await RawConnection.open(address);
    connection.write(`GET /key/a HTTP/1.1\r\n${headers.join('\r\n')}\r\n\r\n`);
    assert.match(await connection.until(/\r\n\r\n.+/), expected, headers.join());
    connection.socket.destroy();
  }
  const served = rows.filter(([, , status]) => status === 200);
  assert.equal(ordinary.length, served.length, 'the fast reader served half of them');
});

test('if allowed hosts are configured, every client must use one of them', async (t) => {
  const { address } = await run(t, { hosts: ['kv.example.org'] });
  const statuses = [];
  for (const host of ['kv.example.org:8888', 'other.example.org', 'localhost:8888']) {
    statuses.push((await statusOf(address, 'GET /key/a', [`Host: ${host}`])).slice(9, 12));
  }
  assert.deepEqual(statuses, ['404', '421', '404']);
});

test('the same-origin check does not mistake ports 8080 and 4430 for the default ports 80 and 443', () => {
  const early = new EarlyResponses([], new OwnHosts(['*'], () => []));
  const refusalOf = (origin: string, host: string): number | undefined =>
    early.find({ headers: { origin, host }, socket: {} } as IncomingMessage, {} as ServerResponse)?.status;
  assert.equal(refusalOf('http://10.0.0.180', '10.0.0.1:8080'), 403);
  assert.equal(refusalOf('https://10.0.0.10', '10.0.0.1:4430'), 403);
  assert.equal(refusalOf('http://10.0.0.1', '10.0.0.1:80'), undefined);
  assert.equal(refusalOf('http://10.0.0.1:8080', '10.0.0.1:8080'), undefined);
});
