/**
 * Makes V8 optimize the server's code earlier, and with less work.
 *
 * V8's defaults suit programs with a few hot loops. A server instead has hundreds of functions that each run once per
 * event loop iteration. With a single client, these functions take a long time to run often enough for V8 to optimize
 * them. During that warm-up, the compiler competes with requests for CPU. See
 * docs/internals/decisions/garbage-collector.md.
 *
 * These alternatives were measured on 2 cores and rejected:
 * - Optimizing after 2 KiB of bytecode instead of 8: faster puts, but 10% slower reads, because V8 also compiles
 *   per-connection code.
 * - Even less inlining, or none: less compiling, but up to a third more CPU time afterwards.
 * - No optimizing compiler: the first thousand puts are 25% faster, but later ones take twice the CPU time.
 * - Optimizing large functions first, --always-sparkplug, --no-lazy-feedback-allocation: no gain.
 * - On Node.js 24, --invocation-count-for-maglev=10, --minimum-invocations-after-ic-update=5,
 *   --invocation-count-for-feedback-allocation=1 and --no-maglev-inlining: one request a second takes 15% less time,
 *   but a start with 30 puts takes 15% more, or 34% on one core. Set once the member is ready, or 5 s after its start,
 *   these flags gain nothing.
 * - Other settings for inlining and code flushing, tried in the simulator: no gain.
 */
import { isFlagGiven, setFlag } from './v8-flags.js';

/** Flags for Node.js 20, whose only optimizing compiler is the expensive TurboFan. */
const BYTECODE_BUDGET_FLAGS: readonly string[] = [
  // Optimization threshold, in bytes of bytecode executed per function. V8's default is 67,584.
  '--interrupt-budget=8192',
  // Loop peeling copies the body of each loop, which costs compile time and gains little here.
  '--no-turbo-loop-peeling',
  // Maximum bytes of bytecode to inline into one function. V8's default is 920, which takes 25% more compile time.
  '--max-inlined-bytecode-size-cumulative=500',
];
/**
 * In Node.js 22 and later, sets how often a function must be called before TurboFan compiles it. V8's default is 3,000
 * calls.
 */
const CALL_COUNT_FLAGS: readonly string[] = ['--invocation-count-for-turbofan=1000'];
const V8_THAT_COUNTS_CALLS = 12;

/** Returns the flags to set for this V8 version. Omits flags that the user has already given. */
export function earlyOptimization(v8Version: string, given: readonly string[]): readonly string[] {
  const flags = Number.parseInt(v8Version, 10) < V8_THAT_COUNTS_CALLS ? BYTECODE_BUDGET_FLAGS : CALL_COUNT_FLAGS;
  return flags.filter((flag) => !isFlagGiven(flag, given));
}

/** Sets the compiler's flags for the lifetime of the process. */
export function optimizeEarly(): void {
  for (const flag of earlyOptimization(process.versions.v8, process.execArgv)) setFlag(flag);
}
