/** Tests the command line of a batch file. The test of the package's first day gives such lines to cmd.exe. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { batchLine } from '../../src/keys/start-command.js';

test('batch file arguments are quoted only if they are empty or contain special characters', () => {
  assert.equal(batchLine(['run', '', 'a"&b', 'c\\"', 'd e\\']), 'run "" "a""&b" "c\\\\""" "d e\\\\"');
});

test('a batch file argument with a line break is rejected', () => {
  assert.throws(() => batchLine(['a\nb']), { exitCode: 2, message: /line break/ });
});
