/** Tests a data directory on a laptop, whose host name changes with the network. */
import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { test } from 'node:test';
import { lockDirectory } from '../../src/disk/directory-lock.js';

test('a process warns only once while it waits for a lock held by another host', async (t) => {
  const root = mkdtempSync(path.join(tmpdir(), 'quorate-desktop-'));
  t.after(() => rmSync(root, { recursive: true }));
  const dir = path.join(root, 'renamed');
  mkdirSync(dir);
  const claim = { pid: 7, startTime: '', boot: '', host: 'at-the-office', isLocal: false, isHeld: true };
  writeFileSync(path.join(dir, 'lock-7-1'), JSON.stringify(claim));
  const warn = t.mock.method(process, 'emitWarning', () => {});
  (await lockDirectory(dir, { takeoverTimeoutMs: 3000 })).release();
  const warnings = warn.mock.calls.map((call) => String(call.arguments[0])).join('\n');
  assert.match(warnings, /^waiting 3 s for .*renamed: the process with pid 7 on at-the-office did not close it.*$/);
});
