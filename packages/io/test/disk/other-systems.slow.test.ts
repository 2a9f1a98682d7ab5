/** Tests the real disk adapter against other systems' behaviour, simulated by stubbing node:fs. */
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { describe, test } from 'node:test';
import { open } from '@quorate/member';
import { diskContract } from '@quorate/testkit/contracts/disk';
import { FileDisk } from '../../src/disk/file-disk.js';
import { makeFolder, missingDirectories } from '../../src/disk/make-directory.js';
import type { DiskDone, DiskError } from '../../src/interfaces/disk.js';

type Callback = (error: Error | null | undefined, ...results: unknown[]) => void;
type Call = (...parameters: unknown[]) => unknown;

/** The node:fs functions that take a callback as their last argument. */
const CALLS = ['close', 'fdatasync', 'fstat', 'fsync', 'ftruncate', 'open', 'rename', 'unlink', 'write', 'writev'];

/**
 * Replaces functions of node:fs, even in modules that have already imported them. Returns a function that restores the
 * originals.
 */
function replace(names: readonly string[], replacement: (original: Call, name: string) => Call): () => void {
  const functions = fs as unknown as Record<string, Call>;
  const originals = names.map((name) => [name, functions[name] as Call] as const);
  for (const [name, original] of originals) functions[name] = replacement(original, name);
  syncBuiltinESMExports();
  return () => {
    for (const [name, original] of originals) functions[name] = original;
    syncBuiltinESMExports();
  };
}

/** Returns a wrapper that makes the first `times` calls fail. */
function failing(code: string, times: number): (original: Call) => Call {
  let left = times;
  return (original) =>
    (...parameters) => {
      left -= 1;
      if (left < 0) return original(...parameters);
      const done = parameters.at(-1) as Callback;
      setImmediate(done, Object.assign(new Error(`${code}: as the system says`), { code }));
      return undefined;
    };
}

function temporaryFolder(): string {
  return fs.mkdtempSync(path.join(tmpdir(), 'quorate-systems-'));
}

async function withFolder(run: (folder: string) => Promise<void>): Promise<void> {
  const folder = temporaryFolder();
  try {
    await run(folder);
  } finally {
    fs.rmSync(folder, { recursive: true });
  }
}

async function withDisk(run: (disk: FileDisk, folder: string) => Promise<void>): Promise<void> {
  await withFolder(async (folder) => {
    const disk = new FileDisk(folder);
    await run(disk, folder);
    await new Promise<void>((resolve) => disk.close(resolve));
  });
}

function finish(operation: (done: DiskDone) => void): Promise<DiskError | undefined> {
  return new Promise((resolve) => operation(resolve));
}

async function onWindows(run: () => Promise<void>): Promise<void> {
  const platform = Object.getOwnPropertyDescriptor(process, 'platform') as PropertyDescriptor;
  Object.defineProperty(process, 'platform', { value: 'win32' });
  try {
    await run();
  } finally {
    Object.defineProperty(process, 'platform', platform);
  }
}

/** Makes a node:fs function report "no error" as Deno does: with undefined instead of null. */
const withoutNull = (original: Call): Call => {
  return (...parameters) => {
    const done = parameters.at(-1) as Callback;
    return original(...parameters.slice(0, -1), (error: Error | null, ...results: unknown[]) =>
      done(error ?? undefined, ...results),
    );
  };
};

diskContract('file disk when fs callbacks receive undefined instead of null on success', async () => {
  const restore = replace(CALLS, withoutNull);
  const root = temporaryFolder();
  const disk = new FileDisk(root);
  return {
    disk,
    close: async () => {
      await new Promise<void>((resolve) => disk.close(resolve));
      restore();
      fs.rmSync(root, { recursive: true });
    },
  };
});

describe('file disk on other platforms', () => {
  test('a member works when fs callbacks receive undefined instead of null on success', () =>
    withFolder(async (dir) => {
      const restore = replace(CALLS, withoutNull);
      try {
        const member = await open({ dir });
        await member.kv.put('a', 'b');
        await member.close();
      } finally {
        restore();
      }
    }));

  test('on Windows, operations on files held open by a virus scanner are retried', () =>
    onWindows(() =>
      withDisk(async (disk) => {
        for (const code of ['EPERM', 'EACCES', 'EBUSY']) {
          const restore = replace(['open', 'rename', 'unlink'], (original) => failing(code, 2)(original));
          try {
            assert.equal(await finish((done) => disk.create('a', 0, done)), undefined);
            assert.equal(await finish((done) => disk.rename('a', 'b', done)), undefined);
            assert.equal(await finish((done) => disk.remove('b', done)), undefined);
          } finally {
            restore();
          }
        }
      }),
    ));

  test('an operation still succeeds after a temporary shortage of file handles', () =>
    withDisk(async (disk) => {
      for (const code of ['EMFILE', 'ENFILE']) {
        const restore = replace(['open'], (original) => failing(code, 2)(original));
        try {
          assert.equal(await finish((done) => disk.create('a', 0, done)), undefined);
          assert.equal(await finish((done) => disk.syncDirectory('', done)), undefined);
          assert.equal(await finish((done) => disk.remove('a', done)), undefined);
        } finally {
          restore();
        }
      }
    }));

  test('outside Windows, a file-in-use error is reported immediately', () =>
    withDisk(async (disk) => {
      const restore = replace(['rename'], failing('EPERM', 1));
      try {
        await finish((done) => disk.create('a', 0, done));
        assert.equal((await finish((done) => disk.rename('a', 'b', done)))?.code, 'denied');
      } finally {
        restore();
      }
    }));

  test('open() recommends a local disk if the file system does not support fsync', () =>
    withFolder(async (dir) => {
      const restore = replace(['fsync'], failing('EINVAL', Number.POSITIVE_INFINITY));
      try {
        await assert.rejects(open({ dir }), (error: Error) => {
          assert.match(error.message, /cannot store the log in \S+ because the file system .*local disk.*EINVAL/);
          assert.ok(error.message.includes(fs.realpathSync(dir)));
          return true;
        });
      } finally {
        restore();
      }
    }));

  test('creating a directory on a nonexistent Windows drive fails immediately', async () => {
    await assert.rejects(
      missingDirectories(
        'Q:\\data\\one',
        async () => false,
        (one) => path.win32.dirname(one),
      ),
      {
        message: 'cannot create Q:\\data\\one: Q:\\ does not exist',
      },
    );
  });

  test('the parents of new directories are synced', (t) =>
    withFolder(async (root) => {
      const synced: number[] = [];
      const { fsync } = fs;
      const spy = t.mock.method(fs, 'fsync', (fd: number, done: fs.NoParamCallback) => {
        synced.push(fs.fstatSync(fd).ino);
        fsync(fd, done);
      });
      syncBuiltinESMExports();
      try {
        await makeFolder(path.join(root, 'a', 'b'));
        assert.deepEqual(synced, [fs.statSync(root).ino, fs.statSync(path.join(root, 'a')).ino]);
      } finally {
        spy.mock.restore();
        syncBuiltinESMExports();
      }
    }));

  test('removing a file does not affect other hard links to it', () =>
    withDisk(async (disk, folder) => {
      const sizeBytes = 9 * 1024 * 1024;
      assert.equal(await finish((done) => disk.create('log', sizeBytes, done)), undefined);
      fs.linkSync(path.join(folder, 'log'), path.join(folder, 'backup'));
      assert.equal(await finish((done) => disk.remove('log', done)), undefined);
      // Wait until the disk adapter has finished with the removed file `log`. The adapter truncates removed files in
      // the background, in order. So remove a second file, and wait for that file to shrink.
      assert.equal(await finish((done) => disk.create('next', sizeBytes, done)), undefined);
      const witness = fs.openSync(path.join(folder, 'next'), 'r');
      assert.equal(await finish((done) => disk.remove('next', done)), undefined);
      while (fs.fstatSync(witness).size === sizeBytes) await new Promise((resolve) => setTimeout(resolve, 10));
      fs.closeSync(witness);
      assert.equal(fs.statSync(path.join(folder, 'backup')).size, sizeBytes);
    }));
});
