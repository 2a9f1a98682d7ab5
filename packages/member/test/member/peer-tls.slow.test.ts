/**
 * Tests TLS between members: which peers are accepted, and replacing certificates, CAs and revocation lists at runtime.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { type AddressInfo, connect, createConnection, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, test } from 'node:test';
import { type ConnectionOptions, connect as connectSecurely } from 'node:tls';
import { TlsCredentials } from '@quorate/io/tls';
import { STEADY_ELECTION_MS, TestCa, waitUntil } from '@quorate/testkit';
import { freePorts } from '@quorate/testkit/processes/free-ports';
import { type Member, type OpenOptions, open, type TlsOptions } from '../../src/index.js';
import type { MemberSettings } from '../../src/member/arguments/options.js';
import { peerTransport } from '../../src/member/peer-transport.js';

const root = mkdtempSync(path.join(tmpdir(), 'quorate-peer-tls-'));
const opened: Member[] = [];
after(async () => {
  await Promise.all(opened.map((member) => member.close({ timeoutMs: 500 })));
  rmSync(root, { recursive: true, force: true });
});

interface Event {
  readonly name: string;
  readonly data: Readonly<Record<string, unknown>>;
}

interface Started {
  readonly member: Member;
  readonly events: Event[];
  readonly options: OpenOptions;
}

async function start(options: Partial<OpenOptions>): Promise<Started> {
  const events: Event[] = [];
  const trace = { event: (name: string, data: Event['data']) => void events.push({ name, data }) };
  const dir = mkdtempSync(path.join(root, 'member-'));
  const all = { dir, heartbeatMs: 20, electionMs: STEADY_ELECTION_MS, ...options, trace };
  const member = await open(all);
  opened.push(member);
  return { member, events, options: all };
}

/** Starts two members that bootstrap a cluster together. */
async function pair(tls: (name: string) => TlsOptions | undefined): Promise<readonly Started[]> {
  const names = ['a', 'b'];
  const ports = await freePorts(names.length);
  const members = names.map((name, n) => ({ name, peerUrls: [`http://127.0.0.1:${ports[n]}`] }));
  const all = await Promise.all(
    names.map((name, n) => {
      const secured = tls(name);
      return start({
        name,
        peer: { listen: `127.0.0.1:${ports[n]}` },
        cluster: { token: 't', members, state: 'new' },
        ...(secured && { tls: secured }),
      });
    }),
  );
  await Promise.all(all.map(({ member }) => member.ready()));
  return all;
}

async function writeAndRead(members: readonly Started[], value: string): Promise<void> {
  for (const { member } of members) {
    await member.ready();
    await member.kv.put('key', value);
    assert.equal((await member.kv.get('key'))?.value.toString(), value);
  }
}

function portOf({ options }: Started): number {
  return Number(options.peer?.listen.split(':').at(-1));
}

/** Resolves when the other side has closed the connection. */
function closed(port: number, options: ConnectionOptions | undefined): Promise<void> {
  return new Promise((resolve) => {
    const at = { host: '127.0.0.1', port };
    const socket = options === undefined ? connect(at) : connectSecurely({ ...options, ...at });
    socket.on('error', () => {});
    socket.on('close', () => resolve());
    socket.resume();
    socket.write('QRT1\0\0\0\0\0\0\0\0');
  });
}

test('members form a cluster over TLS and reject peers without a valid certificate', async (t) => {
  const [ca, other] = [new TestCa(t), new TestCa(t, 'other CA')];
  const members = await pair((name) => ({ ...files(ca, name), caFile: ca.caFile }));
  await writeAndRead(members, 'one');
  const [first] = members as [Started];
  const urls = (): string =>
    first.member.cluster
      .status()
      .members.flatMap(({ peerUrls }) => peerUrls)
      .join(' ');
  await waitUntil(() => /^https:\S+ https:\S+$/.test(urls()), 'the list of members shows that they need TLS');
  const { cert, key } = other.issue('a', 'server');
  await closed(portOf(first), undefined);
  await closed(portOf(first), { ca: ca.pair.cert });
  await closed(portOf(first), { ca: ca.pair.cert, cert, key });
  const reasons = first.events.flatMap(({ name, data }) => (name === 'tls-refused' ? [String(data['reason'])] : []));
  assert.equal(reasons.length, 3);
  assert.deepEqual(reasons.slice(0, 2), ['the remote side does not speak TLS', 'it presented no certificate']);
  assert.doesNotMatch(JSON.stringify(first.events), /\?:\?/);
  assert.match(reasons[2] ?? '', /^its certificate is not valid: /);
  await writeAndRead(members, 'two');
});

for (const distrusting of ['the empty members', 'the member with the data']) {
  test(`[M9] wiped members do not bootstrap a second cluster when certificate verification fails on ${distrusting}`, async (t) => {
    const [old, next] = [new TestCa(t, 'old CA'), new TestCa(t, 'next CA')];
    const ports = await freePorts(3);
    const members = ports.map((port, n) => ({ name: `m${n}`, peerUrls: [`https://127.0.0.1:${port}`] }));
    const optionsOf = (n: number, issuer: TestCa, caFile: string): Partial<OpenOptions> => ({
      name: `m${n}`,
      peer: { listen: `127.0.0.1:${ports[n]}` },
      cluster: { token: 't', members, state: 'new' },
      tls: { ...files(issuer, `m${n}`), caFile },
    });
    // The others never get to see this member's list, so a cluster of one will do.
    const alone = { token: 't', members: members.slice(0, 1), state: 'new' } as const;
    const { member: survivor } = await start({ ...optionsOf(0, old, old.caFile), cluster: alone });

    const caFile = path.join(mkdtempSync(path.join(root, 'certificates-')), 'ca');
    writeFileSync(caFile, next.pair.cert + (distrusting === 'the empty members' ? '' : old.pair.cert));
    const stop = new AbortController();
    const opening: Promise<unknown>[] = [];
    const outcomes = [1, 2].map(
      (n) =>
        new Promise((resolve) => {
          const event = (name: string, { reason }: Event['data']): void => {
            if (name === 'waiting-for-members' && String(reason).includes('refuses')) resolve('waits');
          };
          const dir = mkdtempSync(path.join(root, 'member-'));
          const member = open({ ...optionsOf(n, next, caFile), dir, trace: { event }, signal: stop.signal });
          opening.push(member.then((one) => resolve(opened.push(one) && 'bootstraps'), resolve));
        }),
    );
    assert.deepEqual(await Promise.all(outcomes), ['waits', 'waits']);
    stop.abort();
    await Promise.all([...opening, survivor.close()]);
  });
}

function files(ca: TestCa, name: string): Pick<TlsOptions, 'certFile' | 'keyFile'> {
  const { certFile, keyFile } = ca.issue(name, 'server');
  return { certFile, keyFile };
}

/** Replaces a file atomically, as certificate management tools do. */
function put(file: string, content: string): void {
  writeFileSync(`${file}.new`, content);
  renameSync(`${file}.new`, file);
}

test('the CA can be rotated while the members are running', async (t) => {
  const [old, next] = [new TestCa(t, 'old CA'), new TestCa(t, 'next CA')];
  const folder = mkdtempSync(path.join(root, 'certificates-'));
  const own = (name: string, kind: string): string => path.join(folder, `${name}.${kind}`);
  const names = ['a', 'b'];
  const give = (ca: TestCa): void => {
    for (const name of names) {
      const { cert, key } = ca.issue(name, 'server');
      put(own(name, 'crt'), cert);
      put(own(name, 'key'), key);
    }
  };
  const trust = (...all: readonly TestCa[]): void =>
    put(path.join(folder, 'ca'), all.map(({ pair }) => pair.cert).join(''));
  give(old);
  trust(old);
  const caFile = path.join(folder, 'ca');
  const members = await pair((name) => ({ certFile: own(name, 'crt'), keyFile: own(name, 'key'), caFile }));
  await writeAndRead(members, 'old');
  for (const change of [() => trust(old, next), () => give(next), () => trust(next)]) {
    change();
    await TlsCredentials.reloadAll();
  }
  // Restart one member, so that its incoming and outgoing connections are set up again with the new certificates.
  const [first, ...others] = members as [Started, Started];
  await first.member.close();
  const again = await start(first.options);
  await writeAndRead([again, ...others], 'next');
  const { cert, key } = old.issue('a', 'server');
  await closed(portOf(again), { ca: next.pair.cert, cert, key });
  assert.match(JSON.stringify(again.events.at(-1)), /tls-refused.*its certificate is not valid/);
});

test('a running cluster switches to TLS one member at a time', async (t) => {
  const ca = new TestCa(t);
  const secured = (name: string, plain: 'allowed' | 'refused'): TlsOptions => ({
    ...files(ca, name),
    caFile: ca.caFile,
    plain,
  });
  let members = await pair(() => undefined);
  for (const plain of ['allowed', 'refused'] as const) {
    for (let n = 0; n < members.length; n += 1) {
      const { member, options } = members[n] as Started;
      await member.close();
      const again = await start({ ...options, tls: secured(options.name ?? '', plain) });
      members = members.with(n, again);
      await writeAndRead(members, `${plain} ${n}`);
    }
  }
  await closed(portOf(members[0] as Started), undefined);
});

test('a member with TLS and plaintext listeners accepts plaintext only on the plaintext address', async (t) => {
  const ca = new TestCa(t);
  const [secure, plain] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`) as [string, string];
  const { events } = await start({
    peer: { listen: secure, alsoListen: [plain] },
    tls: { ...files(ca, 'a'), caFile: ca.caFile, plain: 'allowed', plainAt: [plain] },
  });
  const refusals = (): number => events.filter(({ name }) => name === 'tls-refused').length;
  for (const [address, count] of [
    [plain, 0],
    [secure, 1],
  ] as const) {
    const socket = createConnection(Number(address.split(':')[1]), '127.0.0.1').on('error', () => {});
    await new Promise((resolve) => socket.end('x'.repeat(100)).resume().on('close', resolve));
    await waitUntil(() => refusals() === count);
  }
});

test('a member falls back to plaintext only for http peer URLs, and only if plaintext is allowed', async (t) => {
  const ca = new TestCa(t);
  const firstBytes: number[] = [];
  const server = createServer((socket) =>
    socket
      .on('error', () => {})
      .once('data', (data: Buffer) => socket.end('no TLS here', () => firstBytes.push(data[0] ?? 0))),
  );
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => server.close());
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const dialled = async (scheme: string, plain: TlsOptions['plain']): Promise<string> => {
    const tls = { ...files(ca, 'a'), caFile: ca.caFile, plain };
    const settings = { peer: { listen: address, isLikeEtcd: true }, tls } as unknown as MemberSettings;
    const { transport, close } = await peerTransport(settings, { event: () => {} });
    t.after(close);
    if (transport.schemes) transport.schemes.currentMembers = () => [{ peerUrls: [`${scheme}://${address}`] }];
    for (const count of [1, 2]) {
      const socket = transport.dial(address).on('error', () => {});
      socket.write('x');
      await new Promise((resolve) => socket.resume().on('close', resolve));
      await waitUntil(() => firstBytes.length === count);
    }
    return firstBytes
      .splice(0)
      .map((byte) => (byte === 0x16 ? 'tls' : 'plain'))
      .join(' ');
  };
  assert.equal(await dialled('https', 'allowed'), 'tls tls');
  assert.equal(await dialled('https', 'refused'), 'tls tls');
  assert.equal(await dialled('http', 'allowed'), 'tls plain');
  assert.equal(await dialled('http', 'refused'), 'tls tls');
});

test('a TLS reload rejects a half-written key pair and applies an updated revocation list', async (t) => {
  const ca = new TestCa(t);
  const { certFile, keyFile, cert } = ca.issue('a', 'server', undefined, 2);
  const crlFile = ca.write('revoked.pem', ca.revoke());
  const { member, events, options } = await start({
    peer: { listen: `127.0.0.1:${(await freePorts(1))[0]}` },
    tls: { certFile, keyFile, caFile: ca.caFile, crlFile },
  });
  const credentials = await TlsCredentials.load({ certFile, keyFile, caFile: ca.caFile, crlFile });
  t.after(() => credentials.close());
  const warned = events.find(({ name }) => name === 'certificate-expires')?.data;
  assert.deepEqual([warned?.['file'], warned?.['isOver']], [certFile, false]);
  writeFileSync(certFile, cert.slice(0, 300));
  await waitUntil(() => credentials.reloadFailures === 1);
  writeFileSync(certFile, ca.issue('b', 'server').cert);
  await waitUntil(() => credentials.reloadFailures === 2);
  const refused = events.filter(({ name }) => name === 'certificates-refused').map(({ data }) => data['reason']);
  assert.deepEqual(
    [refused.length, /truncated/.test(String(refused[0])), /does not match/.test(String(refused[1]))],
    [2, true, true],
  );
  writeFileSync(certFile, cert);

  const port = portOf({ member, events, options });
  const stolen = ca.issue('stolen', 'server');
  const presenting = { ca: ca.pair.cert, cert: stolen.cert, key: stolen.key };
  await closed(port, presenting);
  assert.doesNotMatch(JSON.stringify(events), /revoked"/);
  writeFileSync(crlFile, ca.revoke(stolen));
  await waitUntil(() => credentials.revoked.size === 1);
  await closed(port, presenting);
  assert.match(JSON.stringify(events), /its certificate is revoked"/);
});
