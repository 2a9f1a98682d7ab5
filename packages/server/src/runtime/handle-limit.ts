/**
 * Keeps connections from using up all file descriptors, because a member that cannot open a new log file has to stop.
 */
import { readFileSync } from 'node:fs';
import { operatingSystem } from '@quorate/io/node';

/** File descriptors reserved for the log, snapshots, peers and the runtime. This is several times what they need. */
const RESERVED_DESCRIPTORS = 256;

/**
 * Returns the connection limit: `wanted`, lowered if necessary to keep a reserve of file descriptors free. The reserve
 * is RESERVED_DESCRIPTORS or half of `handlesMax`, whichever is smaller.
 */
export function connectionsWithin(wanted: number, handlesMax: number): number {
  return Math.min(wanted, Math.max(Math.floor(handlesMax / 2), handlesMax - RESERVED_DESCRIPTORS));
}

/**
 * The limit from a process report. It is read once, because a report blocks while it looks up the host name of every
 * open socket.
 */
let cachedLimit: number | undefined;

/** Returns this process's limit on open files, or Infinity if there is no limit. */
export function handleLimit(): number {
  if (!operatingSystem().limitsOpenFiles) return Infinity;
  try {
    // Try /proc first, because reading this file is much faster than calling process.report.
    return Number(/^Max open files +(\d+)/m.exec(readFileSync('/proc/self/limits', 'latin1'))?.[1] ?? Infinity);
  } catch {
    return (cachedLimit ??= reportedLimit());
  }
}

interface Report {
  readonly userLimits?: { readonly open_files?: { readonly soft?: number | string } };
}

function reportedLimit(): number {
  const { userLimits } = process.report.getReport() as Report;
  const soft = userLimits?.open_files?.soft;
  return typeof soft === 'number' ? soft : Infinity;
}
