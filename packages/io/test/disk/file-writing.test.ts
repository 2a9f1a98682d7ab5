/** Tests the filling of files with zeros, which takes several writes. */
import assert from 'node:assert/strict';
import { close, closeSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { fillWithZeros } from '../../src/disk/file-writing.js';

const folder = mkdtempSync(join(tmpdir(), 'quorate-zeros-'));
after(() => rmSync(folder, { recursive: true }));

const KiB = 1024;

test('fillWithZeros() zeroes exactly the given byte range', async () => {
  const file = join(folder, 'filled');
  for (const end of [7, 8, 64 * KiB + 6, 64 * KiB + 7, 64 * KiB + 8, 1024 * KiB + 7, 2200 * KiB + 1]) {
    writeFileSync(file, Buffer.alloc(end + 100, 0xff));
    const fd = openSync(file, 'r+');
    assert.ifError(await new Promise((resolve) => fillWithZeros(fd, 7, end, resolve)));
    closeSync(fd);
    assert.ok(readFileSync(file).equals(Buffer.alloc(end + 100, 0xff).fill(0, 7, end)), `up to ${end}`);
  }
});

test('fillWithZeros() reports a write error only once', async () => {
  const file = join(folder, 'read-only');
  writeFileSync(file, '');
  const fd = openSync(file, 'r');
  const errors: unknown[] = [];
  await new Promise((resolve) => fillWithZeros(fd, 0, 2048 * KiB, (error) => resolve(errors.push(error))));
  // Check that no further write follows the error. Such a write would be queued in the thread pool before this close(),
  // and would report a second error.
  await new Promise((resolve) => close(fd, resolve));
  assert.equal(errors.length, 1);
  assert.ok(errors[0] instanceof Error);
});
