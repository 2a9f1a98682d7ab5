/** Checks the systemd units with systemd-analyze. */
import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { type TestContext, test } from 'node:test';
import { DEPLOY, toolFor } from './tools.js';

/** Highest acceptable exposure score from systemd-analyze. Lower scores are safer. */
const EXPOSURE_MAX = 2;
const UNITS = ['quorate.service', 'quorate-verify.service', 'quorate-verify.timer'];

/**
 * Copies the units, and makes the copies point to an executable that exists. The drop-in for backups is a part of each
 * service.
 */
function unitFolder(t: TestContext): string {
  const folder = mkdtempSync(path.join(tmpdir(), 'quorate-unit-'));
  t.after(() => rmSync(folder, { recursive: true, force: true }));
  for (const name of UNITS) {
    const files = name.endsWith('.service') ? [name, 'backup.conf'] : [name];
    const unit = files.map((file) => readFileSync(path.join(DEPLOY, 'systemd', file), 'utf8')).join('');
    writeFileSync(path.join(folder, name), unit.replace('/usr/local/bin/quorate', process.execPath));
  }
  return folder;
}

test("the unit files pass systemd's verification", async (t) => {
  const folder = unitFolder(t);
  await toolFor(t, 'systemd-analyze')?.run('verify', ...UNITS.map((name) => path.join(folder, name)));
});

for (const name of UNITS.filter((unit) => unit.endsWith('.service'))) {
  test(`${name} stays within its systemd-analyze security exposure limit`, async (t) => {
    const file = path.join(unitFolder(t), name);
    const judged = await toolFor(t, 'systemd-analyze')?.run('security', '--offline=true', '--no-pager', file);
    if (judged === undefined) return;
    const exposure = /Overall exposure level for \S+: ([\d.]+)/.exec(judged)?.[1];
    assert.ok(Number(exposure) <= EXPOSURE_MAX, judged);
  });
}
