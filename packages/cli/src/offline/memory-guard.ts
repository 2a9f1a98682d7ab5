/**
 * Ends a load before memory runs out. Otherwise V8 would abort with a stack trace, or the kernel would kill a process,
 * perhaps the member whose directory is being read.
 */
import { readFileSync } from 'node:fs';
import { freemem, totalmem } from 'node:os';
import { getHeapSpaceStatistics } from 'node:v8';
import { operatingSystem } from '@quorate/io/node';
import { machineMemory } from '@quorate/member/starting';

export const OUT_OF_MEMORY = 'too little memory is free to hold all its data. Copy it to a larger machine';
const OUT_OF_HEAP =
  'too little memory: its keys exceed the JavaScript heap. Raise that with NODE_OPTIONS=--max-old-space-size=MIB';
const RESERVE_BYTES = 64 * 1024 * 1024;
/** V8 gives up before its heap is quite full. */
const HEAP_SHARE_MAX = 0.8;
const CHECK_INTERVAL_MS = 10;

/** Returns the function to call during the load. Both throw if the data does not fit. */
export function memoryGuard(expectedBytes: number): () => void {
  const { totalBytes, heapBytes, oldBytes = Infinity } = machineMemory();
  const limitBytes = process.memoryUsage.rss() + freeBytes(totalBytes) - RESERVE_BYTES;
  if (process.memoryUsage.rss() + expectedBytes > limitBytes) throw new Error(OUT_OF_MEMORY);

  let dueMs = 0;
  return () => {
    if (performance.now() < dueMs) return;
    dueMs = performance.now() + CHECK_INTERVAL_MS;
    if (process.memoryUsage.rss() > limitBytes) throw new Error(OUT_OF_MEMORY);
    // Bun has no V8, and so no limit of the heap.
    if (process.versions['bun'] !== undefined) return;

    const oldSpaces = getHeapSpaceStatistics().filter(({ space_name }) => !space_name.startsWith('new_'));
    const usedBytes = oldSpaces.reduce((sum, space) => sum + space.space_used_size, 0);
    if (usedBytes > HEAP_SHARE_MAX * Math.min(heapBytes, oldBytes)) throw new Error(OUT_OF_HEAP);
  };
}

/** Only Linux counts its file cache as free, and tells what the other processes of a container use. */
function freeBytes(totalBytes: number): number {
  const usedBytes = totalBytes < totalmem() ? containerBytes() : 0;
  const leftBytes = totalBytes - Math.max(usedBytes, process.memoryUsage.rss());
  return operatingSystem().hasProc ? Math.min(leftBytes, freemem()) : leftBytes;
}

function containerBytes(): number {
  try {
    const [, group] = /^0::(.*)$/m.exec(readFileSync('/proc/self/cgroup', 'utf8')) ?? [];
    return Number(/^anon (\d+)$/m.exec(readFileSync(`/sys/fs/cgroup${group}/memory.stat`, 'utf8'))?.[1] ?? 0);
  } catch {
    return 0;
  }
}
