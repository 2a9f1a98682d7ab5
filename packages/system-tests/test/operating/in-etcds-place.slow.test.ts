/** Tests real member processes started with etcd's flags and ETCD_* variables. */
import assert from 'node:assert/strict';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { describe, it } from 'node:test';
import {
  EtcdServers,
  freePorts,
  httpCall,
  ProcessMember,
  QUORATE_ETCD,
  STEADY_FLAGS,
  waitUntil,
} from '@quorate/testkit';
import { expectStatus, membersOf, statusOf } from '../common/support.js';

async function withMembers(members: number, scenario: (servers: EtcdServers) => Promise<void>): Promise<void> {
  const flags = { ...STEADY_FLAGS, 'log-format': 'console', 'heartbeat-interval': '50' };
  const servers = await EtcdServers.create({ command: QUORATE_ETCD, members, flags });
  try {
    await scenario(servers);
  } finally {
    await servers.stop();
  }
}

async function put(member: ProcessMember, key: string): Promise<void> {
  expectStatus(await member.call({ method: 'POST', path: '/key', body: { key, value: 'v' }, timeoutMs: 20_000 }), 201);
}

async function holds(member: ProcessMember, key: string): Promise<void> {
  expectStatus(await member.call({ method: 'GET', path: `/key/${key}`, timeoutMs: 20_000 }), 200);
}

function get(address: string, target: string): ReturnType<typeof httpCall> {
  return httpCall({ address, method: 'GET', path: target });
}

describe('quorate-etcd', () => {
  it('forms a cluster when two of three members are up, and the third member can join later', () =>
    withMembers(3, async ({ members }) => {
      const [first, second, third] = members as [ProcessMember, ProcessMember, ProcessMember];
      first.start();
      await first.waitLog(/waiting-for-members/);
      second.start();
      await Promise.all([first.waitReady(), second.waitReady()]);
      await put(first, 'a');
      third.start();
      await third.waitReady();
      await holds(third, 'a');
      await Promise.all(members.map((member) => member.kill('SIGKILL')));
      for (const member of members) member.start();
      await Promise.all(members.map((member) => member.waitReady()));
      await put(second, 'b');
      await holds(third, 'b');
      const ids = await Promise.all(members.map(async (member) => (await statusOf(member)).clusterId));
      assert.equal(new Set(ids).size, 1);
    }));

  it('listens on all addresses given in environment variables and notifies systemd when ready', () =>
    withMembers(1, async (servers) => {
      const { folder } = servers;
      const { name, address, peerAddress, dataDirectory } = servers.member(0);
      const [also = 0, metrics = 0, peerAlso = 0] = await freePorts(3);
      const settings = {
        ...servers.flagsOf(0),
        'listen-client-urls': `http://${address},http://127.0.0.1:${also}`,
        'listen-peer-urls': `http://${peerAddress},http://127.0.0.1:${peerAlso}`,
        'listen-metrics-urls': `http://127.0.0.1:${metrics}`,
      };
      const variables = Object.entries(settings).map(
        ([flag, value]) => [`ETCD_${flag.toUpperCase().replaceAll('-', '_')}`, value] as const,
      );
      // A fake systemd-notify that writes its arguments to a file.
      const notes = path.join(folder, 'notes');
      const program = path.join(folder, 'systemd-notify');
      writeFileSync(program, `#!/bin/sh\necho "$@ $NOTIFY_SOCKET" > ${notes}\n`, { mode: 0o755 });
      const env = {
        ...Object.fromEntries(variables),
        PATH: `${folder}:${process.env['PATH'] ?? ''}`,
        NOTIFY_SOCKET: '/run/notify',
      };
      const member = new ProcessMember({
        name,
        address,
        peerAddress,
        dataDirectory,
        command: QUORATE_ETCD,
        workingFolder: folder,
        env,
      });
      member.start();
      try {
        await member.waitReady();
        await put(member, 'a');
        for (const at of [address, `127.0.0.1:${also}`]) expectStatus(await get(at, '/key/a'), 200);
        const own = `127.0.0.1:${metrics}`;
        for (const target of ['/metrics', '/health', '/livez', '/readyz']) expectStatus(await get(own, target), 200);
        expectStatus(await get(own, '/key/a'), 404);
        assert.deepEqual((await membersOf(member)).get(name)?.clientUrls, [`http://${address}`]);
        const text = await waitUntil(
          () => existsSync(notes) && readFileSync(notes, 'utf8').trim(),
          'systemd-notify is called',
          { evidence: () => member.logText(20) },
        );
        assert.equal(text, `--ready --pid=${member.pid ?? 0} /run/notify`);
        const lines = /settings read[^]*ready to serve client requests/;
        await waitUntil(() => lines.test(member.logText(100)), "the log has the settings' summary and etcd's words");
        const exit = await member.kill('SIGTERM');
        assert.deepEqual(exit, { code: 0, signal: null });
      } finally {
        await member.kill('SIGKILL');
      }
    }));

  it('can be stopped while waiting for a quorum', () =>
    withMembers(3, async (servers) => {
      const member = servers.member(0);
      member.start();
      await member.waitLog(/waiting-for-members/);
      const alive = await member.call({ method: 'GET', path: '/livez' });
      expectStatus(alive, 200);
      const exit = await member.kill('SIGTERM');
      assert.equal(exit.code, 0);
    }));
});
