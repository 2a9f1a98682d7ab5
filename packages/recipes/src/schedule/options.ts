/** The options of schedule(), and what its function receives. */
import { CALL_OPTION_CHECKS } from '@quorate/store/arguments/call-options';
import type { OptionChecks } from '@quorate/store/arguments/checks';
import { checks } from '@quorate/store/arguments/store-checks';
import type { Hold } from '../locks/wait-queue.js';

export interface ScheduleOptions {
  /**
   * Time zone of the cron pattern, such as `Europe/Berlin`. Default: UTC, because the processes may be in different
   * time zones.
   */
  readonly timeZone?: string | undefined;
  /** Milliseconds until another process takes over if this process dies. Default: 10,000. */
  readonly ttlMs?: number | undefined;
  /** Number of times that a run may lose its process or its lock before the run counts as failed. Default: 10. */
  readonly attempts?: number | undefined;
  /**
   * Whether a run that fell due while no process was up starts late. One run replaces all that were missed. Default:
   * false.
   */
  readonly catchUp?: boolean | undefined;
  /**
   * Timeout in milliseconds for the first contact with the store. During later outages, the schedule simply waits.
   * Default: no limit.
   */
  readonly deadlineMs?: number | undefined;
  /** Ends the schedule in this process when aborted. */
  readonly signal?: AbortSignal | undefined;
  /**
   * Called when a run throws, has used up its `attempts`, or was missed. The schedule continues. Default: emits a
   * process warning.
   */
  readonly onError?: ((error: unknown) => void) | undefined;
}

export const SCHEDULE_CHECKS: OptionChecks<ScheduleOptions> = {
  timeZone: checks.text,
  ttlMs: checks.ttlMs(1),
  attempts: checks.integer(1),
  catchUp: checks.flag,
  ...CALL_OPTION_CHECKS,
  onError: checks.callback(),
};

/**
 * One scheduled run, which also acts as a lock. Pass the run as the `fence` option of writes, and throw when its
 * `signal` is aborted. Releasing the run records it as done.
 */
export interface Run extends Hold {
  /** The run's scheduled start time, or the time of the call to trigger(). */
  readonly plannedAt: Date;
  /** 1, or more if the run is repeated after an interruption. */
  readonly attempt: number;
  /** Whether trigger() asked for the run. */
  readonly triggered: boolean;
}
