/**
 * Runs the failover table with the tests' precompiled programs. Unlike run-tests.ts, it prints each cell at once, and
 * has no time limit.
 */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { prepareEnvironments } from './tests/environment.js';

const TEST = fileURLToPath(
  new URL('../../packages/system-tests/dist/test/failover/failover.slow.test.js', import.meta.url),
);

const scratch = mkdtempSync(path.join(tmpdir(), 'quorate-failover-'));
// Ctrl-C ends only the test, so that this process can remove the test's files.
process.on('SIGINT', () => {});
try {
  const env = { CELLS: 'all', ...(await prepareEnvironments(scratch, true)).slow, TMPDIR: scratch };
  process.exitCode = spawnSync(process.execPath, ['--test-reporter=spec', TEST], { env, stdio: 'inherit' }).status ?? 1;
} finally {
  rmSync(scratch, { recursive: true, force: true, maxRetries: 5 });
}
