/** Tests the flags that make V8 optimize code early. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { test } from 'node:test';
import { earlyOptimization } from '../../src/runtime/early-optimization.js';

const NODE_20 = '11.3.244.8-node.30';

test('each V8 version gets only the optimization flags that it supports', () => {
  assert.ok(earlyOptimization(NODE_20, []).includes('--interrupt-budget=8192'));
  assert.deepEqual(earlyOptimization('12.4.254.21-node.57', []), ['--invocation-count-for-turbofan=1000']);
  assert.deepEqual(earlyOptimization('12.4.254.21-node.57', ['--interrupt-budget=5']), [
    '--invocation-count-for-turbofan=1000',
  ]);
});

test('a V8 flag on the command line overrides the built-in tuning, however it is spelled', () => {
  const given = ['--interrupt_budget=5', '--max_inlined_bytecode_size_cumulative=5'];
  assert.deepEqual(earlyOptimization(NODE_20, given), ['--no-turbo-loop-peeling']);
  assert.deepEqual(earlyOptimization('12.4.254.21-node.57', ['--invocation-count-for-turbofan=5']), []);
  const rare = ['-interrupt-budget=5', '--noturbo-loop-peeling', '--max-inlined-bytecode-size-cumulative=5'];
  assert.deepEqual(earlyOptimization(NODE_20, rare), []);
});

test('the running V8 version accepts the optimization flags', () => {
  const flags = earlyOptimization(process.versions.v8, []);
  const { status, stderr } = spawnSync(process.execPath, [...flags, '--eval', ''], { encoding: 'utf8' });
  assert.deepEqual({ status, stderr }, { status: 0, stderr: '' });
});

test('unsupported flags are silently skipped on a future V8 version', () => {
  const program = `import { setFlag } from '${new URL('../../src/runtime/v8-flags.js', import.meta.url).href}';
    import { runInNewContext } from 'node:vm';
    for (const flag of ['--removed-long-ago=1', '--expose-gc']) setFlag(flag, '99.0.1');
    process.stdout.write(runInNewContext('typeof gc'));`;
  const { stdout, stderr } = spawnSync(process.execPath, ['--input-type=module', '--eval', program], {
    encoding: 'utf8',
  });
  assert.deepEqual({ stdout, stderr }, { stdout: 'function', stderr: '' });
});

test('setFlag() does not spawn a process to test V8 flags on Deno', () => {
  const program = `import { setFlag } from '${new URL('../../src/runtime/v8-flags.js', import.meta.url).href}';
    import children from 'node:child_process';
    children.execFileSync = () => process.exit(1);
    process.versions.deno = '2.8.0';
    setFlag('--expose-gc', '99.0');`;
  assert.equal(spawnSync(process.execPath, ['--input-type=module', '--eval', program]).status, 0);
});
