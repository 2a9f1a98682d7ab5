/**
 * Finds the longest turn of a member's event loop. The process preloads this file (`node --import`), and answers each
 * message of its parent with the longest gap between two timers since the previous message.
 */
import { readFileSync } from 'node:fs';

export interface LongestTurn {
  readonly wallMs: number;
  /**
   * CPU time of the main thread, which leaves out the waits of a busy machine. The kernel counts it in steps of up to
   * 4 ms.
   */
  readonly cpuMs: number;
}

function now(): LongestTurn {
  const [nanoseconds] = readFileSync('/proc/thread-self/schedstat', 'latin1').split(' ');
  return { wallMs: performance.now(), cpuMs: Number(nanoseconds) / 1e6 };
}

let last = now();
let longest: LongestTurn = { wallMs: 0, cpuMs: 0 };

setInterval(() => {
  const previous = last;
  last = now();
  longest = {
    wallMs: Math.max(longest.wallMs, last.wallMs - previous.wallMs),
    cpuMs: Math.max(longest.cpuMs, last.cpuMs - previous.cpuMs),
  };
}, 1).unref();

process.on('message', () => {
  process.send?.(longest);
  longest = { wallMs: 0, cpuMs: 0 };
});
process.channel?.unref();
