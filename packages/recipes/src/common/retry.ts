/** Retries background work while the store is unreachable. */
import { backoffMs, jittered } from '@quorate/common/backoff';
import type { BasicStore } from '@quorate/store/basic-store';
import { pause } from '@quorate/store/common/clock';
import { StoreError } from '@quorate/store/common/errors';
import { messageWithCauses } from './error-text.js';

/** Pause in milliseconds after the first failure. It doubles up to PAUSE_MS_MAX. */
const PAUSE_MS = 50;
const PAUSE_MS_MAX = 5_000;

/** Reports a background error when the application has provided no `onError` callback. */
export function warn(what: string, error: unknown, detail: string = detailOf(error)): void {
  const text = `${what}: ${detail}`;
  const { process, reportError } = globalThis as Partial<Pick<typeof globalThis, 'process'>> & {
    readonly reportError?: (error: unknown) => void;
  };
  if (process === undefined) reportError?.(error);
  else process.emitWarning(text, { code: 'QUORATE_BACKGROUND' });
}

function detailOf(error: unknown): string {
  return error instanceof Error ? (error.stack ?? error.message) : messageWithCauses(error);
}

/** Calls a hook of the application. An error of the hook, thrown or as a rejection, only causes a warning. */
export async function callHook(what: string, hook: () => unknown): Promise<void> {
  try {
    await hook();
  } catch (error) {
    warn(what, error);
  }
}

/** Whether the error is transient, so that a retry of the same call may succeed. */
export function isTransient(error: unknown): boolean {
  if (!(error instanceof StoreError) || isStoreFull(error)) return false;
  return error.kind === 'unavailable' || error.kind === 'outcome-unknown';
}

/** Whether the error reports a full store. At etcd, the `kind` of that error is `outcome-unknown`. */
export function isStoreFull(error: unknown): error is StoreError & { readonly code: 'no-space' } {
  return error instanceof StoreError && error.code === 'no-space';
}

/**
 * Whether a watch has failed because it cannot continue from its revision: that revision is compacted, or belongs to a
 * cluster that a restore has replaced. The watcher must then read the keys again.
 */
export function isHistoryGap(error: unknown): boolean {
  if (!(error instanceof StoreError)) return false;
  return error.code === 'compacted' || error.code === 'cluster-changed';
}

/**
 * Whether the error is transient or reports a full store (`no-space`). Use this for background work that can wait
 * indefinitely.
 */
export function isRetryable(error: unknown): boolean {
  return isTransient(error) || isStoreFull(error);
}

/**
 * Retries `work` with backoff until it succeeds; `work` must be idempotent. Returns undefined once the signal is
 * aborted, and rethrows errors that are not transient.
 */
export async function retryUntilAborted<Result>(
  store: BasicStore,
  signal: AbortSignal,
  work: () => Promise<Result>,
  shouldRetry: (error: unknown) => boolean = isTransient,
): Promise<Result | undefined> {
  for (let retries = 0; !signal.aborted; retries += 1) {
    try {
      return await work();
    } catch (error) {
      if (signal.aborted) return undefined;
      if (!shouldRetry(error)) throw error;
    }

    await pause(store.clock, jittered(backoffMs(retries, PAUSE_MS, PAUSE_MS_MAX), store.random()), signal);
  }
  return undefined;
}
