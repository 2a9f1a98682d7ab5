/**
 * Async programs that use the cluster alongside the simulator's own clients. The simulation must yield between events
 * so that their promise callbacks can run: see runInSteps().
 */
import type { StateMachine } from '@quorate/state-machine';

export interface AsyncWorkload {
  /**
   * True if a simulated event may have resolved a promise. The simulation must then yield, so that the promise's
   * callbacks can run.
   */
  readonly hasPendingMicrotasks: boolean;
  /** Number of calls by outcome. */
  readonly counts: { readonly ok: number; readonly rejected: number; readonly unknown: number };
  begin(): void;
  /** Called after pending promise callbacks have run. Rethrows a program's error, if any. */
  afterMicrotasks(): void;
  /** Describes the programs that are still running, or returns undefined if all have ended. */
  pendingReason(): string | undefined;
  /** Verifies the programs' observations against the cluster's final state. */
  verify(store: StateMachine): void;
}
