/**
 * The rows of the table of memory: the resident bytes that a server needs for each stored key. They are read from
 * Linux's /proc.
 */
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Jobs } from './rows.js';

const CALLERS = 256;
/** Milliseconds in which a server finishes its snapshots and collects its garbage. */
const SETTLE_MS = 3_000;

export const MEMORY_ROWS: Readonly<Record<string, 'put' | 'write'>> = {
  'a key': 'put',
  'a key with a time to live': 'write',
};

function residentBytes(pid: number): number {
  return 1024 * Number(/^VmRSS:\s*(\d+) kB/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]);
}

/**
 * Fills an empty server with keys of 24 bytes. Only the last three quarters count, so that buffers and compiled code
 * count little.
 */
export async function bytesPerKey(write: Jobs['put'], pid: number, keys: number): Promise<number> {
  let written = 0;
  const fillTo = async (end: number): Promise<number> => {
    const loop = async (): Promise<void> => {
      while (written < end) await write(`sessions/${String(written++).padStart(15, '0')}`);
    };
    await Promise.all(Array.from({ length: CALLERS }, loop));
    await sleep(SETTLE_MS);
    return residentBytes(pid);
  };
  const first = await fillTo(keys / 4);
  return ((await fillTo(keys)) - first) / (0.75 * keys);
}
