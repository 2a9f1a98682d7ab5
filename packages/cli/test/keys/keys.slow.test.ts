/** Tests `quorate put`, `get` and `del`: raw bytes, exit codes, and failover to the next endpoint. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { createServer, request as httpRequest } from 'node:http';
import { createServer as createHttp2Server } from 'node:http2';
import { type AddressInfo, createServer as createTcpServer } from 'node:net';
import { type TestContext, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import type { Failure, MemberExecutor } from '@quorate/member';
import { PASSWORD, setUpAuth } from '@quorate/testkit/servers/auth-server';
import { quorate as plainQuorate, startHangUpServer, unusedAddress } from '@quorate/testkit/servers/command-line';
import { Link } from '@quorate/testkit/servers/link';
import { Mode, testModes } from '@quorate/testkit/servers/modes';
import { executorWith, runEtcd as runPlainEtcd } from '@quorate/testkit/servers/server';

const execute = promisify(execFile);

testModes('the put, get and del commands handle keys with special characters', async (t, { quorate, runEtcd }) => {
  const { address } = await runEtcd(t);
  const key = 'a/b c:d,ä';
  assert.deepEqual(await quorate(['put', key, 'v 1', '-e', address]), { code: 0, out: 'created\n', err: '' });
  assert.deepEqual(await quorate(['put', key, 'v 2', '-e', address]), { code: 0, out: 'updated\n', err: '' });
  assert.deepEqual(await quorate(['get', key, '-e', address]), { code: 0, out: 'v 2\n', err: '' });
  assert.deepEqual(await quorate(['get', '--json', key, '-e', address]), {
    code: 0,
    out: '{"key":"a/b c:d,ä","value":"v 2"}\n',
    err: '',
  });
  assert.deepEqual(await quorate(['put', '--create', key, 'x', '-e', address]), {
    code: 1,
    out: '',
    err: 'quorate: key already exists\n',
  });
  assert.deepEqual(await quorate(['put', '--create', 'new', 'x', '-e', address]), {
    code: 0,
    out: 'created\n',
    err: '',
  });
  assert.deepEqual(await quorate(['del', key, '-e', address]), { code: 0, out: 'deleted\n', err: '' });
  assert.deepEqual(await quorate(['get', key, '-e', address]), { code: 3, out: '', err: 'quorate: key not found\n' });
  assert.deepEqual(await quorate(['del', key, '-e', address]), { code: 3, out: '', err: 'quorate: key not found\n' });
});

testModes('put accepts a value with a leading dash after the "--" separator', async (t, { quorate, runEtcd }) => {
  const { address } = await runEtcd(t);
  assert.equal((await quorate(['put', '-e', address, '--', 'k', '-5'])).code, 0);
  assert.equal((await quorate(['get', '-e', address, 'k'])).out, '-5\n');
});

async function* pieces(...bytes: readonly Buffer[]): AsyncGenerator<Buffer> {
  yield* bytes;
}

testModes('a large binary value round-trips unchanged through stdin and stdout', async (t, { quorate, runEtcd }) => {
  const { address } = await runEtcd(t);
  const value = Buffer.alloc(300_000, Buffer.from([0xff, 0, 0x0a, 0xfe, 0x0d]));
  const input = (): AsyncIterable<Uint8Array> => pieces(value.subarray(0, 7), value.subarray(7));
  assert.equal((await quorate(['put', 'k', '-e', address], {}, { input })).out, 'created\n');
  const written: Uint8Array[] = [];
  const outBytes = (bytes: Uint8Array): Promise<void> => Promise.resolve(void written.push(bytes));
  await quorate(['get', '--raw', 'k', '-e', address], {}, { outBytes });
  assert.ok(Buffer.concat(written).equals(value));
  const json = JSON.parse((await quorate(['get', '--json', 'k', '-e', address])).out) as Record<string, string>;
  assert.deepEqual(json, { key: 'k', valueBase64: value.toString('base64') });
});

testModes('put distinguishes a missing value from an empty one', async (t, { quorate, runEtcd }) => {
  const { address } = await runEtcd(t);
  const nothing = await quorate(['put', 'k', '-e', address], {}, { input: () => pieces() });
  assert.equal(nothing.code, 2);
  assert.match(nothing.err, /^quorate: no value: pass it after the key \(''/);
  const terminal = await quorate(['put', 'k', '-e', address], {}, { input: () => undefined });
  assert.equal(terminal.code, 2);
  assert.match(terminal.err, /missing required argument 'value'/);
  assert.equal((await quorate(['put', 'k', '', '-e', address])).out, 'created\n');
  assert.equal((await quorate(['get', 'k', '-e', address])).out, '\n');
});

const BIN = fileURLToPath(new URL('../../../../server/dist/programs/quorate.js', import.meta.url));
test('an argument that is not UTF-8 is refused', async () => {
  // Use a shell to produce the raw bytes, because Node.js can pass only text as arguments.
  const script = `exec "$0" "$@" "$(printf 'k\\377')" value`;
  const put = execute('sh', ['-c', script, process.execPath, BIN, 'put', '-e', await unusedAddress()]);
  await assert.rejects(put, { code: 2, stderr: /an argument is not UTF-8: .*quorate import/ });
});

testModes('get passes the requested consistency level to the server', async (t, { quorate, runEtcd }) => {
  const asked: string[] = [];
  const { address } = await runEtcd(t, {
    executor: (executor) =>
      executorWith(executor, {
        read(consistency, done) {
          asked.push(consistency);
          executor.read(consistency, done);
        },
      }),
  });
  await quorate(['get', 'a', '--consistency', 'serializable', '-e', address]);
  await quorate(['get', 'a', '-e', address]);
  assert.deepEqual(asked, ['serializable', 'linearizable']);
  assert.equal((await quorate(['get', 'a', '--consistency', 'maybe', '-e', address])).code, 2);
});

testModes(
  'commands read endpoints from flags or QUORATE_ENDPOINTS and skip unreachable ones',
  async (t, { login, quorate, runEtcd }) => {
    const { address } = await runEtcd(t);
    const nobody = await unusedAddress();
    assert.equal((await quorate(['put', 'a', 'b', '-e', nobody, '-e', address])).code, 0);
    assert.equal(
      (
        await quorate(['get', 'a'], {
          QUORATE_ENDPOINTS: `${nobody}, ${login === 'none' ? 'http' : 'https'}://${address}/`,
        })
      ).out,
      'b\n',
    );
    assert.equal(
      (await quorate(['--endpoint', nobody, '-e', address, 'get', 'a'])).out,
      'b\n',
      'in front of the command',
    );
    assert.equal((await quorate(['-e', nobody, 'get', 'a', '-e', address])).code, 0, 'in front and behind');
    const nothingToAsk = await quorate(['-e', address, 'serve', '--print-config']);
    assert.deepEqual([nothingToAsk.code, nothingToAsk.err], [2, 'quorate: serve does not accept --endpoint\n']);
    const none = await quorate(['get', 'a', '-e', nobody]);
    assert.deepEqual(none, { code: 4, out: '', err: `quorate: ${nobody}: connection refused\n` });
    const wrong = await quorate(['get', 'a', '-e', 'nowhere']);
    assert.deepEqual(
      [wrong.code, wrong.err],
      [2, 'quorate: invalid endpoint number 1: expected host:port, and any login in --user\n'],
    );
  },
);

/** Wraps a member's interface so that every read and write fails with `failure`. */
const failing =
  (failure: Failure) =>
  (executor: MemberExecutor): MemberExecutor =>
    executorWith(executor, {
      execute: (_command, done) => done(failure),
      put: (_command, waiter) => waiter.done(failure),
      read: (_consistency, done) => done(failure),
    });

const NO_LEADER: Failure = { ok: false, code: 'no-leader', outcome: 'rejected', message: 'no leader' };
const UNKNOWN: Failure = { ok: false, code: 'outcome-unknown', outcome: 'unknown', message: 'the leader was lost' };
const NOT_SAID: Failure = { ok: false, code: 'timeout', outcome: 'rejected', message: 'timed out' };

testModes('commands try the next endpoint when a member has no leader', async (t, { quorate, runEtcd }) => {
  const { address } = await runEtcd(t, { executor: failing(NO_LEADER) });
  const { address: healthy } = await runEtcd(t);
  assert.equal((await quorate(['put', 'a', 'b', '-e', address, '-e', healthy])).code, 0);
  assert.equal((await quorate(['get', 'a', '-e', address, '-e', healthy])).out, 'b\n');
  const alone = await quorate(['put', 'a', 'b', '--timeout', '2s', '-e', address]);
  assert.equal(alone.code, 4);
  assert.equal((await quorate(['put', 'a', 'b', '--timeout', '1000h', '-e', address, '-e', healthy])).code, 0);
  assert.ok(alone.err.startsWith(`quorate: ${address}: no leader: less than a majority`), alone.err);
  assert.match(alone.err, /keep the remaining data directories, .* --force-new-cluster/);
});

/**
 * Starts a member that never responds to a read or write. Resolves with the address of a relay, which then hangs up if
 * `hangsUp` is set.
 */
async function runSilent(t: TestContext, { runEtcd }: Mode, hangsUp: boolean): Promise<string> {
  const ignore = (): void => (hangsUp ? link.cut() : undefined);
  const { address } = await runEtcd(t, {
    executor: (executor) => executorWith(executor, { execute: ignore, put: ignore, read: ignore }),
  });
  const link = await Link.to(address);
  t.after(() => link.close());
  return link.endpoint;
}

testModes('--timeout applies to each endpoint separately', async (t, mode) => {
  const [silent, { address }] = [await runSilent(t, mode, false), await mode.runEtcd(t)];
  const run = (...argv: readonly string[]) => mode.quorate([...argv, '--timeout', '3s', '-e', silent, '-e', address]);
  const [put, get] = await Promise.all([run('put', 'a', 'b'), run('get', 'a')]);
  assert.deepEqual([put.code, get.code], [5, 3], put.err + get.err);
});

test('commands skip a rate-limited member', async (t) => {
  const refusal = {
    'content-type': 'application/grpc',
    'grpc-status': 8,
    'grpc-message': 'etcdserver: too many requests',
  };
  const server = createHttp2Server().on('stream', (stream) =>
    stream.on('error', () => {}).respond(refusal, { endStream: true }),
  );
  await once(server.listen(0, 'localhost'), 'listening');
  t.after(() => server.close());
  const [limited, { address }] = [`localhost:${(server.address() as AddressInfo).port}`, await runPlainEtcd(t)];
  assert.equal((await plainQuorate(['put', 'a', 'b', '-e', limited, '-e', address])).out, 'created\n');
});

/** Starts a server that accepts connections and never sends a byte. Resolves with its address. */
async function runFrozen(t: TestContext): Promise<string> {
  const server = createTcpServer((socket) => socket.on('error', () => {}).resume());
  await once(server.listen(0, 'localhost'), 'listening');
  t.after(() => server.close());
  return `localhost:${(server.address() as AddressInfo).port}`;
}

testModes('commands skip an unresponsive endpoint without sending writes to it', async (t, { quorate, runEtcd }) => {
  const { member, address } = await runEtcd(t);
  const frozen = await runFrozen(t);
  await Promise.all([member.kv.put('a', '1'), member.kv.put('b', '1')]);
  const passing = ['get a', 'put c 1', 'del b', 'ls', 'history a', 'member list'].map(async (line) => {
    const { code, err } = await quorate([...line.split(' '), '--timeout', '1000h', '-e', frozen, '-e', address]);
    assert.equal(code, 0, `${line}: ${err}`);
  });
  const [alone] = await Promise.all([quorate(['put', 'a', '2', '--timeout', '500ms', '-e', frozen]), ...passing]);
  assert.deepEqual([alone.code, alone.err], [4, `quorate: ${frozen}: no response in time\n`]);
});

test('put succeeds through a load balancer that routes half of its connections to an unresponsive member', async (t) => {
  const targets = [await runFrozen(t), (await runPlainEtcd(t)).address];
  let dials = 0;
  const link = await Link.to(() => targets[dials++ % 2]);
  t.after(() => link.close());
  const ran = await plainQuorate(['put', 'a', 'b', '-e', link.endpoint]);
  assert.deepEqual(ran, { code: 0, out: 'created\n', err: '' });
});

testModes(
  'a serializable read works without a leader when authentication is enabled',
  async (t, { quorate, runEtcd }) => {
    const { member, address } = await runEtcd(t, {
      executor: (executor) =>
        executorWith(executor, {
          read: (consistency, done) =>
            consistency === 'serializable' ? executor.read(consistency, done) : done(NO_LEADER),
        }),
    });
    await member.kv.put('a', 'b');
    assert.equal((await quorate(['get', 'a', '--consistency', 'serializable', '-e', address])).out, 'b\n');
    assert.equal((await quorate(['get', 'a', '--timeout', '1s', '-e', address])).code, 4);
  },
);

test('put exits with code 1 after too many failed logins', async (t) => {
  const server = await runPlainEtcd(t);
  await setUpAuth(server);
  // The date moves only here, so that the wait grows beyond the command's timeout.
  let nowMs = Date.now();
  t.mock.method(Date, 'now', () => nowMs);
  const put = (password: string) => plainQuorate(['put', 'a', 'b', '--user', `root:${password}`, '-e', server.address]);
  for (let guess = 0; guess < 13; guess += 1) {
    nowMs += 300_000;
    assert.match((await put(`guess ${guess}`)).err, /authentication failed/);
  }
  const refused = await put(PASSWORD);
  assert.match(refused.err, /^quorate: too many failed logins/);
  assert.equal(refused.code, 1);
});

test('a write whose response is lost is retried and applied exactly once', async (t) => {
  let losses = 0;
  const server = await runPlainEtcd(t, {
    executor: (executor) =>
      executorWith(executor, {
        execute: (command, done, ...rest) =>
          executor.execute(command, losses-- > 0 ? () => done(UNKNOWN) : done, ...rest),
      }),
  });
  // A change of roles gives this server the cluster version that has sessions.
  assert.equal((await plainQuorate(['role', 'add', 'any', '-e', server.address])).code, 0);
  for (const [line, out] of Object.entries({ 'put --create a b': 'created\n', 'del a': 'deleted\n' })) {
    losses = 1;
    const ran = await plainQuorate([...line.split(' '), '-e', server.address]);
    assert.deepEqual([ran, losses], [{ code: 0, out, err: '' }, -1]);
  }
});

test('a write is not retried after a lost response if the server cannot deduplicate writes', async (t) => {
  // A server of this mode stays at a cluster version that has no sessions.
  const mode = new Mode('none');
  const { quorate, runEtcd } = mode;
  const hangingUp = await runSilent(t, mode, true);
  const { member, address } = await runEtcd(t);
  const put = await quorate(['put', 'a', 'b', '-e', hangingUp, '-e', address]);
  assert.equal(put.code, 5);
  assert.match(put.err, /outcome unknown: the change may or may not have been made\n$/);
  assert.equal(await member.kv.get('a'), undefined);
  assert.equal((await quorate(['get', 'a', '-e', hangingUp, '-e', address])).code, 3);
  for (const failure of [UNKNOWN, NOT_SAID]) {
    const { address: losing } = await runEtcd(t, { executor: failing(failure) });
    assert.equal((await quorate(['put', 'a', 'b', '-e', losing, '-e', address])).code, 5, failure.code);
    assert.equal((await quorate(['del', 'a', '-e', losing, '-e', address])).code, 5, failure.code);
    assert.equal(await member.kv.get('a'), undefined);
    assert.equal((await quorate(['get', 'a', '-e', losing, '-e', address])).code, 3, failure.code);
  }
});

testModes(
  'an oversized request is rejected with an error that explains the size limit',
  async (t, { quorate, runEtcd }) => {
    const { address } = await runEtcd(t, { requestBytesMax: 1000 });
    const { code, err } = await quorate(['put', 'k', 'x'.repeat(1000), '-e', address]);
    assert.equal(code, 1);
    assert.match(err, /^quorate: request is too large: requests are limited to 1572864 bytes \(or --max-request-bytes/);
  },
);

test('an unrelated web server is not mistaken for a member', async (t) => {
  const web = createServer((_request, response) => response.writeHead(404).end('<h1>nothing</h1>\x1b[2J'));
  await new Promise<void>((resolve) => web.listen(0, 'localhost', resolve));
  t.after(() => web.close());
  const foreign = await plainQuorate(['put', 'k', 'v', '-e', `localhost:${(web.address() as AddressInfo).port}`]);
  assert.deepEqual([foreign.code, foreign.err], [1, 'quorate: the server does not appear to be running Quorate\n']);
});

test('after a proxy error, a write reports an unknown outcome and a read tries the next endpoint', async (t) => {
  const { address } = await runPlainEtcd(t);
  for (const status of [502, 504]) {
    const proxy = createServer((_request, response) => response.writeHead(status).end('<h1>no response</h1>'));
    await once(proxy.listen(0, 'localhost'), 'listening');
    t.after(() => proxy.close());
    const flags = ['--timeout', '1000h', '-e', `localhost:${(proxy.address() as AddressInfo).port}`, '-e', address];
    assert.equal((await plainQuorate(['put', 'a', 'b', ...flags.slice(0, -2)])).code, 5);
    // The client prefers the endpoint that speaks HTTP/2.
    const lines = ['put b c', 'member remove other', 'get a', 'member list'];
    const runs = await Promise.all(lines.map((line) => plainQuorate([...line.split(' '), ...flags])));
    assert.deepEqual(
      runs.map(({ code }) => code),
      [0, 5, 3, 0],
      JSON.stringify(runs),
    );
  }
});

test('put, get and del work through a proxy that speaks only HTTP/1.1', async (t) => {
  const server = await runPlainEtcd(t);
  await setUpAuth(server);
  const proxy = createServer((request, response) => {
    const { url, method, headers } = request;
    const forwarded = httpRequest(`http://${server.address}${url}`, { method, headers, agent: false });
    request.pipe(forwarded).once('response', (reply) => reply.pipe(response.writeHead(reply.statusCode ?? 502)));
  });
  await once(proxy.listen(0, 'localhost'), 'listening');
  t.after(() => proxy.close());
  const endpoint = `localhost:${(proxy.address() as AddressInfo).port}`;
  for (const [user, line, code, text] of [
    ['root', 'put a 1', 0, 'created'],
    ['root', 'put a 2', 0, 'updated'],
    ['root', 'put --create a 3', 1, 'quorate: key already exists'],
    ['reader', 'put a 4', 1, 'quorate: permission denied'],
    ['root', 'get a', 0, '2'],
    ['root', 'del a', 0, 'deleted'],
    ['root', 'get a', 3, 'quorate: key not found'],
  ] as const) {
    const ran = await plainQuorate([...line.split(' '), '--user', `${user}:${PASSWORD}`, '-e', endpoint]);
    assert.deepEqual([ran.code, ran.out + ran.err], [code, `${text}\n`], line);
  }
});

testModes(
  'a write whose response is lost over HTTP/1.1 is not retried',
  async (t, { quorate, runEtcd, serverPair }) => {
    const [hangingUp, { address }] = [await startHangUpServer(t, serverPair), await runEtcd(t)];
    assert.equal((await quorate(['put', 'a', 'b', '-e', hangingUp, '-e', await unusedAddress()])).code, 5);
    assert.equal((await quorate(['get', 'a', '-e', hangingUp, '-e', address])).code, 3);
  },
);
