/** Turns failures and errors from inside a member into StoreErrors. */

import { type ErrorCode, StoreError } from '@quorate/api';
import { messageOf } from '@quorate/common/message-of';
import { DiskError } from '@quorate/io';
import { LostEntriesError } from '@quorate/raft';
import { EscapedError, type Failure, type HaltReason, type Result, StartRefused } from '@quorate/replica';
import { StoreVersionError } from '@quorate/state-machine';
import { WalError } from '@quorate/wal';
import type { MemberErrorCode } from './api.js';
import { unusableDirectoryError } from './data-directory.js';

const OTHER_CODES: Readonly<Record<Exclude<ErrorCode, MemberErrorCode>, true>> = {
  'cluster-changed': true,
  conflict: true,
  denied: true,
  'input-differs': true,
  invalid: true,
  'lease-not-found': true,
  'lock-lost': true,
  unavailable: true,
};

/** False for the error of a recipe or of a client, as a program's `join` callback may throw. */
export function isMemberError(error: unknown): error is StoreError & { readonly code: MemberErrorCode } {
  return error instanceof StoreError && error.grpcCode === undefined && !(error.code in OTHER_CODES);
}

export function toError({ code, outcome, message }: Failure): StoreError {
  return new StoreError(code, outcome, message);
}

/** Like toError(), but names `cause`, the error with which the member has stopped by itself, if there is one. */
export function callError(failure: Failure, cause: Error | undefined): StoreError {
  if (cause === undefined) return toError(failure);
  const advice = (cause as StoreError).code === 'removed' ? '' : '; fix the cause, and open it again';
  const message = `the store has stopped${advice}: ${cause.message}`;
  return new StoreError(failure.code, failure.outcome, message, { cause });
}

/**
 * Callback that resolves or rejects a promise with a result. With an `executor`, an error says why its member stopped.
 */
export function promiseCallback<T>(
  resolve: (value: T) => void,
  reject: (error: Error) => void,
  executor?: { readonly haltError?: Error | undefined },
): (result: Result<T>) => void {
  return (result) => (result.ok ? resolve(result.value) : reject(callError(result, executor?.haltError)));
}

/** Builds the error reported when a member stops on its own. */
export function haltError(reason: HaltReason): StoreError {
  if (reason instanceof DiskError) {
    const message = `this member is stopping because the disk failed: ${reason.message}`;
    return new StoreError('disk', 'unknown', message, { cause: reason });
  }

  if (reason instanceof EscapedError) {
    if (reason.cause instanceof LostEntriesError) {
      return new StoreError('data-folder', 'unknown', reason.message, { cause: reason.cause });
    }
    if (reason.cause instanceof StoreVersionError) {
      return new StoreError('data-folder', 'unknown', reason.message, { cause: reason.cause });
    }
    const message = `this member is stopping after an internal error: ${reason.message}`;
    return new StoreError('stopped', 'unknown', message, { cause: reason.cause });
  }
  return toError(reason);
}

export const DAMAGE_ADVICE: string =
  '; nothing was changed: keep this directory. Only if other members have the data, start this member with a new, ' +
  'empty directory, so that it rejoins them. Otherwise, choose another directory, and restore a snapshot';

/** Whether the error shows that stored bytes are lost. Files that are newer, foreign or forbidden are not damaged. */
export function isDamage(error: unknown): error is WalError | DiskError {
  if (error instanceof WalError) return error.code === 'corrupt' || error.code === 'gap' || error.code === 'missing';
  // A disk reports a sector that it cannot read as EIO.
  const isRead = error instanceof DiskError && error.operation === 'read';
  return isRead && (error.cause as NodeJS.ErrnoException | undefined)?.code === 'EIO';
}

/** Converts a startup failure into the error that open() rejects with. */
export function openError(error: unknown, signal: AbortSignal | undefined): StoreError {
  const isStopped = signal?.aborted === true;
  if (isMemberError(error) && !(isStopped && error.code === 'cancelled')) return error;
  if (error instanceof StartRefused) return toError(error.failure);
  if (error instanceof WalError) return unusableDirectoryError(error, isDamage(error) ? DAMAGE_ADVICE : '');
  if (error instanceof DiskError) return new StoreError('disk', 'rejected', error.message, { cause: error });
  const reason: unknown = isStopped ? signal.reason : error;
  const message = messageOf(reason);
  return new StoreError(isStopped ? 'stopped' : 'not-opened', 'rejected', message, { cause: error });
}
