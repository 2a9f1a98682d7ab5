/** Checks the systemd unit with systemd-analyze. */
import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { type TestContext, test } from 'node:test';
import { DEPLOY, toolFor } from './tools.js';

/** Highest acceptable exposure score from systemd-analyze. Lower scores are safer. */
const EXPOSURE_MAX = 2;

/** Copies the systemd unit, and makes the copy point to an executable that exists. */
function unitFile(t: TestContext): string {
  const folder = mkdtempSync(path.join(tmpdir(), 'quorate-unit-'));
  t.after(() => rmSync(folder, { recursive: true, force: true }));
  const file = path.join(folder, 'quorate.service');
  const unit = readFileSync(path.join(DEPLOY, 'systemd', 'quorate.service'), 'utf8');
  writeFileSync(file, unit.replace('/usr/local/bin/quorate', process.execPath));
  return file;
}

test('systemd finds no fault with the unit', async (t) => {
  await toolFor(t, 'systemd-analyze')?.run('verify', unitFile(t));
});

test('the service may do little besides what it needs', async (t) => {
  const judged = await toolFor(t, 'systemd-analyze')?.run('security', '--offline=true', '--no-pager', unitFile(t));
  if (judged === undefined) return;
  const exposure = /Overall exposure level for quorate\.service: ([\d.]+)/.exec(judged)?.[1];
  assert.ok(Number(exposure) <= EXPOSURE_MAX, judged);
});
