/** Prevents connections from exhausting the file descriptor limit. A member stops if it cannot open a new log file. */
import { readFileSync } from 'node:fs';

/** File descriptors reserved for the log, snapshots, peers and the runtime. This is several times what they need. */
const KEPT_HANDLES = 256;

/**
 * Returns the connection limit: `wanted`, reduced if necessary to leave KEPT_HANDLES file descriptors free. If the process has very few
 * descriptors, connections may still use half of them.
 */
export function connectionsWithin(wanted: number, handlesMax: number): number {
  return Math.min(wanted, Math.max(Math.floor(handlesMax / 2), handlesMax - KEPT_HANDLES));
}

/** Returns this process's limit on open files, or Infinity if there is no limit. */
export function handleLimit(): number {
  try {
    // Reading this file takes a fraction of the time of process.report.
    return Number(/^Max open files +(\d+)/m.exec(readFileSync('/proc/self/limits', 'latin1'))?.[1] ?? Infinity);
  } catch {
    return reportedLimit();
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
