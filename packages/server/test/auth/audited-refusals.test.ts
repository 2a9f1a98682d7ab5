/** Tests that the audit log also records callers who are refused before they reach an API. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { connect } from 'node:tls';
import { httpCall, TestCa, waitUntil } from '@quorate/testkit';
import { FakeMember } from '@quorate/testkit/servers/fake-member';
import type { AuditEntry } from '../../src/auth/audit.js';
import { parseAddress } from '../../src/config/address.js';
import { parseConfig } from '../../src/config/parse.js';
import { createLog } from '../../src/startup/log.js';
import { startServer } from '../../src/startup/serve.js';

const open = (): Promise<FakeMember> => Promise.resolve(new FakeMember());

test('requests rejected for a bad Origin, a bad Host or a missing client certificate are audited', async (t) => {
  const ca = new TestCa(t);
  const { certFile, keyFile } = ca.issue('node', 'server');
  const auditLog = ca.write('audit.jsonl', '');
  const flags = {
    serverAddress: 'localhost:0',
    debug: 'true',
    hosts: 'store.test',
    tlsCertFile: certFile,
    tlsKeyFile: keyFile,
    tlsCaFile: ca.caFile,
    tlsPlain: 'allowed',
    auditLog,
  };
  const parsed = parseConfig({ flags, env: {}, readFile: () => undefined });
  assert.ok(parsed.ok, parsed.ok ? '' : parsed.errors.join());
  const log = createLog({ level: 'silent', format: 'json' });
  const server = await startServer(parsed.config, { openMember: open, openStandalone: open, log });
  t.after(() => server.close());
  const { address } = server;

  await httpCall({ address, method: 'POST', path: '//v3/kv/put' });
  const body = { key: 'YQ==', value: 'c2VjcmV0' };
  for (const origin of ['http://stranger.test', 'http://stranger.test', 'http://other.test']) {
    await httpCall({ address, method: 'POST', path: `/v3/kv/put/${'a'.repeat(5000)}`, body, headers: { origin } });
  }
  await httpCall({ address, method: 'GET', path: '/key/a?token=secret', headers: { host: 'stranger.test' } });
  const socket = connect({ ...parseAddress(address), ca: ca.pair.cert }).on('error', () => {});
  t.after(() => socket.destroy());

  const text = (): string => readFileSync(auditLog, 'utf8');
  await waitUntil(() => text().includes('certificate'), 'the last refusal is recorded');
  const lines = text()
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line) as AuditEntry);
  assert.deepEqual(
    lines.map(({ call, outcome }) => [call, outcome]),
    [
      ['POST /v3/kv/put/'.padEnd(1024, 'a'), 'foreign Origin: http://stranger.test'],
      ['GET /key/a', 'foreign Host: stranger.test'],
      ['TLS connection', 'it presented no certificate'],
    ],
  );
  for (const line of lines) assert.match(line.address, /^\S+:\d+$/);
});
