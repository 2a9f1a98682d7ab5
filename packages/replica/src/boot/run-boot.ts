/** Drives a member's boot sequence with callbacks instead of promises, as simulated members require. */
import type { BootResult } from './boot.js';
import type { BootSequence, BootStep, BootStepResult } from './boot-steps.js';

/** Simulated members boot without `restores`, so they never read a backup. */
export type AsyncBootStep = Exclude<
  BootStep,
  { readonly kind: 'breathe' | 'before-bootstrap' | 'read-backup' | 'take-backup' }
>;

/**
 * Runs the boot sequence. `carryOut` must execute each step and then call next() with the step's result.
 *
 * A boot error may be thrown by runBoot() itself or by any call of next().
 */
export function runBoot(
  booting: BootSequence<BootResult>,
  carryOut: (step: AsyncBootStep, next: (response?: BootStepResult) => void) => void,
  booted: (result: BootResult) => void,
): void {
  const next = (response?: BootStepResult): void => {
    let step = booting.next(response);
    while (step.done !== true && (step.value.kind === 'breathe' || step.value.kind === 'before-bootstrap')) {
      step = booting.next(undefined);
    }
    if (step.done === true) booted(step.value);
    else carryOut(step.value as AsyncBootStep, next);
  };
  next();
}
