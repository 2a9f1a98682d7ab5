/** The implementations on Node.js: files, locks, clocks and timers. */

export {
  beginBlockingWrite,
  endBlockingWrite,
  FREQUENT_WRITES,
  observeBlockingWrites,
} from './disk/blocking-writes.js';
export { DirectoryInUse, type DirectoryLock, lockDirectory } from './disk/directory-lock.js';
export { FileDisk } from './disk/file-disk.js';
export { waitWhileGrowing } from './disk/growth.js';
export { DiskHangDetector } from './disk/hang-detector.js';
export { isLockFile, listLockFiles } from './disk/lock-file.js';
export { makeFolder, refuseAmbiguousPath } from './disk/make-directory.js';
export { datasyncHandle, syncHandle } from './disk/sync-handle.js';
export { toDiskError } from './disk/to-disk-error.js';
export { nodeLoop } from './system/event-loop.js';
export { acquireKernelLock, isKernelLockHeld, SOCKET_PATH_BYTES_MAX } from './system/kernel-lock.js';
export { LogRateLimiter } from './system/log-rate-limiter.js';
export { isFileManagerFile, operatingSystem } from './system/operating-system.js';
export { nodePlatform } from './system/platform.js';
export { systemClock, systemRandom, systemWallClock } from './system/system.js';
export { sleep, waitAtMost } from './system/timeouts.js';
export {
  clearTimer,
  inMicrotask,
  nextIteration,
  realSetImmediate,
  realSetInterval,
  realSetTimeout,
} from './system/timers.js';
export { WatchedFiles } from './system/watched-files.js';
