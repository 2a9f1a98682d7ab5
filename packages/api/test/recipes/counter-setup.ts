/** The setup that the tests of counters share. */
import type { Store, StoreError } from '@quorate/api';
import type { TestStore } from '@quorate/member/test-store';
import { pause } from '@quorate/store/common/clock';

export async function settled<Result>({ clock }: TestStore, work: Promise<Result>): Promise<Result> {
  const over = work.then(() => true);
  while (!(await Promise.race([over, clock.advance(1_000)])));
  return await work;
}

/** Starts calls at a steady rate, and returns `ok` or the error's code for each. */
export async function offer({ clock }: Store, calls: number, forMs: number, call: (at: number) => Promise<unknown>) {
  const endings: Promise<string>[] = [];
  for (let at = 0; at < calls; at++) {
    endings.push(
      call(at).then(
        () => 'ok',
        (error: StoreError) => error.code,
      ),
    );
    await pause(clock, forMs / calls);
  }
  return await Promise.all(endings);
}

export function countOf(endings: readonly string[], ending: string): number {
  return endings.filter((one) => one === ending).length;
}
