/** Implements etcd's Cluster service, which manages membership ([E33] to [E35]). */

import { type MemberInfo, StoreError } from '@quorate/member';
import {
  GRPC_CODES,
  type Member,
  type MemberAddRequest,
  type MemberAddResponse,
  type MemberListRequest,
  type MemberListResponse,
  type MemberPromoteResponse,
  type MemberRemoveResponse,
  type MemberUpdateRequest,
  type MemberUpdateResponse,
  SERVICES,
} from '@quorate/proto';
import { NO_PEER_PORT_MESSAGE } from '../../common/problems.js';
import type { EtcdDependencies } from '../common/dependencies.js';
import { errorFailure } from '../common/errors.js';
import { type Reply, type ServedMethod, unary } from '../common/service.js';

/** Membership changes have no revision, so their response headers carry 0, as in etcd. */
const NO_REVISION = 0;

export function memberMessage(member: MemberInfo): Member {
  return {
    ID: BigInt(member.id),
    name: member.name,
    peerURLs: [...member.peerUrls],
    clientURLs: [...member.clientUrls],
    isLearner: !member.voter,
  };
}

/** Converts a 64-bit member id to a number. An id above the safe integer range becomes 0, which matches no member. */
export function memberIdOf(id: bigint): number {
  return id > BigInt(Number.MAX_SAFE_INTEGER) ? 0 : Number(id);
}

export class ClusterService {
  readonly #deps: EtcdDependencies;
  readonly #isStrict: boolean;

  constructor(deps: EtcdDependencies) {
    this.#deps = deps;
    this.#isStrict = deps.settings.isStrict ?? true;
  }

  methods(): readonly ServedMethod[] {
    const methods = SERVICES['etcdserverpb.Cluster'];
    const { cluster } = this.#deps;
    return [
      unary(methods.MemberAdd, (request, _call, reply) => this.#add(request, reply)),
      unary(methods.MemberRemove, ({ ID }, _call, reply) =>
        this.#change(cluster.remove(memberIdOf(ID), { isStrict: this.#isStrict }), reply),
      ),
      unary(methods.MemberUpdate, (request, _call, reply) => this.#update(request, reply)),
      unary(methods.MemberList, (request, _call, reply) => this.#list(request, reply)),
      unary(methods.MemberPromote, ({ ID }, _call, reply) =>
        this.#change(cluster.promote(memberIdOf(ID), { learnerOnly: true }), reply),
      ),
    ];
  }

  #add(request: MemberAddRequest, reply: Reply<MemberAddResponse>): void {
    const { cluster, headers, settings } = this.#deps;
    if (settings.runsAlone === true) {
      reply.fail({ code: GRPC_CODES.FAILED_PRECONDITION, refusal: 'Failed', message: NO_PEER_PORT_MESSAGE });
      return;
    }

    cluster.add({ peerUrls: request.peerURLs, isLearner: request.isLearner, isStrict: this.#isStrict }).then(
      ({ memberId, members }) => {
        // Report the requested role, because etcdctl prints it. MemberList shows the member as a learner until its
        // promotion.
        const messages = members.map((one) =>
          memberMessage(one.id === memberId ? { ...one, voter: !request.isLearner } : one),
        );
        const member = messages.find(({ ID }) => ID === BigInt(memberId));
        reply.ok({ header: headers.now(NO_REVISION), member, members: messages });
      },
      (error: unknown) => reply.fail(errorFailure(error)),
    );
  }

  #update(request: MemberUpdateRequest, reply: Reply<MemberUpdateResponse>): void {
    const { cluster } = this.#deps;
    // Look up the member first, so that "member not found" takes precedence over errors about invalid URLs.
    const changed = cluster.members({ consistency: 'serializable' }).then((members) => {
      const exists = members.some(({ id }) => BigInt(id) === request.ID);
      if (!exists) throw new StoreError('member-not-found', 'invalid', 'member not found');
      return cluster.update(memberIdOf(request.ID), request.peerURLs);
    });
    this.#change(changed, reply);
  }

  /** Waits for the membership change, then responds with the updated member list. */
  #change(changed: Promise<unknown>, reply: Reply<MemberRemoveResponse | MemberPromoteResponse>): void {
    changed
      .then(() => this.#deps.cluster.members({ consistency: 'serializable' }))
      .then(
        (members) => reply.ok({ header: this.#deps.headers.now(NO_REVISION), members: members.map(memberMessage) }),
        (error: unknown) => reply.fail(errorFailure(error)),
      );
  }

  #list(request: MemberListRequest, reply: Reply<MemberListResponse>): void {
    const consistency = request.linearizable ? 'linearizable' : 'serializable';
    this.#deps.cluster.members({ consistency }).then(
      (members) =>
        reply.whenCapacity(() =>
          reply.ok({ header: this.#deps.headers.now(NO_REVISION), members: members.map(memberMessage) }),
        ),
      (error: unknown) => reply.fail(errorFailure(error)),
    );
  }
}
