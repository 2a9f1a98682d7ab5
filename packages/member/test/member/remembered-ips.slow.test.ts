/** Members remember their peers' IP addresses, as pods must when they restart one by one behind a DNS cache. */
import assert from 'node:assert/strict';
import dns from 'node:dns';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import type { LookupFunction } from 'node:net';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { test } from 'node:test';
import { waitUntil } from '@quorate/testkit/common/waiting';
import { freePorts } from '@quorate/testkit/processes/free-ports';
import { type MemberStore, open } from '../../src/index.js';

test('two restarted members of three elect a leader although no name leads to either', async (t) => {
  let isStale = false;
  const real = dns.lookup as LookupFunction;
  t.mock.method(dns, 'lookup', (...[name, options, done]: Parameters<LookupFunction>) => {
    if (!name.endsWith('.test')) real(name, options, done);
    else if (isStale) setImmediate(() => done(new Error('ENOTFOUND'), ''));
    else real('127.0.0.1', options, done);
  });

  const root = mkdtempSync(path.join(tmpdir(), 'quorate-ips-'));
  const ports = await freePorts(3);
  const members = ports.map((port, at) => ({ name: `pod${at}`, peerUrls: [`http://pod${at}.test:${port}`] }));
  const opened: MemberStore[] = [];
  t.after(async () => {
    await Promise.all(opened.map((member) => member.close({ timeoutMs: 0 })));
    rmSync(root, { recursive: true, force: true });
  });
  const start = async (at: number): Promise<MemberStore> => {
    const member = await open({
      dir: path.join(root, `pod${at}`),
      name: `pod${at}`,
      peer: { listen: `127.0.0.1:${ports[at]}`, token: 'the join token of this test' },
      cluster: { token: 'a token', members, state: 'new' },
    });
    opened.push(member);
    return member;
  };
  const ipsAt = (at: number): string =>
    String(readFileSync(path.join(root, `pod${at}`, 'peers.json'), 'utf8').match(/(?<="ip": ")[^"]*/g));

  const all = await Promise.all([0, 1, 2].map(start));
  await all[0]?.kv.put('key', 'value');
  await waitUntil(() => [0, 1].every((at) => ipsAt(at) === '127.0.0.1,127.0.0.1'), 'the IP addresses are recorded');
  await Promise.all(all.map((member) => member.close()));

  isStale = true;
  const [first, second] = await Promise.all([0, 1].map(start));
  await first?.kv.put('key', 'another value');
  assert.equal(String((await second?.kv.get('key'))?.value), 'another value');
  // The third member is down, and its address outlasts the restart.
  assert.equal(ipsAt(0), '127.0.0.1,127.0.0.1');
});
