/** Tests the limits that an embedded member changes while it runs. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { test } from 'node:test';
import { waitUntil } from '@quorate/testkit';
import { open } from '../../src/index.js';

test('configure() can raise the quota of a member that has run out of space', async (t) => {
  const dir = mkdtempSync(path.join(tmpdir(), 'quorate-configure-'));
  const member = await open({ dir, quotaBytes: 100_000, peer: { listen: '127.0.0.1:0' } });
  t.after(async () => {
    await member.close();
    rmSync(dir, { recursive: true });
  });
  const value = 'x'.repeat(95_000);
  await member.kv.put('a', value);
  await assert.rejects(member.kv.put('b', value), { code: 'no-space' });
  assert.throws(() => member.configure({ quotaBytes: 1_000_000, userLeasesMax: -1 }), /userLeasesMax/);
  assert.throws(() => member.configure({ electionMs: 1 } as object), /electionMs/);
  member.configure({ userLeasesMax: 5, quotaBytes: undefined });
  assert.equal(member.cluster.status().quotaBytes, 100_000);
  member.configure({ quotaBytes: 1_000_000 });
  await waitUntil(() => member.cluster.status().alarms.length === 0, 'the end of the alarm');
  await member.kv.put('b', value);
});
