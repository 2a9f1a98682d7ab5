/**
 * Tunes V8 for a process that only runs simulations.
 *
 * A simulation calls thousands of small functions, none of them very often. Two of V8's defaults suit this workload
 * poorly:
 *
 * - By default, the optimising compiler uses a fifth to a third of the CPU time, mostly to inline functions. Lower
 *   inlining limits reduce that cost and hardly slow the code down.
 * - The live heap is small, so V8 does a full GC every few runs. Collecting a run's closures also discards their
 *   compiled code, which must then be recompiled. Letting the heap grow faster makes full GCs rare.
 */
import { setFlagsFromString } from 'node:v8';

const SETTINGS = [
  // V8's inlining limits in bytes of bytecode: per inlined function (default 460), and in total per caller (default
  // 920).
  '--max-inlined-bytecode-size=150',
  '--max-inlined-bytecode-size-cumulative=300',
  // Percentage by which the heap may grow before a collection.
  '--heap-growing-percent=400',
];

export function tuneEngine(): void {
  for (const setting of SETTINGS) setFlagsFromString(setting);
}
