/** The implementations on Node.js: files, locks, clocks and timers. */

export {
  beginBlockingWrite,
  endBlockingWrite,
  FREQUENT_WRITES,
  observeBlockingWrites,
} from './disk/blocking-writes.js';
export { claimsIn, isClaim } from './disk/directory-claim.js';
export { DirectoryInUse, type DirectoryLock, lockDirectory } from './disk/directory-lock.js';
export { DiskWatch } from './disk/disk-watch.js';
export { FileDisk } from './disk/file-disk.js';
export { whileGrowing } from './disk/growth.js';
export { makeFolder, refuseTilde } from './disk/make-directory.js';
export { toDiskError } from './disk/to-disk-error.js';
export { nodeLoop } from './system/event-loop.js';
export { holdByKernel, isHeldByKernel, SOCKET_PATH_BYTES_MAX } from './system/kernel-lock.js';
export { isFileManagerFile, operatingSystem } from './system/operating-system.js';
export { nodePlatform } from './system/platform.js';
export { RareReports } from './system/rare-reports.js';
export { systemCalendar, systemClock, systemRandom } from './system/system.js';
export { sleep, within } from './system/timeouts.js';
export { forget, later, next, nextIteration, repeatedly, soon } from './system/timers.js';
export { WatchedFiles } from './system/watched-files.js';
