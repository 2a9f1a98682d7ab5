/**
 * Tests the queries that a process sends to its peers before it joins a cluster. A peer answers even if it has not
 * joined a cluster itself. A query sent to an unrelated program fails cleanly.
 */

import assert from 'node:assert/strict';
import { createServer, type Server } from 'node:net';
import { afterEach, describe, it } from 'node:test';
import { waitUntil } from '@quorate/testkit/common/waiting';
import { freePorts } from '@quorate/testkit/processes/free-ports';
import { encodeQuery, encodeView, HandshakeReader, helloAddress } from '../../src/tcp/handshake.js';
import { QueryListener, queryPeer } from '../../src/tcp/query.js';
import { MEMBER_LIST_BYTES_MAX } from '../../src/wire/limits.js';
import { platform } from '../wire/platform.js';
import { helloBytes, knock, TestMember } from './support.js';

const ends: (() => Promise<unknown>)[] = [];
afterEach(async () => {
  for (const end of ends.splice(0)) await end();
});

function ask(port: number, about = 7, timeoutMs = 30_000): Promise<string> {
  const answer = queryPeer(platform, `127.0.0.1:${port}`, about, timeoutMs);
  return answer.then((bytes) => Buffer.from(bytes).toString());
}

async function listener(view: string): Promise<number> {
  const [port = 0] = await freePorts(1);
  const made = new QueryListener(platform, () => Buffer.from(view));
  ends.push(() => made.close());
  await made.listen({ host: '127.0.0.1', port });
  return port;
}

/** Answers each connection with these bytes. */
async function parrot(bytes: Uint8Array): Promise<number> {
  const server: Server = createServer((socket) => {
    socket.on('error', () => {});
    socket.on('data', () => socket.end(bytes));
  });
  await new Promise<void>((resolve) => void server.listen(0, '127.0.0.1', resolve));
  ends.push(() => new Promise((resolve) => void server.close(resolve)));
  const bound = server.address();
  return typeof bound === 'object' && bound !== null ? bound.port : 0;
}

it('helloAddress() converts international host names to ASCII and drops invalid or overlong addresses', () => {
  const given = ['例え.jp:1', 'Plain_Name:1', '[::1]:1', '\ud800:1', `${'x'.repeat(279)}:1`];
  assert.deepEqual(given.map(helloAddress), ['xn--r8jz45g.jp:1', 'Plain_Name:1', '[::1]:1', '', '']);
});

describe('membership queries', () => {
  it('a query is answered without the caller identifying itself as a member', async () => {
    const member = await TestMember.start(1, { view: (about) => Buffer.from(`about ${about}`) });
    ends.push(() => member.network.close());
    assert.equal(await ask(member.port), 'about 7');
    assert.deepEqual(member.log.introduced, []);
    assert.equal(member.network.stats().badConnections, 0);
  });

  it('a query works on every address that a member listens on', async () => {
    const [also = 0] = await freePorts(1);
    const member = await TestMember.start(1, {
      view: () => Buffer.from('x'),
      alsoListen: [{ host: '127.0.0.1', port: also }],
    });
    ends.push(() => member.network.close());
    assert.deepEqual([await ask(member.port), await ask(also)], ['x', 'x']);
  });

  it('a query is answered by a process that has not joined a cluster yet', async () => {
    const port = await listener('fresh');
    assert.equal(await ask(port), 'fresh');
    const visitor = await knock(port);
    visitor.socket.write(helloBytes({ to: 1 }));
    await waitUntil(visitor.closed, 'the hello is not taken');
    assert.equal(visitor.bytes().length, 0);
  });

  it('a query can return a response of the maximum size', async () => {
    const longest = 'x'.repeat(MEMBER_LIST_BYTES_MAX - 1);
    assert.equal(await ask(await listener(longest)), longest);
    assert.throws(() => encodeView(platform, Buffer.alloc(MEMBER_LIST_BYTES_MAX)), RangeError);
  });

  it('an oversized response fails the query without crashing the member', async () => {
    const member = await TestMember.start(1, { view: (about) => Buffer.alloc(about, 'x') });
    ends.push(() => member.network.close());
    await assert.rejects(ask(member.port, MEMBER_LIST_BYTES_MAX), /closed without a response|ECONNRESET/);
    assert.equal((await ask(member.port, 70_000)).length, 70_000);
  });

  it('a query fails if the address does not belong to a responsive member', async () => {
    const [nobody = 0] = await freePorts(1);
    await assert.rejects(ask(nobody), /ECONNREFUSED/);
    await assert.rejects(ask(await parrot(Buffer.alloc(0))), /closed without a response/);
    await assert.rejects(
      ask(await parrot(Buffer.from('HTTP/1.1 400 Bad Request\r\n\r\n'))),
      /client port\. Set --peer-advertise/,
    );
    await assert.rejects(ask(await parrot(Buffer.from('SSH-2.0\r\n'))), /wrong magic/);
    const damaged = Buffer.from(encodeView(platform, Buffer.from('view')));
    damaged[damaged.length - 1] = 0;
    await assert.rejects(ask(await parrot(damaged)), /checksum/);
    const silent = createServer((socket) => void socket.on('error', () => {}).resume());
    await new Promise<void>((resolve) => void silent.listen(0, '127.0.0.1', resolve));
    ends.push(() => new Promise((resolve) => void silent.close(resolve)));
    const bound = silent.address();
    await assert.rejects(
      ask(typeof bound === 'object' && bound !== null ? bound.port : 0, 7, 50),
      /no response in time/,
    );
  });

  it('a query fails with a version error if the two sides use different protocol versions', async () => {
    const view = Buffer.from(encodeView(platform, Buffer.from('view')));
    view[12] = 99;
    view.writeUInt32LE(platform.crc32(view.subarray(12), 0), 8);
    await assert.rejects(ask(await parrot(view)), /different protocol version/);
    const query = Buffer.from(encodeQuery(platform, 7));
    query[12] = 99;
    query.writeUInt32LE(platform.crc32(query.subarray(12), 0), 8);
    const visitor = await knock(await listener('view'));
    visitor.socket.write(query);
    await waitUntil(visitor.closed, 'it is answered');
    const complete = new HandshakeReader(platform, 'view').push(visitor.bytes());
    assert.equal(complete?.body.length, 1);
  });
});
