/**
 * The wait queue for locks and elections. Follows the recipe in client/v3/concurrency, which etcd's own Lock and
 * Election services use.
 *
 * Each candidate creates the key `<name>/<lease id in hex>`, attached to its lease. Keys are ordered by creation
 * revision, and the oldest key wins. Every other candidate waits for its predecessor's key to be deleted, either
 * explicitly or when the lease ends. So no candidate is skipped, and one deletion wakes one candidate.
 *
 * Store and cluster errors keep their message but get the gRPC code Unknown. This matches etcd, whose services call an
 * internal client that drops the original code [E44].
 */

import type { Watcher } from '@quorate/member';
import { randomLeaseId } from '@quorate/member/serving';
import { GRPC_CODES } from '@quorate/proto';
import {
  type Compare,
  type Key,
  type KeyValue,
  type LeaseId,
  NO_LEASE,
  type Operation,
  type RangeOperation,
  rangeOf,
  type TxnResponse,
} from '@quorate/state-machine';
import type { EtcdDependencies } from '../common/dependencies.js';
import { etcdFailure, memberFailure, storeFailure } from '../common/errors.js';
import type { Reply, RpcFailure } from '../common/service.js';
import { ttlSecondsMin } from '../lease/lease.js';

/**
 * Time to live of the lease that the server creates when a Lock or Campaign call names no lease. The server never
 * renews that lease.
 */
const SESSION_TTL_SECONDS = 60;

export type CandidateResult<Value> =
  | { readonly ok: true; readonly value: Value }
  | { readonly ok: false; readonly failure: RpcFailure };

export type ResultCallback<Value> = (outcome: CandidateResult<Value>) => void;

export function succeeded<Value>(value: Value): CandidateResult<Value> {
  return { ok: true, value };
}

export function failed(failure: RpcFailure): { readonly ok: false; readonly failure: RpcFailure } {
  return { ok: false, failure: { code: GRPC_CODES.UNKNOWN, refusal: failure.refusal, message: failure.message } };
}

export function candidatePrefix(name: Key): Key {
  return `${name}/`;
}

export function candidateKey(name: Key, lease: LeaseId): Key {
  return candidatePrefix(name) + lease.toString(16);
}

/** The oldest candidate, which has the lock or leads the election. */
export function oldestCandidateRange(name: Key): RangeOperation {
  return rangeOf(candidatePrefix(name), candidateRangeEnd(name), {
    sortTarget: 'create',
    sortOrder: 'ascending',
    limit: 1,
  });
}

/**
 * Returns the exclusive end of the key range with the prefix `name/`. That end is `name0`, because '0' follows '/' in
 * ASCII.
 */
export function candidateRangeEnd(name: Key): Key {
  return `${name}0`;
}

/** Condition that the key was created at `revision`. Revision 0 means that the key does not exist. */
export function createdAt(key: Key, revision: number): Compare {
  return { key, rangeEnd: undefined, result: 'equal', target: 'create', operand: revision };
}

/** Condition that the key was last modified at `revision`. */
export function writtenAt(key: Key, revision: number): Compare {
  return { key, rangeEnd: undefined, result: 'equal', target: 'mod', operand: revision };
}

export function deletionOf(key: Key): Extract<Operation, { readonly kind: 'delete' }> {
  return { kind: 'delete', key, rangeEnd: undefined, returnPrevious: false };
}

export class Candidates {
  readonly #deps: EtcdDependencies;

  constructor(deps: EtcdDependencies) {
    this.#deps = deps;
  }

  /** Calls `done` with the caller's lease, or with a new lease if the caller has none. */
  ensureLease(lease: LeaseId, done: ResultCallback<LeaseId>): void {
    if (lease !== NO_LEASE) {
      done(succeeded(lease));
      return;
    }
    const { executor, settings } = this.#deps;
    const ttlSeconds = Math.max(SESSION_TTL_SECONDS, ttlSecondsMin(settings.electionMs));
    const operation = { kind: 'lease-grant', lease: randomLeaseId(), ttlSeconds, timeMs: 0 } as const;
    executor.execute({ operation, limits: undefined }, (result) => {
      if (!result.ok) done(failed(memberFailure(result)));
      else if (result.value.kind === 'error') done(failed(storeFailure(result.value.code)));
      else done(succeeded(operation.lease));
    });
  }

  /**
   * Runs a transaction: the `then` operations if the comparison holds, and the `otherwise` operations if it does not.
   */
  txn(
    compare: Compare,
    then: readonly Operation[],
    otherwise: readonly Operation[],
    done: ResultCallback<TxnResponse>,
  ): void {
    const operation = { kind: 'txn', compares: [compare], success: then, failure: otherwise } as const;
    this.#deps.executor.execute({ operation, limits: undefined }, (result) => {
      if (!result.ok) done(failed(memberFailure(result)));
      else if (result.value.kind === 'txn') done(succeeded(result.value));
      else if (result.value.kind === 'error') done(failed(storeFailure(result.value.code)));
    });
  }

  /** Reads the first key of a range linearizably. Calls `done` before any further write is applied. */
  readFirst(
    range: RangeOperation,
    done: ResultCallback<KeyValue | undefined>,
    reply?: Pick<Reply<never>, 'whenCapacity'>,
  ): void {
    const { executor } = this.#deps;
    executor.read('linearizable', (result) => {
      const find = (): void => {
        const response = executor.store().range(range);
        if (response.kind === 'error') done(failed(storeFailure(response.code)));
        else done(succeeded(response.keyValues[0]));
      };

      if (!result.ok) done(failed(memberFailure(result)));
      else if (reply === undefined) find();
      else reply.whenCapacity(find);
    });
  }

  /** Waits until all candidates that joined before `revision` have left the queue for `name`. */
  waitFor(name: Key, revision: number, done: ResultCallback<undefined>): CandidateWait {
    return new CandidateWait(this.#deps, this, { name, revision, done });
  }
}

interface WaitOptions {
  readonly name: Key;
  readonly revision: number;
  readonly done: ResultCallback<undefined>;
}

/** Waits until a candidate is first in its lock or election queue. */
export class CandidateWait {
  readonly #deps: EtcdDependencies;
  readonly #candidates: Candidates;
  readonly #options: WaitOptions;
  #removeStopListener: () => void = () => {};
  #watcher: Watcher | undefined;
  #isEnded = false;

  constructor(deps: EtcdDependencies, candidates: Candidates, options: WaitOptions) {
    this.#deps = deps;
    this.#candidates = candidates;
    this.#options = options;
    this.#removeStopListener = deps.onStop(() => this.#end({ ok: false, failure: etcdFailure('Stopped') }));
    this.#findPredecessor();
  }

  /** Stops waiting without calling `done`. */
  cancel(): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    this.#watcher?.close();
    this.#removeStopListener();
  }

  /** Finds the candidate directly ahead in the queue and waits for its key to be deleted. */
  #findPredecessor(): void {
    if (this.#isEnded) return;
    const { name, revision } = this.#options;
    const older = rangeOf(candidatePrefix(name), candidateRangeEnd(name), {
      sortTarget: 'create',
      sortOrder: 'descending',
      limit: 1,
      maxCreateRevision: revision - 1,
    });

    this.#candidates.readFirst(older, (outcome) => {
      if (this.#isEnded) return;
      if (!outcome.ok) this.#end(outcome);
      else if (outcome.value === undefined) this.#end(succeeded(undefined));
      else this.#watch(outcome.value.key);
    });
  }

  /**
   * Watches for the key's deletion. Must run synchronously after the read that found the key, or the deletion could be
   * missed.
   */
  #watch(key: Key): void {
    const { executor } = this.#deps;
    if (!executor.canWatch) {
      this.#end(failed(etcdFailure('TooManyRequests')));
      return;
    }

    const watcher = executor.watch(
      { key, rangeEnd: undefined, startRevision: 0, previous: false, noPut: true, noDelete: false },
      {
        events: () => {
          watcher.close();
          this.#findPredecessor();
          return true;
        },
        // Compaction may have removed the delete event that this watch is waiting for. Read the queue again to see if
        // the key is gone.
        compacted: () => {
          this.#findPredecessor();
        },
      },
    );
    this.#watcher = watcher;
  }

  #end(outcome: CandidateResult<undefined>): void {
    if (this.#isEnded) return;
    this.cancel();
    this.#options.done(outcome);
  }
}
