/**
 * Tests one path through each of an operator's daily tools: slow requests, top, permissions below root, changed
 * settings, a hung disk.
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdtempSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { promisify } from 'node:util';
import { Client } from '@quorate/client';
import { SERVICES } from '@quorate/proto';
import type { ClusterLoad } from '@quorate/server/calling';
import { type ProcessCluster, type ProcessMember, skipWithoutEtcd, waitUntil } from '@quorate/testkit';
import { quorate } from '@quorate/testkit/servers/command-line';
import { shortLivedCommand, startCluster } from '../common/support.js';

const PASSWORD = 'a password for all';
const VALUE = 'a-value-that-no-log-repeats';
const KV = SERVICES['etcdserverpb.KV'];
/** Holds back every fsync() of a member while a file beside this script has the member's process id as its name. */
const HANGING_DISK = `
const fs = require('node:fs');
const { fsync } = fs;
fs.fsync = function held(...call) {
  if (fs.existsSync(__dirname + '/' + process.pid)) setTimeout(held, 20, ...call);
  else fsync(...call);
};
require('node:module').syncBuiltinESMExports();`;

describe('monitoring and administration', () => {
  const folder = mkdtempSync(path.join(tmpdir(), 'quorate-operators-'));
  const inFolder = (name: string): string => path.join(folder, name);
  let cluster: ProcessCluster;
  let leader: ProcessMember;
  let follower: ProcessMember;
  let client: Client;
  let headers: Record<string, string>;

  const run = (user: string, ...argv: readonly string[]): ReturnType<typeof quorate> =>
    quorate(argv, { QUORATE_ENDPOINTS: leader.address, QUORATE_USER: `${user}:${PASSWORD}` });
  const http = async ({ address }: ProcessMember, method: string, target: string, body?: object): Promise<string> => {
    const response = await fetch(`http://${address}${target}`, {
      method,
      headers,
      ...(body && { body: JSON.stringify(body) }),
    });
    return `${response.status} ${await response.text()}`;
  };
  const put = (key: string, value = VALUE): Promise<unknown> =>
    client.call(KV.Put, { key: Buffer.from(key), value: Buffer.from(value) }, { metadata: headers });
  const change = async (text: string, expected = /settings changed/): Promise<void> => {
    const positions = cluster.members.map((member) => member.logPosition);
    writeFileSync(inFolder('next'), text);
    renameSync(inFolder('next'), inFolder('settings.env'));
    // The signal stands in for the watch, for which a crowded machine may have no watcher left.
    for (const { pid } of cluster.members) if (pid !== undefined) process.kill(pid, 'SIGHUP');
    await Promise.all(cluster.members.map((member, at) => member.waitLog(expected, positions[at])));
  };

  before(async () => {
    writeFileSync(inFolder('settings.env'), '');
    writeFileSync(inFolder('disk.cjs'), HANGING_DISK);
    const env = {
      // The leader must outlast the pause of its only follower.
      QUORATE_ELECTION_TIMEOUT: '15s',
      QUORATE_SETTINGS_FILE: inFolder('settings.env'),
      QUORATE_DISK_TIMEOUT: '500ms',
    };
    cluster = await startCluster({ size: 2, env }, () =>
      shortLivedCommand().toSpliced(1, 0, '--require', inFolder('disk.cjs')),
    );
    [leader, follower] = [await cluster.leader(), await cluster.follower()];
    client = new Client({ endpoints: [leader.address] });
    await client.auth.addUser('root', PASSWORD);
    await client.auth.grantRole('root', 'root');
    await client.auth.addUser('anna', PASSWORD);
    await client.auth.addRole('backup');
    await client.auth.grantRole('anna', 'backup');
    await client.auth.enable();
    const { token } = await client.call(SERVICES['etcdserverpb.Auth'].Authenticate, {
      name: 'root',
      password: PASSWORD,
    });
    headers = { authorization: token };
  });
  after(async () => {
    await client?.close();
    await cluster?.stop();
    rmSync(folder, { recursive: true });
  });

  it('slow requests are logged for every protocol without revealing stored values', async () => {
    await change('QUORATE_SLOW_REQUEST=200ms');
    const position = leader.logPosition;
    follower.pause();
    const leaving = new AbortController();
    const left = fetch(`http://${leader.address}/key/left%2F1`, { method: 'DELETE', headers, signal: leaving.signal });
    const requests = Promise.all([
      client.call(KV.Range, { key: Buffer.from('slow/get') }, { metadata: headers }),
      put('slow/grpc'),
      http(leader, 'POST', '/v3/kv/txn', {
        success: [{ request_put: { key: btoa('slow/gateway'), value: btoa(VALUE) } }],
      }),
      http(leader, 'POST', '/key', { key: 'slow/http', value: VALUE }),
      http(leader, 'POST', '/v3/lock/lock', { name: btoa('slow/lock') }),
    ]);
    await waitUntil(
      async () => /proposals_pending [5-9]/.test(await http(leader, 'GET', '/metrics')),
      'the writes to arrive',
    );
    // This pause makes the waiting writes slow. A longer one does no harm.
    await delay(400);
    leaving.abort();
    await assert.rejects(left);
    follower.resume();
    await requests;
    const expected = [
      ['grpc', 'Put'],
      ['grpc', 'Range'],
      ['gateway', 'Txn'],
      ['http', '"POST /key"'],
    ];
    for (const [protocol, method] of expected) {
      const line = await leader.waitLog(
        new RegExp(`method=${method} key=slow/ user=root address=\\S+:\\d+ protocol=${protocol} outcome=OK`),
        position,
      );
      const [, diskMs, replicationMs] = /diskMs=(\d+) replicationMs=(\d+)/.exec(line) ?? [];
      assert.ok(Number(diskMs) + Number(replicationMs) >= 200, line);
    }
    await leader.waitLog(/key=left\/ user=root address=127\.0\.0\.1:[1-9]/, position);
    assert.doesNotMatch(leader.logLines().join(), new RegExp(`${VALUE}|method=Lock`));
  });

  it('the "backup" and "monitor" permissions can be granted separately', async () => {
    const file = inFolder('backup');
    assert.match((await run('anna', 'top')).err, /permission denied: top requires .* monitor/);
    await run('root', 'role', 'grant-permission', 'backup', 'monitor');
    assert.equal((await run('anna', 'top', '--interval', '100ms')).code, 0);
    assert.match((await run('anna', 'snapshot', 'save', file)).err, /permission denied/);
    await run('root', 'role', 'grant-permission', 'backup', 'backup');
    await run('root', 'role', 'revoke-permission', 'backup', '--cluster', 'monitor');
    assert.equal((await run('root', 'role', 'get', 'backup')).out, 'backup  the cluster\n');
    assert.equal((await run('anna', 'snapshot', 'save', file)).code, 0);
    assert.match((await run('anna', 'get', 'slow/grpc')).err, /permission denied/);
    if (skipWithoutEtcd() !== false) return;
    const argv = [
      '--endpoints',
      leader.address,
      '--user',
      `anna:${PASSWORD}`,
      '--dial-timeout=30s',
      'snapshot',
      'save',
      `${file}.db`,
    ];
    await promisify(execFile)('etcdctl', argv);
    assert.ok(statSync(`${file}.db`).size > 0);
  });

  it('"quorate top" shows the load on every member', async () => {
    const during = async (...argv: readonly string[]): Promise<string> => {
      const state = { isOver: false };
      const ran = run('root', 'top', '--interval', '300ms', ...argv).finally(() => (state.isOver = true));
      while (!state.isOver) {
        await Promise.all([put('jobs/\x1b[2J/7'), http(follower, 'GET', '/key/cache%2F1'), delay(10)]);
      }
      return (await ran).out;
    };
    const load = await waitUntil(async () => {
      const measured = JSON.parse(await during('--json')) as ClusterLoad;
      return measured.members.every(({ requests = 0 }) => requests > 1) && measured;
    }, 'requests at both members within a measurement');
    assert.deepEqual(load.prefixes.map(({ prefix }) => prefix).toSorted(), ['cache/', 'jobs/\x1b[2J/']);
    assert.ok(load.methods.some(({ method, requests, bytes }) => method === 'Put' && bytes > requests * VALUE.length));
    assert.ok(load.callers.some(({ user }) => user === 'root'));
    await waitUntil(async () => /^jobs\/\\x1b\[2J\/ +\d/m.test(await during()), 'the escaped prefix');
    assert.match(await http(leader, 'GET', '/cluster/top?seconds=60'), /^400 .*from 0.1 to 10/s);
  });

  it('the quota, limits and audit log settings can be reloaded without a restart', async () => {
    const large = 'x'.repeat(95_000);
    await change('QUORATE_QUOTA=50000');
    await assert.rejects(put('large', large), /database space exceeded/);
    await change(
      `QUORATE_QUOTA=9000000\nQUORATE_AUDIT_LOG=${inFolder('missing/audit')}`,
      /the settings are wrong.*QUORATE_AUDIT_LOG/,
    );
    const metrics = await http(leader, 'GET', '/metrics');
    assert.ok(metrics.includes('quota_backend_bytes 50000\n') && metrics.includes('settings_reload_failed 1\n'));
    const audit = `QUORATE_AUDIT_LOG=${inFolder('audit')}`;
    await change(
      `QUORATE_QUOTA=9000000\n${audit}\nSERVICE_VAL_MAX_LEN=300\nQUORATE_UI=off`,
      /need a restart.*QUORATE_UI/,
    );
    await waitUntil(() => put('large', large), 'the end of the alarm');
    assert.match(await http(leader, 'PUT', '/key/long', { value: 'x'.repeat(300) }), /^20/);
    await change('QUORATE_USER_REQUESTS_PER_SECOND=1');
    await waitUntil(
      async () => (await http(leader, 'POST', '/v3/kv/range', { key: btoa('a') })).startsWith('429'),
      'a refusal',
    );
    await change('');
    await put('unaudited');
    assert.match(await http(leader, 'PUT', '/key/long', { value: 'x'.repeat(300) }), /^400 value size/);
    const lines = (): string => readFileSync(inFolder('audit'), 'utf8');
    await waitUntil(
      () => /"call":"Put","about":{"key":"large".*"QUORATE_AUDIT_LOG":{"from":"[^"]+","to":null}/s.test(lines()),
      'the audit lines',
    );
    assert.doesNotMatch(lines(), /unaudited/);
  });

  it('an idle follower stops reporting ready while its disk is unresponsive', async () => {
    const hang = inFolder(String(follower.pid));
    const position = follower.logPosition;
    writeFileSync(hang, '');
    assert.ok((await follower.waitLog(/disk-hangs.*operation=sync/, position)).includes(follower.dataDirectory));
    await waitUntil(
      async () => (await http(follower, 'GET', '/readyz')).startsWith('503 [-]disk failed: the disk is stalled'),
      'the probe to fail',
    );
    assert.match(await http(follower, 'GET', '/livez'), /^200/);
    const { code, out } = await run('root', 'status', '--strict');
    assert.deepEqual([code, out.includes(`the disk on ${follower.name} is stalled`)], [1, true], out);
    rmSync(hang);
    await follower.waitLog(/disk-recovered/, position);
    await waitUntil(async () => (await http(follower, 'GET', '/readyz')).startsWith('200'), 'the probe to pass');
  });
});
