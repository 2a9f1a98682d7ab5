/**
 * Runs the failover table with the tests' precompiled programs. Unlike run-tests.ts, it prints each cell at once, and
 * has no time limit.
 */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { prepareEnvironments } from './tests/environment.js';
import { compiledOf } from './tests/files.js';

const TEST = 'packages/system-tests/test/failover/failover.slow.test.ts';

const scratch = mkdtempSync(path.join(tmpdir(), 'quorate-failover-'));
// Ctrl-C ends only the test, so that this process can remove the test's files.
process.on('SIGINT', () => {});
try {
  const env = { CELLS: 'all', ...(await prepareEnvironments(scratch, [TEST])).slow, TMPDIR: scratch };
  const args = ['--test-reporter=spec', compiledOf(TEST)];
  process.exitCode = spawnSync(process.execPath, args, { env, stdio: 'inherit' }).status ?? 1;
} finally {
  rmSync(scratch, { recursive: true, force: true, maxRetries: 5 });
}
