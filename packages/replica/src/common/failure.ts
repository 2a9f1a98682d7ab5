/**
 * Expected errors are returned as values rather than thrown. Every request ends in a Result, and a failure says whether
 * the request may have been applied.
 */

/**
 * `rejected`: not applied, and may be tried again. `unknown`: may have been applied, or may yet be. `invalid`: the
 * request itself is wrong.
 */
export type FailureOutcome = 'rejected' | 'unknown' | 'invalid';

export type FailureCode =
  /** This member went a whole election timeout without knowing a leader. */
  | 'no-leader'
  | 'not-leader'
  /** No response arrived, because the leader was lost or the request timed out. The request may have been applied. */
  | 'outcome-unknown'
  /**
   * The request timed out and had no effect. It was either a read, or a write or membership change that had not been
   * proposed yet.
   */
  | 'timeout'
  /** Too many requests are in progress: try again later. */
  | 'busy'
  /** This member is stopping, has stopped, or was removed. */
  | 'stopped'
  | 'request-too-large'
  /**
   * The write was applied, but its response cannot be delivered. The response is too large for the JavaScript heap, or
   * too large for the leader to send to this member. A client also uses it for any response above `messageBytesMax`.
   */
  | 'answer-too-large'
  | 'member-not-found'
  | 'member-exists'
  | 'member-not-caught-up'
  /** Only learners can be promoted. */
  | 'not-a-learner'
  | 'too-many-learners'
  /** The new configuration would have no quorum, because too few of its members have started. */
  | 'not-enough-started'
  /** Too few members are connected for a safe change. */
  | 'unhealthy'
  /** The target of a leadership transfer is not a voter. */
  | 'bad-transferee'
  /** The change would leave no quorum, or another change is in progress. */
  | 'configuration-refused'
  /** The caller of a membership change lacks the role `root`. */
  | 'permission-denied'
  | 'invalid-argument'
  /**
   * The data directory cannot be used: it is locked, belongs to another member or cluster, is corrupt, or has an
   * unknown format.
   */
  | 'data-folder'
  /** A majority of the cluster has found that this member's state differs from theirs. */
  | 'corrupt'
  | 'removed';

export interface Failure {
  readonly ok: false;
  readonly code: FailureCode;
  readonly outcome: FailureOutcome;
  readonly message: string;
}

export type Result<T> = { readonly ok: true; readonly value: T } | Failure;

export function success<T>(value: T): Result<T> {
  return { ok: true, value };
}

export function failure(code: FailureCode, outcome: FailureOutcome, message: string): Failure {
  return { ok: false, code, outcome, message };
}

export const noLeader: Failure = failure('no-leader', 'rejected', 'no leader');
export const stopping: Failure = failure('stopped', 'rejected', 'this member is stopping');
export const outcomeUnknown: Failure = failure(
  'outcome-unknown',
  'unknown',
  'the leader was lost before it responded: the outcome is unknown',
);

/**
 * The reason with which a member halts when a majority has another state. `detail` says how that was found, for the
 * log.
 */
export function stateDiverged(detail: string): Failure {
  return failure('corrupt', 'rejected', `this member's state differs from that of the majority: ${detail}`);
}

export function responseTooLarge(bytes: number, bytesMax: number): Failure {
  const limit = `the limit between members is ${bytesMax} bytes: send such requests to the leader, or request less data`;
  return failure('answer-too-large', 'unknown', `applied, but its answer has ${bytes} bytes, and ${limit}`);
}

export function tooManyResults(resultsMax: number): Failure {
  const limit = `${resultsMax} key-values (the limit for this member's JavaScript heap) or takes too long to read: request fewer keys`;
  return failure('answer-too-large', 'unknown', `applied, but its answer has more than ${limit}`);
}

export function commandTooLarge(bytes: number, bytesMax: number): Failure {
  return failure(
    'request-too-large',
    'invalid',
    `the command is too large: ${bytes} bytes exceeds the limit of ${bytesMax}`,
  );
}

/**
 * The refusal of a member that differs from the majority. Clients react to the code `no-leader` by trying another
 * member.
 */
export const quarantined: Failure = failure(
  'no-leader',
  'rejected',
  "this member's data differs from the majority's: ask another member",
);

/**
 * The failure of a write that was accepted before this member was quarantined, and applied afterwards. Its response
 * would come from corrupt data.
 */
export const appliedInQuarantine: Failure = { ...outcomeUnknown, message: quarantined.message };

/**
 * Returns the failure of a linearizable read that was made only to catch up. A quarantined member's refusal does not
 * count, because that member catches up first.
 */
export function failureToCatchUp(read: Result<undefined>): Failure | undefined {
  return read.ok || read === quarantined ? undefined : read;
}
