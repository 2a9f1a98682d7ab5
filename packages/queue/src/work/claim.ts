/** A claim is a worker's exclusive right to run a job. */
import type { OperationResult } from '@quorate/store/backend/backend';
import type { Lease } from '@quorate/store/leases/leases';
import { CRASHED_MESSAGE, type Crashes, type RunMode, type StoredJob } from '../common/keys.js';
import { type PartEnd } from '../common/parts.js';

/** A job that a worker is about to claim, as its dispatcher saw it. */
export interface ChosenJob {
  readonly id: string;
  readonly lease: Lease;
  readonly runMode: RunMode;
  readonly crashes: Crashes;
  readonly modRevision: number;
  /** The permit of the rate limit that the claim takes, or 0. */
  readonly permit: number;
  /**
   * True if the job is next in its group, and takes over the group lock from the job whose result is in the same write.
   */
  readonly isSuccessor?: boolean;
}

/** A job that a worker has claimed. */
export interface Claim extends ChosenJob {
  /** Revision at which the worker claimed the job. */
  readonly revision: number;
  /** The value of the job's key. */
  readonly stored: Uint8Array;
}

/** A job whose handler has returned. */
export interface DoneJob {
  readonly claim: Claim;
  readonly job: StoredJob;
  /** The record to keep, if the queue keeps any (results.ts). */
  readonly resultRecord: Uint8Array | undefined;
  /** The result for the job's parent, if the job is a part. */
  readonly partEnd: PartEnd | undefined;
}

/** A finished job, and the job that the worker claims in the same transaction to run next. */
export interface FinishAndClaim extends DoneJob {
  readonly next: ChosenJob;
}

/** Callbacks that let the write of a job's failure or completion also claim the worker's next job. */
export interface NextJobCallbacks {
  /**
   * Chooses the next job, and removes this entry from `slots`. `allowSuccessor` is true if the write releases the job's
   * group lock.
   */
  choose(allowSuccessor: boolean): ChosenJob | undefined;
  /** Gets the claim, or undefined if another worker has won the job. It is not called if the write has failed. */
  onClaimed(claim: Claim | undefined): void;
  /** Called each time that a full store refuses the job's completion. Returns false once the worker stops. */
  waitsForRoom(): boolean;
}

/** Where a job goes after a failed attempt. */
export type FailedJobMove = { readonly retryAfterMs: number } | { readonly keepMs: number | undefined };

/** Returns the job with the crashes that its marker keys have counted added to its own fields. */
export function withCrashes(job: StoredJob, { alone, shared }: Crashes): StoredJob {
  const excused = (job.excused ?? 0) + shared;
  const error = alone > 0 ? CRASHED_MESSAGE : job.error;
  return { ...job, error, failures: job.failures + alone, excused: excused === 0 ? undefined : excused };
}

export function claimIn(choice: ChosenJob, revision: number, taken: OperationResult | undefined): Claim | undefined {
  const read = taken?.kind === 'txn' ? taken.results[0] : undefined;
  const stored = read?.kind === 'range' ? read.keyValues[0]?.value : undefined;
  return stored && { ...choice, revision, stored };
}
