/** CI boots no guest, so these tests keep the guest's scripts, the manual and the unit in step. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { test } from 'node:test';
import { Page } from '../common/example-cluster.js';
import { ROOT } from '../deploy/tools.js';
import { GUEST, KUBELET, stepsOf } from './steps.js';

function find(file: string, pattern: RegExp): string {
  return pattern.exec(readFileSync(path.join(ROOT, file), 'utf8'))?.[1] ?? assert.fail(`${file} lacks ${pattern}`);
}

function setting(file: string, name: string): string {
  return find(`deploy/systemd/${file}`, new RegExp(`^#?${name}=(.*)$`, 'm'));
}

test('the VM test covers every systemd and image build command in the manual', () => {
  const pages = new Map(['deploying', 'backup', 'restoring'].map((name) => [name, new Page(name)]));
  for (const part of GUEST.parts) assert.match(stepsOf(GUEST, part, pages)[0]?.title ?? '', /^A new machine/);
  const untried = [...pages.values()].flatMap((page) => page.untried);
  assert.deepEqual(
    untried.filter((commands) => /systemctl|systemd|docker (?:build|run)/.test(commands)),
    [],
  );
});

test('the commands used by the kubelet test exist in the manual', () => {
  for (const part of KUBELET.parts) {
    const steps = stepsOf(KUBELET, part);
    assert.ok(steps.length > 0, part);
    for (const { script } of steps) assert.doesNotMatch(script, /^ *manual /m);
  }
});

test('the systemd unit allows writing to the documented audit log path', () => {
  const file = find('docs/operating/users.md', /QUORATE_AUDIT_LOG=(\/[^`\s]+)/);
  assert.equal(path.posix.dirname(file), `/var/log/${setting('quorate.service', 'LogsDirectory')}`);
});

test('both systemd services run as the user defined in sysusers.conf', () => {
  const user = find('deploy/systemd/sysusers.conf', /^u (\S+)/m);
  for (const unit of ['quorate.service', 'quorate-verify.service']) assert.equal(setting(unit, 'User'), user);
});

test('systemd can start a member without accessing the network share used for backups', () => {
  // The backup is in a folder below the share's mount point.
  const share = path.posix.dirname(find('deploy/systemd/backup.env', /file:\/\/(\S+)/));
  assert.equal(setting('backup.conf', 'ReadWritePaths'), `-${path.posix.dirname(share)}`);
});
