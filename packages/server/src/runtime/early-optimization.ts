/**
 * Makes V8 optimize the server's code earlier, and with less work.
 *
 * V8's defaults suit programs with a few hot loops. A server instead has hundreds of functions that each run once per event loop iteration.
 * With a single client, these functions take a long time to run often enough for V8 to optimize them. During that warm-up, the compiler
 * competes with requests for CPU. See docs/internals/decisions/0011-garbage-collector.md.
 *
 * These alternatives were measured on 2 cores and rejected:
 * - Optimizing after 2 KiB of bytecode instead of 8: faster puts, but 10% slower reads, because V8 also compiles per-connection code.
 * - Even less inlining, or none: less compiling, but up to a third more CPU time afterwards.
 * - No optimizing compiler: the first thousand puts are 25% faster, but later ones take twice the CPU time.
 * - Optimizing large functions first, --always-sparkplug, --no-lazy-feedback-allocation: no gain.
 * - MAGLEV_FLAGS before the modules are loaded: a start takes a fifth more CPU time. Once the member is ready: no gain.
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
/** In Node.js 22 and later, sets how often a function must be called before TurboFan compiles it. V8's default is 3,000 calls. */
const CALL_COUNT_FLAGS: readonly string[] = ['--invocation-count-for-turbofan=1000'];
const V8_THAT_COUNTS_CALLS = 12;
/**
 * Flags for Maglev, the quick optimizing compiler. With V8's defaults, code that runs once a second waits many minutes for it. The price is
 * that the first 30 requests compete with the compiler for CPU.
 */
const MAGLEV_FLAGS: readonly string[] = [
  '--invocation-count-for-maglev=10',
  '--minimum-invocations-after-ic-update=5',
  '--invocation-count-for-feedback-allocation=1',
  // Inlining into so many functions costs memory on Node.js 24.
  '--no-maglev-inlining',
];
/** The V8 of Node.js 24. Node.js 22 has Maglev turned off. */
const V8_WITH_MAGLEV = 13;

/** Returns the flags to set for this V8 version. Omits flags that the user has already given. */
export function earlyOptimization(v8Version: string, given: readonly string[]): readonly string[] {
  const major = Number.parseInt(v8Version, 10);
  const flags = [
    ...(major < V8_THAT_COUNTS_CALLS ? BYTECODE_BUDGET_FLAGS : CALL_COUNT_FLAGS),
    ...(major < V8_WITH_MAGLEV ? [] : MAGLEV_FLAGS),
  ];
  return flags.filter((flag) => !isFlagGiven(flag, given));
}

/** Sets the compiler's flags for the lifetime of the process. */
export function optimizeEarly(): void {
  for (const flag of earlyOptimization(process.versions.v8, process.execArgv)) setFlag(flag);
}
