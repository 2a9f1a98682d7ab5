/** Tests the command line of a batch file. The test of the package's first day gives such lines to cmd.exe. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { batchLine } from '../../src/keys/start-command.js';

test('special characters stay inside quotes, and plain words get none', () => {
  assert.equal(batchLine(['run', '', 'a"&b', 'c\\"', 'd e\\']), 'run "" "a""&b" "c\\\\""" "d e\\\\"');
});

test('a line break, which would end the command, is refused', () => {
  assert.throws(() => batchLine(['a\nb']), { exitCode: 2, message: /line break/ });
});
