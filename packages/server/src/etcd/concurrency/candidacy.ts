/**
 * Runs one Lock or Campaign call. The call adds its session's key to the named queue, then waits until that key is
 * first.
 *
 *     get a session --> join queue --+--(no older key)-----------------------------> won
 *                                    +--(wait for older keys)--+--(own key exists)--> won
 *                                                              +--(own key is gone)-> lost
 *
 * All calls of a session share one key, `name/lease`, so a client that retries on another member keeps its position in
 * the queue. But a cancelled call normally deletes that key, which could take the lock away from another call of the
 * same session.
 *
 * To prevent this, a cancelled call deletes the key only if that call was the last to write it. A call protects itself
 * with two writes:
 * - Every call writes the key when it joins the queue. This protects a retry that wins before the original call is
 *   cancelled. The original call may have been stuck on a member that was paused or had no leader.
 * - A winning call writes the key again before it responds, if another call wrote the key meanwhile. This protects the
 *   original call when the retry is cancelled.
 */
import { type Key, type LeaseId, putOf, rangeOf, type TxnResponse } from '@quorate/state-machine';
import type { EtcdDependencies } from '../common/dependencies.js';
import { etcdFailure } from '../common/errors.js';
import type { CallContext, Reply, RpcFailure } from '../common/service.js';
import { keyBytes } from '../common/translate.js';
import {
  Candidates,
  type CandidateWait,
  candidateKey,
  createdAt,
  deletionOf,
  oldestCandidateRange,
  type ResultCallback,
  succeeded,
  writtenAt,
} from './candidates.js';

/** Maximum number of attempts to delete the key. An attempt can fail if the leader is lost, for example. */
const RELEASE_ATTEMPTS_MAX = 30;
const RELEASE_PAUSE_MS = 1_000;
/**
 * Copies of the lock's name to reserve memory for: eight in the command that joins the queue, plus the keys that the
 * call reads and watches.
 */
const NAME_COPIES = 16;
/** Copies of the value to reserve memory for: the call's own, and two in the command that joins the queue. */
const VALUE_COPIES = 3;

export interface CandidacyOptions {
  readonly name: Key;
  /** The session's lease, or NO_LEASE to let the server grant one. */
  readonly lease: LeaseId;
  readonly value: Uint8Array;
  readonly call: CallContext;
  readonly reply: Pick<Reply<never>, 'queued'>;
  /** The error that the client gets if the key is deleted during the wait. */
  readonly keyLostFailure: RpcFailure;
}

/** The key with which a call waits in the queue of candidates. */
export interface CandidateKey {
  readonly key: Key;
  readonly lease: LeaseId;
  readonly createRevision: number;
  /** Revision in which this call entered the queue. */
  readonly revision: number;
  /** Whether other candidates were ahead of this call when it joined the queue. */
  readonly hasWaited: boolean;
}

export class Candidacy {
  readonly #deps: EtcdDependencies;
  readonly #candidates: Candidates;
  readonly #options: CandidacyOptions;
  readonly #done: ResultCallback<CandidateKey>;
  #wait: CandidateWait | undefined;
  #isEnded = false;

  private constructor(deps: EtcdDependencies, options: CandidacyOptions, done: ResultCallback<CandidateKey>) {
    this.#deps = deps;
    this.#candidates = new Candidates(deps);
    this.#options = options;
    this.#done = done;
  }

  /** Joins the queue. Calls `done` when the key reaches the front or the attempt fails, and never calls it twice. */
  static begin(deps: EtcdDependencies, options: CandidacyOptions, done: ResultCallback<CandidateKey>): void {
    const { call, name, value } = options;
    const message = call.reservation?.add(NAME_COPIES * name.length + VALUE_COPIES * value.length);
    if (message !== undefined) {
      return done({ ok: false, failure: { ...etcdFailure('TooManyRequests'), refusal: 'NoRoom', message } });
    }
    const candidacy = new Candidacy(deps, options, done);
    candidacy.#candidates.ensureLease(options.lease, (session) => {
      if (!session.ok) candidacy.#end(session.failure);
      else if (call.isCancelled) candidacy.#end(etcdFailure('RequestCanceled'));
      else candidacy.#joinQueue(session.value);
    });
  }

  #joinQueue(lease: LeaseId): void {
    const { name, value } = this.#options;
    const key = candidateKey(name, lease);
    const own = rangeOf(key, undefined);
    const put = putOf(key, value, { lease });
    const oldest = oldestCandidateRange(name);
    this.#candidates.txn(createdAt(key, 0), [put, oldest], [own, put, oldest], (decision) => {
      if (decision.ok) this.#onJoined(key, lease, decision.value);
      else this.#end(decision.failure);
    });
  }

  #onJoined(key: Key, lease: LeaseId, { responses, revision, succeeded: isNew }: TxnResponse): void {
    const found = responses.map((one) => (one.kind === 'range' ? one.keyValues[0] : undefined));
    const createRevision = isNew ? revision : (found[0]?.createRevision ?? revision);
    const isOldest = found.at(-1)?.createRevision === createRevision;
    const candidate: CandidateKey = { key, lease, createRevision, revision, hasWaited: !isOldest };

    const { call, name, reply } = this.#options;
    reply.queued?.({ key: keyBytes(key), lease }, !isOldest);
    if (call.isCancelled) {
      // If the key already existed and is first in the queue, an earlier call of the same session holds the lock: keep
      // the key. Otherwise, this cancelled call gives up the key and leaves the queue.
      if (isNew || !isOldest) this.#giveUp(candidate, etcdFailure('RequestCanceled'));
      else this.#end(etcdFailure('RequestCanceled'));
      return;
    }

    if (isOldest) {
      this.#win(candidate);
      return;
    }

    this.#wait = this.#candidates.waitFor(name, createRevision, (outcome) => {
      if (outcome.ok) this.#confirm(candidate);
      else this.#giveUp(candidate, outcome.failure);
    });
    call.onCancel(() => {
      this.#wait?.cancel();
      this.#giveUp(candidate, etcdFailure('RequestCanceled'));
    });
  }

  /** Verifies that this call's key still exists, because the session may have expired during the wait. */
  #confirm(candidate: CandidateKey): void {
    this.#candidates.readFirst(rangeOf(candidate.key, undefined), (outcome) => {
      if (this.#isEnded) return;
      if (!outcome.ok) this.#giveUp(candidate, outcome.failure);
      else if (outcome.value?.createRevision !== candidate.createRevision) this.#end(this.#options.keyLostFailure);
      else if (outcome.value.modRevision === candidate.revision) this.#win(candidate);
      else this.#rewriteAndWin(candidate);
    });
  }

  /**
   * Writes the key again, then reports that this call has won. Used if another call of the same session wrote the key
   * during the wait.
   *
   * A cancelled call deletes the key if that call was the key's last writer. Without the new write, cancelling the
   * other call would release the lock.
   */
  #rewriteAndWin(candidate: CandidateKey): void {
    const { key, lease, createRevision } = candidate;
    const put = putOf(key, new Uint8Array(0), { lease, ignoreValue: true });
    this.#candidates.txn(createdAt(key, createRevision), [put], [], (decision) => {
      if (this.#isEnded) return;
      if (!decision.ok) this.#giveUp(candidate, decision.failure);
      else if (decision.value.succeeded) this.#win(candidate);
      else this.#end(this.#options.keyLostFailure);
    });
  }

  #win(candidate: CandidateKey): void {
    if (this.#isEnded) return;
    // Grant no lock during a split brain. The holder may have lost it only because this member now refuses lease
    // renewals, and the second cluster grants the same lock too.
    if (candidate.hasWaited && this.#deps.isYielding?.() === true) {
      this.#giveUp(candidate, etcdFailure('NoLeader'));
      return;
    }
    this.#isEnded = true;
    this.#done(succeeded(candidate));
  }

  #end(failure: RpcFailure): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    this.#done({ ok: false, failure });
  }

  /**
   * Deletes this call's key from the queue, and fails the call with `failure` after the first attempt to delete. If
   * that attempt fails, the deletion is retried in the background.
   */
  #giveUp(candidate: CandidateKey, failure: RpcFailure): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    // Keep the call's memory reservation during the retries. The response would otherwise release it.
    const unpin = this.#options.call.reservation?.pin();
    this.#release(candidate, 1, (attempt, isLast) => {
      if (attempt === 1) this.#done({ ok: false, failure });
      if (isLast) unpin?.();
    });
  }

  /** Deletes the key, with retries. If all attempts fail, the key remains until its lease ends. */
  #release(candidate: CandidateKey, attempt: number, tried: (attempt: number, isLast: boolean) => void): void {
    const { key, revision } = candidate;
    this.#candidates.txn(writtenAt(key, revision), [deletionOf(key)], [], (decision) => {
      const isLast =
        decision.ok || attempt === RELEASE_ATTEMPTS_MAX || decision.failure.message === etcdFailure('Stopped').message;
      tried(attempt, isLast);
      if (!isLast) setTimeout(() => this.#release(candidate, attempt + 1, tried), RELEASE_PAUSE_MS).unref();
    });
  }
}
