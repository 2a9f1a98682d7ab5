import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { CliIo } from '../src/common/io.js';
import { ProgressLine, type ProgressStep, withProgress } from '../src/common/progress.js';
import { withStatusLine } from '../src/common/status-line.js';

const MIB = 1024 * 1024;
const SILENT: CliIo = { env: {}, out: () => {}, err: () => {} };

/** `after` lets time pass, adds an amount, and returns the line on display. */
function displayOf(step: ProgressStep): { progress: ProgressLine; after: (ms: number, amount: number) => string } {
  let nowMs = 0;
  let line = '';
  const status = (text: string): void => {
    line = text;
  };
  const progress = new ProgressLine({ ...SILENT, status }, step, () => nowMs);
  const after = (ms: number, amount: number): string => {
    nowMs += ms;
    progress.add(amount);
    return line;
  };
  return { progress, after };
}

test('the progress line shows the amount done, the rate and the time remaining', () => {
  const { after } = displayOf({ label: 'saving', unit: 'bytes', total: 1024 * MIB });
  assert.equal(after(100, MIB), '');
  assert.equal(after(900, 9 * MIB), 'saving: 10.0 MiB, 0% of 1.0 GiB, 10.0 MiB/s, 1m 42s left');
  assert.equal(after(6_000, 0), 'saving: 10.0 MiB, 0% of 1.0 GiB, 0 B/s');
  assert.equal(after(5_000, 502 * MIB), 'saving: 512.0 MiB, 50% of 1.0 GiB, 100.4 MiB/s, 6s left');
  assert.equal(after(5_000, 1024 * MIB), 'saving: 1.5 GiB, 204.8 MiB/s');
});

test('the progress line resets for each step and disappears when the work is done', () => {
  const { progress, after } = displayOf({ label: 'exporting', unit: 'keys' });
  assert.equal(after(2_000, 500), 'exporting: 500 keys, 250 keys/s');
  progress.begin({ label: 'comparing' });
  assert.equal(after(3_000, 0), 'comparing: 3s');
  progress.end();
  assert.equal(after(3_000, 1), '');
});

test('the progress line fits the terminal width and is erased before other output', async () => {
  let screen = '';
  const write = (text: string): void => {
    screen += text;
  };
  const io = withStatusLine(
    { env: {}, out: write, err: write, outBytes: () => Promise.resolve() },
    { columns: () => 6, hasOutput: false },
  );
  const failing = withProgress(io, { label: 'any' }, () => {
    io.status?.('0123456789');
    io.out('one\n');
    io.err('two\n');
    io.status?.('again');
    void io.outBytes?.(Buffer.from('for a file'));
    assert.ok(screen.includes('again') && !screen.endsWith('\r\u001B[K'));
    return Promise.reject(new Error('broken'));
  });
  await assert.rejects(failing, /broken/);
  assert.equal(screen.replaceAll('\u001B[K', '~'), '\r01234~\r~one\ntwo\n\ragain~\r~');
});
