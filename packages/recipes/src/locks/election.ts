/**
 * Leader election: one process leads, and another takes over when the leader dies.
 *
 * Candidates queue up as they do for a lock, and each key's value is the candidate's name. The key layout matches
 * etcd's `concurrency.Election`.
 */
import { CALL_OPTION_CHECKS } from '@quorate/store/arguments/call-options';
import type { OptionChecks } from '@quorate/store/arguments/checks';
import { checks } from '@quorate/store/arguments/store-checks';
import { decodeUtf8 } from '@quorate/store/arguments/values';
import type { KeyValue } from '@quorate/store/backend/backend';
import type { BasicStore } from '@quorate/store/basic-store';
import { StoreError } from '@quorate/store/common/errors';
import { abortableGenerator } from '@quorate/store/common/generators';
import { linkSignals } from '@quorate/store/common/signals';
import { startDeadline } from '../common/deadline.js';
import { follow, isSameWrite } from '../common/follow.js';
import { isRetryable, retryUntilAborted } from '../common/retry.js';
import type { Lock } from './lock.js';
import { acquire, HOLD_CHECKS, type Hold, type HoldOptions, queueOf } from './wait-queue.js';

/** The held leadership of an election. */
type Turn = Lock;

export interface LeadOptions extends Omit<HoldOptions, 'waitMs'> {
  /** Name by which others see this process. Default: its host and process ID. */
  readonly as?: string | undefined;
  /**
   * Timeout in milliseconds for joining the election initially. It does not limit the wait to become leader. Default:
   * no limit.
   */
  readonly deadlineMs?: number | undefined;
}

export interface LeaderOptions {
  /** Timeout in milliseconds for the first result. Default: no limit. */
  readonly deadlineMs?: number | undefined;
  /** Ends the iteration when aborted. */
  readonly signal?: AbortSignal | undefined;
}

/** Callback that runs while this process is the leader. It must return soon after `leadership.signal` is aborted. */
export type LeaderWork = (leadership: Turn) => unknown;

/** The process that leads. */
export interface Leader {
  /** Name that the leader has given itself. */
  readonly name: string;
  readonly key: string;
  /** The revision at which the leader's key was created. It increases with each new leader. */
  readonly revision: number;
}

const LEAD_CHECKS: OptionChecks<LeadOptions> = { ttlMs: HOLD_CHECKS.ttlMs, ...CALL_OPTION_CHECKS, as: checks.text };
const LEADER_CHECKS: OptionChecks<LeaderOptions> = CALL_OPTION_CHECKS;

/** Maximum number of `cause` links to follow when inspecting an error. */
const CAUSES_MAX = 8;

/**
 * Runs `work` each time this process becomes the leader. Resolves if `work` finishes before leadership is lost. Also
 * resolves if the signal is aborted or the store is closed.
 *
 * If `work` throws, the call rejects with that error. Errors after an abort or a loss of leadership are ignored.
 */
export async function lead(store: BasicStore, name: string, work: LeaderWork, options?: LeadOptions): Promise<void> {
  const { signal, deadlineMs, as = store.processName, ...holdOptions } = checks.optionsOf('lead', options, LEAD_CHECKS);
  const run = checks.callback<LeaderWork>()('work', work);
  checks.name('name', name);

  const controller = linkSignals(signal, store.closing);
  const deadline = startDeadline(store, name, controller, deadlineMs);

  try {
    for (;;) {
      const candidacy = { ...holdOptions, signal: controller.signal };
      const campaign = async (): Promise<Hold> =>
        (await acquire(store, name, candidacy, { value: as, onJoined: deadline.clear })).toHandle();
      const leadership = await retryUntilAborted(store, controller.signal, campaign, isRetryable);
      if (leadership === undefined || (await leadOnce(store, leadership, run, controller.signal))) break;
    }
  } catch (error) {
    if (!controller.signal.aborted || !(error instanceof StoreError)) throw error;
  } finally {
    deadline.clear();
    controller.end();
  }

  deadline.throwIfMissed();
  store.throwIfStopped(signal);
}

/**
 * Runs `work` for one period of leadership. Returns false if leadership was lost and the caller should campaign again.
 */
async function leadOnce(store: BasicStore, leadership: Hold, work: LeaderWork, signal: AbortSignal): Promise<boolean> {
  const controller = linkSignals(leadership.signal, signal);
  try {
    // Do not start `work` if the signal is already aborted. The signal would fire no further `abort` event, so `work`
    // could wait forever for one.
    if (controller.signal.aborted) return signal.aborted;
    await work({ ...leadership, signal: controller.signal });
    return signal.aborted || !leadership.signal.aborted;
  } catch (error) {
    // A `lock-lost` error can mean that leadership was lost, or that `work` lost an unrelated lock. To tell which,
    // check whether this leader's key still exists.
    if (isLockLost(error) && !(await isHeld(store, leadership, controller.signal))) controller.abort(error);
    // Ignore errors after an abort: callbacks often throw when their signal fires.
    if (!controller.signal.aborted) throw error;
    return signal.aborted;
  } finally {
    controller.end();
    await leadership.release();
  }
}

/** Whether the error is `lock-lost`, or wraps such an error. */
function isLockLost(error: unknown, depth = 0): boolean {
  if (error instanceof StoreError && error.kind === 'lock-lost') return true;
  return error instanceof Error && depth < CAUSES_MAX && isLockLost(error.cause, depth + 1);
}

/** Asks the store whether the leader's key still exists. Returns false once the signal is aborted. */
async function isHeld(store: BasicStore, { key, revision }: Hold, signal: AbortSignal): Promise<boolean> {
  const found = await retryUntilAborted(store, signal, () => store.kv.get(key, { signal }));
  return found?.createRevision === revision;
}

/** Yields the current leader, then every change of leader. Yields undefined when there is no leader. */
export function leader(
  store: BasicStore,
  name: string,
  options?: LeaderOptions,
): AsyncGenerator<Leader | undefined, void, undefined> {
  return abortableGenerator((consumerDone) => observeLeaders(store, name, options, consumerDone));
}

async function* observeLeaders(
  store: BasicStore,
  name: string,
  options: LeaderOptions | undefined,
  consumerDone: AbortSignal,
): AsyncGenerator<Leader | undefined, void, undefined> {
  const { signal, deadlineMs } = checks.optionsOf('leader', options, LEADER_CHECKS);

  let last: KeyValue | undefined;
  let isFirst = true;
  const prefix = `${checks.name('name', name)}/`;
  const controller = linkSignals(signal);
  const deadline = startDeadline(store, name, controller, deadlineMs);

  try {
    for await (const { state } of follow(store, { prefix }, { signal: controller.signal, consumerDone })) {
      deadline.clear();
      const [first] = queueOf(name, state.values());
      if (!isFirst && isSameWrite(first, last)) continue;
      isFirst = false;
      last = first;
      yield first && { name: decodeUtf8(first.value), key: decodeUtf8(first.key), revision: first.createRevision };
    }
    deadline.throwIfMissed();
  } finally {
    deadline.clear();
    controller.end();
  }
}
