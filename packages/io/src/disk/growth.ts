/**
 * Waits for disk work with a timeout on stalls. A total timeout would not do, because a large store on a slow disk can
 * exceed any.
 */
import { readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { clearTimer, realSetInterval } from '../system/timers.js';

const POLLS_PER_TIMEOUT = 10;

/**
 * Waits for `work`, but gives up once the directory has reached no new peak size for `stallMs`. Failing retries set no
 * new peak.
 */
export async function waitWhileGrowing(dir: string, stallMs: number, work: Promise<void>): Promise<void> {
  let peakBytes = 0;
  let idlePolls = 0;
  let timer: NodeJS.Timeout | undefined;
  const stalled = new Promise<void>((resolve) => {
    timer = realSetInterval(() => {
      if (++idlePolls > POLLS_PER_TIMEOUT) resolve();
      void sizeOf(dir).then((bytes) => {
        if (bytes > peakBytes) [peakBytes, idlePolls] = [bytes, 0];
      });
    }, stallMs / POLLS_PER_TIMEOUT);
  });
  await Promise.race([work, stalled]);
  clearTimer(timer);
}

/** Total bytes under `path`. An unreadable entry, such as `lost+found`, counts as empty. */
async function sizeOf(path: string): Promise<number> {
  try {
    const stats = await stat(path);
    if (!stats.isDirectory()) return stats.size;
    const sizes = await Promise.all((await readdir(path)).map((name) => sizeOf(join(path, name))));
    return sizes.reduce((sum, bytes) => sum + bytes, 0);
  } catch {
    return 0;
  }
}
