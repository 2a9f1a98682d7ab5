/**
 * Slows the syncs of real processes, as a throttled volume does. A preloaded library blocks the calling thread after
 * each sync, and after each write to a file with O_DSYNC. Programs that bypass the C library, such as etcd, are not
 * slowed.
 *
 *     const syncs = new SlowSyncs();
 *     const cluster = await ProcessCluster.start({ size: 3, command: () => syncs.wrap(command) });
 *     syncs.set(1_100);
 *
 * Members with different disks need one SlowSyncs each.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdtempSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { removeFolderOnExit } from './process-member.js';

/**
 * C source of the preloaded library. It reads the delay in milliseconds from a file's size, because a size changes
 * atomically.
 */
const SOURCE = String.raw`
#define _GNU_SOURCE
#include <fcntl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

static long synced(long result) {
  struct stat delay;
  if (result < 0 || stat(DELAY_FILE, &delay) != 0 || delay.st_size == 0) return result;
  struct timespec left = { delay.st_size / 1000, delay.st_size % 1000 * 1000000 };
  while (nanosleep(&left, &left) != 0) {}
  return result;
}
static long written(int fd, long result) {
  return result >= 0 && (fcntl(fd, F_GETFL) & O_DSYNC) ? synced(result) : result;
}
int fsync(int fd) { return synced(syscall(SYS_fsync, fd)); }
int fdatasync(int fd) { return synced(syscall(SYS_fdatasync, fd)); }
ssize_t pwrite64(int fd, const void *bytes, size_t length, off_t offset) {
  return written(fd, syscall(SYS_pwrite64, fd, bytes, length, offset));
}
ssize_t pwritev64(int fd, const struct iovec *parts, int count, off_t offset) {
  return written(fd, syscall(SYS_pwritev, fd, parts, count, offset, 0L));
}
// The versions of Node.js call these functions by different names.
ssize_t pwrite(int, const void *, size_t, off_t) __attribute__((alias("pwrite64")));
ssize_t pwritev(int, const struct iovec *, int, off_t) __attribute__((alias("pwritev64")));
`;

/** The `skip` option of a test that needs SlowSyncs. */
export function withoutSlowSyncs(): string | false {
  const isAble = process.platform === 'linux' && process.arch.endsWith('64') && spawnSync('cc', ['-v']).status === 0;
  return !isAble && 'needs 64-bit Linux and a C compiler';
}

export class SlowSyncs {
  readonly #library: string;
  readonly #delayFile: string;

  /** Compiles the library into a directory that is removed when this process exits. */
  constructor() {
    const folder = mkdtempSync(path.join(tmpdir(), 'quorate-syncs-'));
    removeFolderOnExit(folder);
    this.#library = path.join(folder, 'slow-syncs.so');
    this.#delayFile = path.join(folder, 'delay');
    writeFileSync(this.#delayFile, '');
    const define = `-DDELAY_FILE=${JSON.stringify(this.#delayFile)}`;
    execFileSync('cc', ['-shared', '-fPIC', define, '-o', this.#library, '-x', 'c', '-'], { input: SOURCE });
  }

  /** Returns a command that runs `command` with slowed syncs. It turns off io_uring, which bypasses the C library. */
  wrap(command: readonly string[]): readonly string[] {
    return ['env', `LD_PRELOAD=${this.#library}`, 'UV_USE_IO_URING=0', ...command];
  }

  /** Adds that many whole milliseconds to each later sync. The delay starts at 0. */
  set(milliseconds: number): void {
    truncateSync(this.#delayFile, milliseconds);
  }
}
