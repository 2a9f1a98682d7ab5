import assert from 'node:assert/strict';
import { test } from 'node:test';
import { read } from '../files.js';
import { Report } from '../tests/report.js';

function printed(details: string): string {
  const lines: string[] = [];
  const report = new Report([], { isVerbose: false, commandFor: () => '', print: (text) => lines.push(text) });
  report.add('tools/test/one.test.ts', { kind: 'failed', name: 'one', details });
  report.printFailures();
  return lines.join('\n');
}

test('a stack trace points to the TypeScript source file and line', () => {
  const { stack = '' } = new Error('thrown here');

  const [, file = '', line] = /\((tools.test.source-lines\.test\.ts):(\d+):\d+\)/.exec(printed(stack)) ?? [];
  assert.match(read(file).split('\n')[Number(line) - 1] ?? '', /new Error\('thrown here'\)/);
});

test('a stack frame without a source map is printed unchanged', () => {
  assert.match(printed('at run (file:///missing/file.js:3:7)'), /at run \(file:\/\/\/missing\/file\.js:3:7\)/);
});
