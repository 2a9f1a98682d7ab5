/**
 * Lists the differences between operating systems. Other source files test a capability here, and never a system's
 * name.
 */

export interface OperatingSystem {
  /** Whether /proc describes processes, and gives each open file a short path. */
  readonly hasProc: boolean;
  /** Whether containers may share a data directory. Such a system also reports Linux's file system type numbers. */
  readonly hasContainers: boolean;
  /** Whether O_DSYNC makes a write as durable as fdatasync() does. */
  readonly hasSyncedWrites: boolean;
  /** Whether a directory can be opened and synced. */
  readonly syncsDirectories: boolean;
  /** Whether a file can be renamed or deleted while any program has it open. */
  readonly removesOpenFiles: boolean;
  /** Whether a path may name a drive, so that the working directory cannot simply be put before it. */
  readonly hasDrives: boolean;
  /** Whether Unix domain sockets exist as files, so that a directory's permissions can keep other users out. */
  readonly hasSocketFiles: boolean;
  /** Whether signals can pause a process, or ask it to end. */
  readonly hasSignals: boolean;
  /** Whether Node.js can write to a pipe on standard error without blocking. */
  readonly hasNonBlockingOutput: boolean;
  /** Whether a process has a limit on its open files. */
  readonly limitsOpenFiles: boolean;
  /** Whether scripts such as npm are batch files, which only cmd.exe can start. */
  readonly hasBatchFiles: boolean;
  /** The kind of lock that the kernel releases when its process ends (kernel-lock.ts). */
  readonly kernelLock: 'socket' | 'flock' | 'open-file';
  /** The option with which `ps` prints environments, on systems that list their processes that way. */
  readonly psEnvironmentOption?: string;
}

const UNIX = {
  hasProc: false,
  hasContainers: false,
  hasSyncedWrites: false,
  syncsDirectories: true,
  removesOpenFiles: true,
  hasDrives: false,
  hasSocketFiles: true,
  hasSignals: true,
  hasNonBlockingOutput: true,
  limitsOpenFiles: true,
  hasBatchFiles: false,
  kernelLock: 'flock',
} as const;

const BSD: OperatingSystem = { ...UNIX, psEnvironmentOption: '-e' };

const SYSTEMS: Readonly<Record<string, OperatingSystem>> = {
  linux: { ...UNIX, hasProc: true, hasContainers: true, hasSyncedWrites: true, kernelLock: 'socket' },
  darwin: { ...UNIX, psEnvironmentOption: '-E' },
  win32: {
    hasProc: false,
    hasContainers: false,
    hasSyncedWrites: false,
    syncsDirectories: false,
    removesOpenFiles: false,
    hasDrives: true,
    hasSocketFiles: false,
    hasSignals: false,
    hasNonBlockingOutput: false,
    limitsOpenFiles: false,
    hasBatchFiles: true,
    kernelLock: 'open-file',
  },
};

export function operatingSystem(platform: string = process.platform): OperatingSystem {
  return SYSTEMS[platform] ?? BSD;
}

/**
 * Whether Finder or Explorer has made this file. Both hide their files, so a directory that holds only those looks
 * empty.
 */
export function isFileManagerFile(name: string): boolean {
  return /^(?:\.DS_Store|\._.+|desktop\.ini|Thumbs\.db)$/i.test(name);
}
