/** Tests that the server's settings are used to open a real member. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { test } from 'node:test';
import { open } from '@quorate/member';
import { freePorts } from '@quorate/testkit';
import { openWith } from '../../src/startup/defaults.js';
import { createLog } from '../../src/startup/log.js';

test('a member listens on all interfaces when its peer address has no host', async (t) => {
  const dir = mkdtempSync(path.join(tmpdir(), 'quorate-open-'));
  const [port = 0] = await freePorts(1);
  const member = await openWith(open)({
    dir,
    name: 'node1',
    peer: { listen: `:${port}`, advertise: `localhost:${port}`, token: 'sixteen-characters' },
    clientAddress: 'localhost:1',
    found: true,
    join: undefined,
    heartbeatMs: 100,
    electionMs: 500,
    snapshotLogBytesMin: 1024 * 1024,
    segmentBytes: 1024 * 1024,
    awaitDisk: 'brief',
    requestTimeoutMs: 1000,
    log: createLog({ level: 'silent', format: 'json' }),
    onFault: () => assert.fail(),
    signal: new AbortController().signal,
  });
  t.after(async () => {
    await member.close();
    rmSync(dir, { recursive: true, force: true });
  });
  await new Promise<void>((resolve, reject) => {
    const socket = connect({ host: '127.0.0.1', port }, () => resolve(void socket.destroy()));
    socket.once('error', reject);
  });
});
