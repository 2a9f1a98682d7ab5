/** Watched files are reloaded, whichever way another program replaces them. */
import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { test } from 'node:test';
import { waitUntil } from '@quorate/testkit';
import { WatchedFiles } from '../../src/system/watched-files.js';

test('the file watcher detects writes, renames and Kubernetes symlink swaps', async (t) => {
  const dir = mkdtempSync(path.join(tmpdir(), 'quorate-watched-'));
  const file = (...names: readonly string[]): string => path.join(dir, ...names);
  const fill = (version: string): void => {
    mkdirSync(file(version));
    writeFileSync(file(version, 'tls.crt'), version);
  };
  // Mimic the symlinks of a mounted Kubernetes secret: tls.crt -> ..data/tls.crt, ..data -> ..1
  fill('..1');
  symlinkSync('..1', file('..data'));
  symlinkSync('..data/tls.crt', file('tls.crt'));
  writeFileSync(file('plain'), 'one');
  let changes = 0;
  const watched = new WatchedFiles([file('tls.crt'), file('plain')], () => (changes += 1));
  t.after(() => {
    watched.close();
    rmSync(dir, { recursive: true });
  });
  const steps = [
    () => writeFileSync(file('plain'), 'two'),
    () => {
      writeFileSync(file('new'), 'three');
      renameSync(file('new'), file('plain'));
    },
    () => {
      fill('..2');
      symlinkSync('..2', file('..data_tmp'));
      renameSync(file('..data_tmp'), file('..data'));
    },
  ];
  for (const [done, step] of steps.entries()) {
    assert.equal(changes, done);
    step();
    await waitUntil(() => changes === done + 1);
  }
});

test('constant writes to another file in the directory do not postpone the change notification', async (t) => {
  const dir = mkdtempSync(path.join(tmpdir(), 'quorate-watched-'));
  let isNoticed = false;
  const watched = new WatchedFiles([path.join(dir, 'settings.env')], () => (isNoticed = true));
  const logging = setInterval(() => writeFileSync(path.join(dir, 'log'), 'line'), 50);
  t.after(() => {
    clearInterval(logging);
    watched.close();
    rmSync(dir, { recursive: true });
  });
  await waitUntil(() => isNoticed);
});
