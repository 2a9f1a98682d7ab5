/** Runs disk operations one after another, without promises. */
import type { DiskDone } from '@quorate/io';

export type DiskStep = (next: DiskDone) => void;

/** Runs the steps in order. The first error ends the run. */
export function inOrder(steps: readonly DiskStep[], done: DiskDone): void {
  const run = (position: number): void => {
    const step = steps[position];
    if (step === undefined) {
      done(undefined);
      return;
    }
    step((error) => {
      if (error === undefined) run(position + 1);
      else done(error);
    });
  };
  run(0);
}
