/**
 * Lowers V8's optimization threshold to between a quarter and a third of its default.
 *
 * The default suits programs whose functions are hot only briefly. Many server functions run only once per event loop turn, so with a
 * single client they take a long time to reach the threshold. During that warm-up, the compiler competes with requests for CPU. See
 * docs/decisions/0011-garbage-collector.md.
 */
import { setFlagsFromString } from 'node:v8';
import { isFlagGiven } from './v8-flags.js';

interface Setting {
  readonly flag: string;
  readonly value: number;
}

/** Optimization threshold in Node.js 20, in bytes of bytecode executed per function. V8's default is 67,584. */
const BY_BYTES: Setting = { flag: '--interrupt-budget', value: 16_384 };
/** Optimization threshold in Node.js 22 and later, in calls before TurboFan (the top tier) compiles a function. V8's default is 3,000. */
const BY_CALLS: Setting = { flag: '--invocation-count-for-turbofan', value: 1_000 };
const V8_THAT_COUNTS_CALLS = 12;

/** Returns the flag to set for this V8 version, or undefined if `flags` already contains it. */
export function earlyOptimization(v8Version: string, flags: readonly string[]): string | undefined {
  const { flag, value } = Number.parseInt(v8Version, 10) < V8_THAT_COUNTS_CALLS ? BY_BYTES : BY_CALLS;
  return isFlagGiven(flag, flags) ? undefined : `${flag}=${value}`;
}

/** Lowers V8's optimization threshold for the lifetime of the process. */
export function optimizeEarly(): void {
  const setting = earlyOptimization(process.versions.v8, process.execArgv);
  if (setting !== undefined) setFlagsFromString(setting);
}
