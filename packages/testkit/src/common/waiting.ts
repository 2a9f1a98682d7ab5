/**
 * Lets tests wait for a condition instead of sleeping for a fixed time. The timeout is long, so that it expires only if
 * something is broken.
 */

import { sleep } from '@quorate/io/node';

/** Default timeout. It is generous, because a busy machine can slow a test down many times over. */
export const CONDITION_TIMEOUT_MS: number =
  // Wine sends each file access through a server process, so a member may take a minute to start on a busy machine.
  process.env['UNDER_WINE'] === undefined ? 30_000 : 180_000;
/**
 * Election timeout for clusters whose leader must not change. On a busy machine a process or a sync can stall for over
 * a second, which would depose the leader, or fail the requests that wait for a handover. A start and a handover do not
 * wait for this timeout.
 */
export const STEADY_ELECTION_MS = 3_000;
const POLL_MS_MIN = 5;
const POLL_MS_MAX = 100;
/** The pause between two checks of a condition is this fraction of the time waited so far. */
const POLL_SHARE = 0.05;

/** Thrown if a condition does not become true before the timeout. */
export class ConditionTimeout extends Error {
  override readonly name = 'ConditionTimeout';
}

export interface ConditionOptions {
  readonly timeoutMs?: number;
  /** Returns diagnostic text for the error message. Called only on a timeout. */
  readonly evidence?: () => Promise<string> | string;
}

/**
 * Polls a condition until it returns something other than undefined or false, and resolves with that value. If the
 * condition throws, polling continues. On a timeout, the last attempt's error becomes the `cause`. The second argument
 * describes the condition.
 */
export async function waitUntil<T>(
  condition: () => Promise<T | undefined | false> | T | undefined | false,
  what: string = condition.toString(),
  options: ConditionOptions = {},
): Promise<T> {
  const { timeoutMs = CONDITION_TIMEOUT_MS, evidence } = options;
  const startMs = performance.now();
  let lastError: unknown;

  for (;;) {
    try {
      const value = await condition();
      if (value !== undefined && value !== false) return value;
      lastError = undefined;
    } catch (error) {
      lastError = error;
    }

    const waitedMs = performance.now() - startMs;
    if (waitedMs > timeoutMs) {
      const more = (await evidence?.()) ?? '';
      throw new ConditionTimeout(`waited ${timeoutMs} ms in vain for: ${what}${more === '' ? '' : `\n${more}`}`, {
        cause: lastError,
      });
    }
    await sleep(Math.min(POLL_MS_MAX, Math.max(POLL_MS_MIN, waitedMs * POLL_SHARE)));
  }
}
