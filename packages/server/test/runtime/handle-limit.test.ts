/** Tests that client connections cannot use up the file handles that the write-ahead log needs. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { WITHOUT_PROC } from '@quorate/testkit/common/capabilities';
import { connectionsWithin, handleLimit } from '../../src/runtime/handle-limit.js';

const MODULE = fileURLToPath(new URL('../../src/runtime/handle-limit.js', import.meta.url));

test('the connection limit is lowered to leave file descriptors free for other uses', () => {
  assert.equal(connectionsWithin(10_000, Infinity), 10_000);
  assert.equal(connectionsWithin(10_000, 1024), 768);
  assert.equal(connectionsWithin(500, 1024), 500);
  assert.equal(connectionsWithin(10_000, 100), 50);
});

test('handleLimit() returns the open file limit of the current process', {
  skip: process.platform === 'win32' ? 'Windows has no such limit' : false,
}, () => {
  const program = `import(${JSON.stringify(MODULE)}).then(({ handleLimit }) => console.log(handleLimit()))`;
  const limited = execFileSync('sh', ['-c', 'ulimit -n 300; exec "$0" -e "$1"', process.execPath, program]);
  assert.equal(limited.toString(), '300\n');
  assert.ok(handleLimit() > 0);
});

test('without /proc, handleLimit() generates a process report only once', () => {
  const flags = WITHOUT_PROC ? [] : [`--import=${import.meta.resolve('@quorate/testkit/systems/as-macos')}`];
  const program = `let reports = 0;
    process.report.getReport = () => ({ userLimits: { open_files: { soft: ++reports } } });
    import(${JSON.stringify(MODULE)}).then(({ handleLimit }) => console.log([handleLimit(), handleLimit()].join()))`;
  assert.equal(execFileSync(process.execPath, [...flags, '-e', program]).toString(), '1,1\n');
});
