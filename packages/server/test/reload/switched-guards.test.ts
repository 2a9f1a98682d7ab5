/** Tests that a guard which is turned on also covers the streams that are open already. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setUpAuth } from '@quorate/testkit/servers/auth-server';
import { bytes, runEtcd, WatchCall } from '@quorate/testkit/servers/server';
import type { AuditEntry } from '../../src/auth/audit.js';

test('a denied request is audited even if its stream was opened before auditing was enabled', async (t) => {
  const entries: AuditEntry[] = [];
  const auditLog = { isOff: true, record: (entry: AuditEntry) => void entries.push(entry) };
  const server = await runEtcd(t, { auditLog });
  const watching = new WatchCall(server, { token: (await setUpAuth(server)).reader });
  watching.create({ key: bytes('mine') });
  await watching.next();
  auditLog.isOff = false;
  watching.create({ key: bytes('other') });
  const { cancelReason } = await watching.next();
  watching.stream.cancel();
  assert.deepEqual(
    entries.map(({ user, call, about, outcome }) => [user, call, about, outcome]),
    [['reader', 'Watch', { key: 'other' }, cancelReason]],
  );
});
