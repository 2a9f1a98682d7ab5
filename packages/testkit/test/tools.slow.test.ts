/** Tests the installer of the tests' tools, and what a missing tool does to a test. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { describe, type TestContext, test } from 'node:test';
import { findTool, TOOLS } from '../src/common/tools.js';

const INSTALLER = 'tools/install-test-tools.sh';
const MODULE = 'packages/testkit/dist/src/common/tools.js';

interface Machine {
  readonly checkout: string;
  readonly home: string;
  /** Runs a command in the checkout, and returns its exit code and its output. */
  readonly run: (command: readonly string[], ci?: string) => readonly [code: number | null, output: string];
}

/** Makes a fresh checkout on a machine that has only basic commands and the given shell scripts. */
function machine(t: TestContext, scripts: Readonly<Record<string, string>>): Machine {
  const root = mkdtempSync(path.join(tmpdir(), 'quorate-machine-'));
  t.after(() => rmSync(root, { recursive: true }));
  const [checkout = '', home = '', bin = ''] = ['checkout', 'home', 'bin'].map((name) => path.join(root, name));
  for (const folder of [home, bin]) mkdirSync(folder);
  for (const file of [INSTALLER, MODULE, 'package.json']) {
    cpSync(path.join(TOOLS, '..', file), path.join(checkout, file));
  }
  for (const name of ['sh', 'cat', 'dirname', 'grep', 'id', 'mkdir', 'mktemp', 'rm', 'sed']) {
    symlinkSync(findTool(name) ?? name, path.join(bin, name));
  }
  for (const [name, text] of Object.entries(scripts)) {
    writeFileSync(path.join(bin, name), `#!/bin/sh\n${text}\n`, { mode: 0o755 });
  }
  return {
    checkout,
    home,
    run: ([program = '', ...args], ci = '') => {
      const env = { PATH: bin, HOME: home, CI: ci };
      const { status, stdout, stderr } = spawnSync(program, args, { cwd: checkout, env, encoding: 'utf8' });
      return [status, stdout + stderr];
    },
  };
}

describe('external test tools', { skip: process.platform !== 'linux' && 'the installer is for Linux' }, () => {
  test('the installer lists the missing tools and exits successfully when the network is unavailable', (t) => {
    // The first two arguments name the private configuration.
    const { run, checkout, home } = machine(t, { 'apt-get': 'echo "$3"; exit 100', 'apt-cache': 'exit 100' });
    const message = 'install-test-tools: no etcd etcdctl nghttp h2load ip, see .tools/logs/debian.log\n';
    assert.deepEqual(run(['sh', INSTALLER, 'debian']), [0, message]);
    assert.equal(readFileSync(path.join(checkout, '.tools/logs/debian.log'), 'utf8'), 'update\ndownload\n');
    assert.deepEqual(readdirSync(home), []);
  });

  test('the installer skips programs already on the PATH, and reports a missing package manager', (t) => {
    const { run } = machine(t, { etcd: '', etcdctl: '', nghttp: '' });
    assert.deepEqual(run(['sh', INSTALLER, 'debian']), [
      0,
      'install-test-tools: no h2load ip, because apt-get is not on the PATH\n',
    ]);
  });

  test('a test with a missing tool is skipped, unless it runs in CI and the tool could have been installed', (t) => {
    const { run, checkout } = machine(t, { 'apt-get': '' });
    mkdirSync(path.join(checkout, '.tools/bin'), { recursive: true });
    writeFileSync(path.join(checkout, '.tools/bin/hadolint'), '', { mode: 0o755 });
    const program = `import { skipWithout } from './${MODULE}';
      for (const name of ['hadolint', 'etcd', 'helm', 'mvn']) console.log(String(skipWithout(name)));`;
    const command = [process.execPath, '--input-type=module', '--eval', program];
    const others = 'helm is not installed, and neither is its installer micromamba\nmvn is not installed\n';
    assert.deepEqual(run(command), [0, `false\netcd is not installed: run ${INSTALLER}\n${others}`]);
    assert.deepEqual(run(command, 'true'), [0, `false\nfalse\n${others}`]);
  });
});
