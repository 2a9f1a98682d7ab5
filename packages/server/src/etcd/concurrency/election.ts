/** Implements etcd's Election service (v3electionpb). The candidate that joined first is the leader. */
import {
  type CampaignRequest,
  type CampaignResponse,
  type LeaderRequest,
  type LeaderResponse,
  type ProclaimRequest,
  type ProclaimResponse,
  type ResignRequest,
  type ResignResponse,
  SERVICES,
} from '@quorate/proto';
import { type Key, type LeaseId, putOf, type TxnResponse } from '@quorate/state-machine';
import type { EtcdDependencies } from '../common/dependencies.js';
import { etcdFailure } from '../common/errors.js';
import { type CallContext, type Reply, type ServedMethod, stream, unary } from '../common/service.js';
import { keyBytes, keyOf, keyValueMessage, safeInteger } from '../common/translate.js';
import { Candidacy } from './candidacy.js';
import { Candidates, createdAt, deletionOf, failed, oldestCandidateRange, type ResultCallback } from './candidates.js';
import { Observation } from './observation.js';

const NOT_LEADER = etcdFailure('ElectionNotLeader');

export class ElectionService {
  readonly #deps: EtcdDependencies;
  readonly #candidates: Candidates;

  constructor(deps: EtcdDependencies) {
    this.#deps = deps;
    this.#candidates = new Candidates(deps);
  }

  methods(): readonly ServedMethod[] {
    const methods = SERVICES['v3electionpb.Election'];
    return [
      unary(methods.Campaign, (request, call, reply) => this.#campaign(request, call, reply)),
      unary(methods.Proclaim, (request, _call, reply) => this.#proclaim(request, reply)),
      unary(methods.Leader, (request, _call, reply) => this.#leader(request, reply)),
      unary(methods.Resign, (request, _call, reply) => this.#resign(request, reply)),
      stream(methods.Observe, (leaders, call) => new Observation(this.#deps, leaders, call)),
    ];
  }

  /**
   * Handles a Campaign call. If the session expires while the candidate waits, the call fails with NOT_LEADER. etcd
   * differs: it reports that the candidate has won, and then fails the candidate's first Proclaim call.
   */
  #campaign(request: CampaignRequest, call: CallContext, reply: Reply<CampaignResponse>): void {
    const name = Uint8Array.from(request.name);
    const value = Uint8Array.from(request.value);
    const options = { name: keyOf(name), lease: request.lease, value, call, reply, keyLostFailure: NOT_LEADER };
    Candidacy.begin(this.#deps, options, (outcome) => {
      if (!outcome.ok) {
        reply.fail(outcome.failure);
        return;
      }
      const { key, lease, createRevision: rev, revision } = outcome.value;
      reply.ok({ header: this.#deps.headers.now(revision), leader: { name, key: keyBytes(key), rev, lease } });
    });
  }

  #proclaim({ leader, value }: ProclaimRequest, reply: Reply<ProclaimResponse>): void {
    if (leader === undefined) {
      reply.fail(etcdFailure('MissingElectionLeader'));
      return;
    }
    if (leader.key.length === 0) {
      reply.fail(failed(etcdFailure('EmptyKey')).failure);
      return;
    }

    const key = keyOf(leader.key);
    // Copy the value: the request's bytes are valid only until this function returns, and creating a session is
    // asynchronous.
    const copy = Uint8Array.from(value);
    this.#candidates.ensureLease(leader.lease, (session) => {
      if (!session.ok) {
        reply.fail(session.failure);
        return;
      }

      const candidate = { key, revision: safeInteger(leader.rev), lease: session.value };
      proclaim(this.#candidates, candidate, copy, (outcome) => {
        if (outcome.ok) reply.ok({ header: this.#deps.headers.now(outcome.value.revision) });
        else reply.fail(outcome.failure);
      });
    });
  }

  #leader(request: LeaderRequest, reply: Reply<LeaderResponse>): void {
    this.#candidates.readFirst(
      oldestCandidateRange(keyOf(request.name)),
      (outcome) => {
        if (!outcome.ok) reply.fail(outcome.failure);
        else if (outcome.value === undefined) reply.fail(etcdFailure('ElectionNoLeader'));
        else reply.ok({ header: this.#deps.headers.now(), kv: keyValueMessage(outcome.value) });
      },
      reply,
    );
  }

  /** Gives up leadership. Also succeeds if the caller is not the leader. */
  #resign({ leader }: ResignRequest, reply: Reply<ResignResponse>): void {
    if (leader === undefined) {
      reply.fail(etcdFailure('MissingElectionLeader'));
      return;
    }
    if (leader.key.length === 0) {
      reply.fail(failed(etcdFailure('EmptyKey')).failure);
      return;
    }
    resign(this.#candidates, { key: keyOf(leader.key), revision: safeInteger(leader.rev) }, (outcome) => {
      if (outcome.ok) reply.ok({ header: this.#deps.headers.now(outcome.value.revision) });
      else reply.fail(outcome.failure);
    });
  }
}

/**
 * An election candidate's key and its creation revision. The revision reveals whether the key has been deleted and
 * recreated.
 */
interface Candidate {
  readonly key: Key;
  readonly revision: number;
}

function proclaim(
  candidates: Candidates,
  { key, revision, lease }: Candidate & { readonly lease: LeaseId },
  value: Uint8Array,
  done: ResultCallback<TxnResponse>,
): void {
  candidates.txn(createdAt(key, revision), [putOf(key, value, { lease })], [], (outcome) => {
    if (!outcome.ok || outcome.value.succeeded) done(outcome);
    else done(failed(etcdFailure('ElectionNotLeader')));
  });
}

function resign(candidates: Candidates, { key, revision }: Candidate, done: ResultCallback<TxnResponse>): void {
  candidates.txn(createdAt(key, revision), [deletionOf(key)], [], done);
}
