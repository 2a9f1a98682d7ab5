/** A disk in memory, for tests and the simulator. */

export { Arena } from './arena.js';
export { chunksEqual, join, matchesAt } from './chunks.js';
export { type DiskOperation, MemoryDisk, type MemoryDiskOptions } from './memory-disk.js';
