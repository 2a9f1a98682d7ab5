/**
 * Tests that only one member at a time can hold a data directory's lock. This includes cases where the holder dies or
 * runs on another machine.
 */
import assert from 'node:assert/strict';
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { Worker } from 'node:worker_threads';
import { waitUntil } from '@quorate/testkit/common/waiting';
import { lockDirectory } from '../../src/disk/directory-lock.js';
import { FileDisk } from '../../src/disk/file-disk.js';
import { FormerHolders } from '../../src/disk/former-holder.js';
import { checkLockOwner, describeThisProcess } from '../../src/disk/lock-file.js';
import { DiskError } from '../../src/interfaces/disk.js';

const LOCK_MODULE = new URL('../../src/disk/directory-lock.js', import.meta.url).href;
const HOLDER = `
  const { lockDirectory } = await import(${JSON.stringify(LOCK_MODULE)});
  try {
    const lock = await lockDirectory(process.argv[1], { lost: () => console.log('lost') });
    console.log('held');
    process.stdin.on('data', () => { lock.release(); console.log('released'); });
  } catch (error) {
    console.log(error.code + ' ' + error.message);
    process.exit(3);
  }
`;
/** Runs a command in a separate PID namespace, where it gets process id 1 as in a container. */
const CONTAINER = ['unshare', '--kill-child=KILL', '-pf', '--mount-proc'];
const containerSkip =
  spawnSync(CONTAINER[0] as string, [...CONTAINER.slice(1), 'true']).status === 0 ? false : 'no namespaces here';
const linuxSkip = fs.existsSync('/proc/self/stat') ? false : 'there is no /proc';
/**
 * Milliseconds to wait for the current lock holder to renew its lock. If no renewal comes in that time, the lock is
 * taken over, even though the holder may still be alive.
 */
const TAKEOVER_TIMEOUT_MS = 1_500;
/**
 * Options for tests that expect to take over the lock immediately. The wait for a renewal is so long that the test
 * times out if the takeover waits at all.
 */
const AT_ONCE = { takeoverTimeoutMs: 600_000 };
const SOON = { timeout: 60_000 };

class Holder {
  readonly child: ChildProcess;
  #output = '';
  #wake = (): void => {};

  constructor(folder: string, wrapper: readonly string[] = []) {
    const [command, ...parameters] = [...wrapper, process.execPath, '--input-type=module', '-e', HOLDER, folder];
    this.child = spawn(command, parameters, { stdio: ['pipe', 'pipe', 'inherit'] });
    this.child.stdout?.on('data', (chunk) => {
      this.#output += String(chunk);
      this.#wake();
    });
  }

  /** Waits for a whole line. */
  async line(): Promise<string> {
    while (!this.#output.includes('\n')) await new Promise<void>((resolve) => (this.#wake = resolve));
    const [line = ''] = this.#output.split('\n');
    this.#output = this.#output.slice(line.length + 1);
    return line;
  }

  async kill(): Promise<void> {
    if (this.child.exitCode !== null || this.child.signalCode !== null) return;
    const gone = once(this.child, 'exit');
    this.child.kill('SIGKILL');
    await gone;
  }
}

async function withFolder(run: (folder: string) => void | Promise<void>): Promise<void> {
  const folder = fs.mkdtempSync(join(tmpdir(), 'quorate-lock-'));
  try {
    await run(folder);
  } finally {
    fs.rmSync(folder, { recursive: true });
  }
}

async function withHolder(
  folder: string,
  wrapper: readonly string[],
  run: (holder: Holder) => Promise<void>,
): Promise<void> {
  const holder = new Holder(folder, wrapper);
  try {
    assert.equal(await holder.line(), 'held');
    await run(holder);
  } finally {
    await holder.kill();
  }
}

/**
 * Returns a new holder's first line, and kills the holder: one that wrongly got the lock would keep the test from
 * exiting.
 */
async function tryToHold(folder: string, wrapper: readonly string[] = []): Promise<string> {
  const holder = new Holder(folder, wrapper);
  const line = await holder.line();
  await holder.kill();
  return line;
}

function refusedFor(pid: number | undefined): (error: unknown) => boolean {
  return (error) => error instanceof DiskError && error.code === 'denied' && error.message.includes(`pid ${pid}`);
}

async function lockAndRelease(folder: string, options = { takeoverTimeoutMs: TAKEOVER_TIMEOUT_MS }): Promise<void> {
  (await lockDirectory(folder, options)).release();
}

/** Writes a lock file that has only three fields, and no kernel lock. */
function oldClaim(folder: string, claim: { pid: number; startTime: string; boot: string }): string {
  const name = `lock-${claim.pid}-${claim.startTime}`;
  fs.writeFileSync(join(folder, name), JSON.stringify(claim));
  return name;
}

function startTimeOf(pid: number): string {
  const stat = fs.readFileSync(`/proc/${pid}/stat`, 'latin1');
  return stat.slice(stat.lastIndexOf(')') + 2).split(' ')[19] as string;
}

function currentBoot(): string {
  return fs.readFileSync('/proc/sys/kernel/random/boot_id', 'latin1').trim();
}

describe('data directory lock', () => {
  test('a lock holder is considered dead if its lock file was deleted rather than renamed', () =>
    withFolder(async (folder) => {
      const [name, own] = [`lock-${process.pid}-7`, describeThisProcess(folder, true)];
      assert.equal((await checkLockOwner(folder, name, own)).state, 'dead');
      fs.writeFileSync(join(folder, `${name}.taken`), '');
      assert.notEqual((await checkLockOwner(folder, name, own)).state, 'dead');
    }));

  test('[D2] a process cannot lock the same directory again until it releases the lock', () =>
    withFolder(async (folder) => {
      const lock = await lockDirectory(folder);
      await assert.rejects(lockDirectory(join(folder, '.')), refusedFor(process.pid));
      lock.release();
      lock.release();
      assert.deepEqual(fs.readdirSync(folder), []);
      await lockAndRelease(folder);
    }));

  test("[D2] a second process gets an error with the holder's pid while the lock is held", () =>
    withFolder((folder) =>
      withHolder(folder, [], async (holder) => {
        await assert.rejects(lockDirectory(folder), refusedFor(holder.child.pid));
        assert.match(await tryToHold(folder), new RegExp(`^denied .*pid ${holder.child.pid}`));
        holder.child.stdin?.write('\n');
        assert.equal(await holder.line(), 'released');
        await lockAndRelease(folder);
      }),
    ));

  test('the lock of a killed process is taken over at once', SOON, () =>
    withFolder(async (folder) => {
      await withHolder(folder, [], async () => {});
      assert.ok(fs.readdirSync(folder).length > 0, 'its claim is still there');
      await lockAndRelease(folder, AT_ONCE);
      assert.deepEqual(fs.readdirSync(folder), []);
    }),
  );

  test('a lock holder can exit even if its lock file cannot be removed', () =>
    withFolder(async (folder) => {
      const lock = await lockDirectory(folder);
      const [claim = ''] = fs.readdirSync(folder).filter((name) => !name.endsWith('.held'));
      // Replace the lock file with a directory, so that unlinking it fails.
      fs.unlinkSync(join(folder, claim));
      fs.mkdirSync(join(folder, claim));
      lock.release();
      assert.deepEqual(fs.readdirSync(folder), [claim]);
    }));

  test('[D2] a directory with a long path can be locked', () =>
    withFolder(async (root) => {
      const folder = join(root, 'a'.repeat(100), 'b'.repeat(100));
      fs.mkdirSync(folder, { recursive: true });
      await withHolder(folder, [], async ({ child }) => {
        await assert.rejects(lockDirectory(folder), refusedFor(child.pid));
      });
      await lockAndRelease(folder);
    }));

  test('[D2] a container cannot acquire a lock that another container holds', { skip: containerSkip }, () =>
    withFolder((folder) =>
      withHolder(folder, CONTAINER, async () => {
        // The lock holder and this second process run in separate containers, so both have process id 1.
        assert.match(await tryToHold(folder, CONTAINER), /^denied .*pid 1/);
        await assert.rejects(lockDirectory(folder), refusedFor(1));
      }),
    ),
  );

  test("[D2] a worker thread's lock is released when the thread crashes or is terminated", (t) =>
    withFolder(async (folder) => {
      const script = `
        const { parentPort, workerData } = require('node:worker_threads');
        import(${JSON.stringify(LOCK_MODULE)})
          .then(({ lockDirectory }) => lockDirectory(workerData))
          .then(() => parentPort.postMessage('held'));
        process.stdin.once('data', () => { throw new Error('a crash'); });
      `;
      for (const end of ['a crash', 'terminate']) {
        const worker = new Worker(script, { eval: true, workerData: folder, stdin: true });
        t.after(() => worker.terminate());
        await once(worker, 'message');
        await assert.rejects(lockDirectory(folder), refusedFor(process.pid));
        const errors: Error[] = [];
        worker.on('error', (error) => errors.push(error));
        const exit = new Promise((resolve) => worker.once('exit', resolve));
        if (end === 'terminate') await worker.terminate();
        else worker.stdin?.write('x');
        await exit;
        assert.equal(errors[0]?.message, end === 'terminate' ? undefined : end);
        await lockAndRelease(folder);
      }
    }));

  test('[D2] at most one of many concurrent processes acquires the lock', () =>
    withFolder(async (folder) => {
      const holders = Array.from({ length: 4 }, () => new Holder(folder));
      try {
        const lines = await Promise.all(holders.map((holder) => holder.line()));
        assert.ok(lines.filter((line) => line === 'held').length <= 1, lines.join('\n'));
      } finally {
        await Promise.all(holders.map((holder) => holder.kill()));
      }
    }));
});

describe('data directory lock: lock files without a kernel lock', { skip: linuxSkip }, () => {
  test('a stale or torn lock file is taken over once nobody renews it', () =>
    withFolder(async (folder) => {
      const pid = process.ppid;
      oldClaim(folder, { pid, startTime: startTimeOf(pid), boot: 'an earlier one' });
      fs.writeFileSync(join(folder, `lock-${pid}-7`), '{"pid":');
      await lockAndRelease(folder);
      assert.deepEqual(fs.readdirSync(folder), []);
    }));

  test('[D2] a lock is not taken over while an unknown process is writing to the write-ahead log', (t) =>
    withFolder(async (folder) => {
      const claim = { pid: process.ppid, startTime: '1', boot: currentBoot() };
      oldClaim(folder, claim);
      fs.mkdirSync(join(folder, 'wal'));
      const log = join(folder, 'wal', '0000000000000001.log');
      fs.writeFileSync(log, 'a');
      const fd = fs.openSync(log, 'r+');
      const writing = setInterval(() => fs.writeSync(fd, 'b', 0), 100);
      t.after(() => clearInterval(writing));
      await assert.rejects(lockDirectory(folder, { takeoverTimeoutMs: TAKEOVER_TIMEOUT_MS }), refusedFor(claim.pid));
      clearInterval(writing);
      await lockAndRelease(folder);
      // The former lock holder turns out to be alive, and writes through its old file descriptor. That write must not
      // reach the current log.
      fs.writeSync(fd, 'damage', 0);
      fs.closeSync(fd);
      assert.equal(fs.readFileSync(log, 'latin1'), 'b');
      assert.deepEqual(fs.readdirSync(folder), ['wal']);
    }));

  test('[D2] new lock files contain the fields that the previous release requires', () =>
    withFolder(async (folder) => {
      const lock = await lockDirectory(folder);
      const name = fs.readdirSync(folder).find((one) => /^lock-\d+-\d*$/.test(one)) as string;
      const { pid, startTime, boot } = JSON.parse(fs.readFileSync(join(folder, name), 'utf8')) as Record<
        string,
        unknown
      >;
      assert.deepEqual([pid, startTime, boot], [process.pid, startTimeOf(process.pid), currentBoot()]);
      lock.release();
    }));
});

describe('data directory lock across machines', () => {
  const far = { pid: 1, startTime: '7', boot: 'that machine\u2019s', host: 'far', isLocal: false, isHeld: true };
  const NAME = 'lock-1-4711';

  test('[D2] a remote process keeps the lock for as long as it renews the lock file', (t) =>
    withFolder(async (folder) => {
      const claim = join(folder, NAME);
      fs.writeFileSync(claim, JSON.stringify(far));
      let seconds = 1;
      const renewing = setInterval(() => fs.utimesSync(claim, seconds, (seconds += 1)), 200);
      t.after(() => clearInterval(renewing));
      await assert.rejects(
        lockDirectory(folder, { takeoverTimeoutMs: TAKEOVER_TIMEOUT_MS }),
        /in use by the process with pid 1 on far/,
      );
      clearInterval(renewing);
      const begunMs = performance.now();
      await lockAndRelease(folder);
      assert.ok(performance.now() - begunMs >= TAKEOVER_TIMEOUT_MS);
      assert.deepEqual(fs.readdirSync(folder), []);
    }));

  test('[D2] the lock holder is notified when its lock file is deleted', () =>
    withFolder((folder) =>
      withHolder(folder, [], async (holder) => {
        for (const name of fs.readdirSync(folder)) fs.unlinkSync(join(folder, name));
        assert.equal(await holder.line(), 'lost');
        await lockAndRelease(folder);
      }),
    ));

  test('[D2] a process that lost the lock while it was paused can no longer write', () =>
    withFolder(async (folder) => {
      const takeoverTimeoutMs = 40;
      const lost: DiskError[] = [];
      const lock = await lockDirectory(folder, { takeoverTimeoutMs, lost: (error) => lost.push(error) });
      const disk = new FileDisk(folder);
      disk.setLock(lock);
      const create = (path: string): Promise<DiskError | undefined> =>
        new Promise((resolve) => disk.create(path, 0, resolve));
      const standStill = (): void => {
        for (const begunMs = performance.now(); performance.now() - begunMs < takeoverTimeoutMs; );
      };
      standStill();
      assert.equal(await create('before'), undefined, 'the claim is there');
      standStill();
      for (const name of fs.readdirSync(folder)) if (name.startsWith('lock-')) fs.unlinkSync(join(folder, name));
      const error = await create('after');
      assert.equal(error?.code, 'denied');
      assert.match(error.message, /lost the directory/);
      assert.deepEqual(fs.readdirSync(folder), ['before']);
      await waitUntil(() => lost.length > 0, 'it is told');
      await new Promise<void>((resolve) => disk.close(resolve));
      lock.release();
    }));

  test("[D2] a process that was paused during a takeover cannot overwrite the new holder's log", () =>
    withFolder(async (folder) => {
      const taken = join(folder, `${NAME}.taken`);
      fs.writeFileSync(taken, JSON.stringify(far));
      fs.mkdirSync(join(folder, 'wal'));
      const log = join(folder, 'wal', '0000000000000001.log');
      fs.writeFileSync(log, 'old');
      // First case: this process takes over the lock, and copies the log to shut out the former holder. Right after the
      // copy, this process loses the lock too.
      const lost = new DiskError('denied', 'lock', folder, 'lost');
      const stopped = new FormerHolders(folder, 'lock-2-1').fenceOff(() => {
        // The former holder's lock file must be gone by now. If that holder runs on another machine and has the file
        // cached, it could otherwise still renew the lock.
        assert.equal(fs.existsSync(taken), false);
        fs.writeFileSync(log, 'new');
        return Promise.reject(lost);
      });
      await assert.rejects(stopped, lost);
      assert.equal(fs.readFileSync(log, 'latin1'), 'new');
      // Second case: a process was paused while copying the log, and has lost the lock meanwhile. When it resumes, its
      // writes must not reach the current log.
      const copy = fs.openSync(`${log}.copy`, 'w');
      await new FormerHolders(folder, 'lock-3-1').fenceOff(() => Promise.resolve());
      fs.writeSync(copy, 'old', 0);
      fs.closeSync(copy);
      assert.equal(fs.readFileSync(log, 'latin1'), 'new');
      assert.deepEqual(
        [fs.readdirSync(folder), fs.readdirSync(join(folder, 'wal'))],
        [['wal'], ['0000000000000001.log']],
      );
    }));
});
