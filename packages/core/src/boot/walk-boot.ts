/** Drives a member's boot sequence with callbacks instead of promises, as simulated members require. */
import type { Booted } from './boot.js';
import type { BootAnswer, Booting, BootStep } from './boot-steps.js';

/** Simulated members boot without `restores`, so they never read a backup. */
export type WaitingStep = Exclude<BootStep, { readonly kind: 'breathe' | 'before-bootstrap' | 'read-backup' }>;

/**
 * Runs the boot sequence. `carryOut` must execute each step and then call next() with the step's result.
 *
 * A boot error may be thrown by walkBoot() itself or by any call of next().
 */
export function walkBoot(
  booting: Booting<Booted>,
  carryOut: (step: WaitingStep, next: (answer?: BootAnswer) => void) => void,
  booted: (result: Booted) => void,
): void {
  const next = (answer?: BootAnswer): void => {
    let step = booting.next(answer);
    while (step.done !== true && (step.value.kind === 'breathe' || step.value.kind === 'before-bootstrap'))
      step = booting.next(undefined);
    if (step.done === true) booted(step.value);
    else carryOut(step.value as WaitingStep, next);
  };
  next();
}
