/** The seams, and the member's adapters to the machine, for this repository's own packages: files, locks, sockets, timers and passwords. */

export {
  beginBlockingWrite,
  endBlockingWrite,
  FREQUENT_WRITES,
  observeBlockingWrites,
} from './adapters/disk/blocking-writes.js';
export { claimsIn } from './adapters/disk/directory-claim.js';
export { DirectoryInUse, lockDirectory } from './adapters/disk/directory-lock.js';
export { makeFolder, refuseTilde } from './adapters/disk/make-directory.js';
export { holdByKernel, isHeldByKernel, SOCKET_PATH_BYTES_MAX } from './adapters/system/kernel-lock.js';
export { operatingSystem } from './adapters/system/operating-system.js';
export { PasswordsBusyError } from './adapters/system/password-queue.js';
export { BCRYPT_COSTS, hashPassword, isPassword, LOCKED_HASH } from './adapters/system/passwords.js';
export { nodePlatform } from './adapters/system/platform.js';
export { RareReports } from './adapters/system/rare-reports.js';
export { systemCalendar } from './adapters/system/system.js';
export { sleep } from './adapters/system/timeouts.js';
export { WatchedFiles } from './adapters/system/watched-files.js';
export { asciiHost } from './adapters/tcp/ascii-host.js';
export { readDirectly } from './adapters/tcp/direct-reads.js';
export { listenAtHost, withPort } from './adapters/tcp/listen.js';
export * from './seams/index.js';
