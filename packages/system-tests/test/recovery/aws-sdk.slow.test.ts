/**
 * Runs aws-sdk.ts in a network namespace that has only loopback, because Amazon's SDK may ask the metadata address of a
 * real machine.
 */
import assert from 'node:assert/strict';
import { execFile, spawnSync } from 'node:child_process';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { skipWithout } from '@quorate/testkit/common/tools';

const skip = spawnSync('unshare', ['-rn', 'true']).status === 0 ? skipWithout('ip') : 'needs a network namespace';

test('backup requests use AWS SDK credentials only when configured to do so', { skip }, async () => {
  const script = fileURLToPath(new URL('aws-sdk.js', import.meta.url));
  const words = ['-rn', 'sh', '-c', 'ip link set lo up && exec "$@"', 'sh', process.execPath, script];
  const { stdout } = await promisify(execFile)('unshare', words, { env: { PATH: `${process.env['PATH']}:/usr/sbin` } });
  const { unasked, denied, both, ...signers } = JSON.parse(stdout) as Record<string, string>;
  assert.deepEqual(signers, { instance: 'instance', container: 'container', irsa: 'sts', process: 'process' });
  assert.match(unasked ?? '', /^0 requests.*S3 needs credentials.*QUORATE_BACKUP_S3_AWS_SDK/s);
  assert.match(denied ?? '', /failed to get credentials from the AWS SDK: AccessDenied/);
  assert.doesNotMatch(denied ?? '', /the-token/);
  assert.match(both ?? '', /^0 requests.*cannot be combined with/s);
});
