/**
 * Interfaces for simulating your own state machine: the machine itself, a client workload, and a check of the
 * responses. Commands, responses and snapshots are bytes that the simulator does not interpret.
 */
import type { OperationOutcome } from '../checks/history.js';
import type { Stream } from '../world/random.js';

/**
 * One replica of your state machine. It must be deterministic: it may not use a clock, randomness or anything else that
 * differs between replicas.
 */
export interface Machine {
  /**
   * Executes a committed command and returns the response. It must not throw: report errors in the response instead.
   */
  apply(command: Uint8Array): Uint8Array;
  /** Serializes the whole state. Equal states must produce identical bytes. */
  snapshot(): Uint8Array;
  /** Restores the state from a snapshot taken on any replica. Called at most once, on a new machine. */
  restore(snapshot: Uint8Array): void;
}

/** One client call and its result. The outcome is `pending` until the call ends. */
export interface Call {
  readonly client: number;
  readonly command: Uint8Array;
  readonly invokedMs: number;
  /** Virtual time at which the call ended, in milliseconds. Infinity while the call is pending. */
  endedMs: number;
  /**
   * The outcome is `ok` if the call got a response, and `rejected` if it was not executed. If the outcome is `unknown`,
   * the call may execute at any time after its start, or never.
   */
  outcome: OperationOutcome | 'pending';
  /** Set only if the outcome is `ok`. */
  response: Uint8Array | undefined;
}

/** A client that is about to make its next call. It makes one call at a time. */
export interface Caller {
  /** Number of the client, from 1. */
  readonly number: number;
  /** The only randomness that a workload may use. */
  readonly random: Stream;
  /** Earlier calls of the client, oldest first. All of them have ended. */
  readonly calls: readonly Call[];
}

export interface MachineUnderTest<M extends Machine = Machine> {
  /** Creates an empty state machine. Called each time a member starts or installs a snapshot. */
  machine(): M;
  /** Returns the client's next command. Reads are commands too. */
  workload(caller: Caller): Uint8Array;
  /**
   * Verifies a run's calls (ordered by start time) and final state, and throws if they are wrong. The check may modify
   * `machine`.
   */
  check?(calls: readonly Call[], machine: M): void;
}
