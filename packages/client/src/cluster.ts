/** The members of the cluster: `client.cluster`. */

import { type Member, SERVICES } from '@quorate/proto';
import type { Check, OptionChecks } from '@quorate/store/arguments';
import { checks } from '@quorate/store/arguments';
import type { ClientCallOptions } from './arguments/options.js';
import { CALL_CHECKS, memberId } from './arguments/options.js';
import type { Calls } from './calls/calls.js';

export interface MemberInfo {
  readonly id: bigint;
  /** The member's name. Empty until the member has started. */
  readonly name: string;
  readonly peerUrls: readonly string[];
  /** The member's client URLs. Empty until the member has started. */
  readonly clientUrls: readonly string[];
  readonly isLearner: boolean;
}

export interface MemberList {
  readonly clusterId: bigint;
  readonly members: readonly MemberInfo[];
}

function memberOf({ ID, name, peerURLs, clientURLs, isLearner }: Member): MemberInfo {
  return { id: ID, name, peerUrls: peerURLs, clientUrls: clientURLs, isLearner };
}

const METHODS = SERVICES['etcdserverpb.Cluster'];

export interface MembersOptions extends ClientCallOptions {
  /**
   * Whether the member list must include every change acknowledged before the call. Default: true. etcd 3.4 ignores
   * this option.
   */
  readonly linearizable?: boolean | undefined;
}

export interface AddOptions extends ClientCallOptions {
  /** Whether to add the member as a learner, which replicates data but does not vote until promoted. Default: false. */
  readonly isLearner?: boolean | undefined;
}

const MEMBERS_CHECKS: OptionChecks<MembersOptions> = { ...CALL_CHECKS, linearizable: checks.flag };
const ADD_CHECKS: OptionChecks<AddOptions> = { ...CALL_CHECKS, isLearner: checks.flag };

const urls: Check<readonly string[]> = checks.listOf(
  checks.text,
  "a list of URLs, such as ['http://10.0.0.4:2380']",
  1,
);

export class Cluster {
  readonly #calls: Calls;

  constructor(calls: Calls) {
    this.#calls = calls;
  }

  async members(options?: MembersOptions): Promise<MemberList> {
    const validated = checks.optionsOf('members', options, MEMBERS_CHECKS);
    const { linearizable = true } = validated;
    const { header, members } = await this.#calls.call(METHODS.MemberList, { linearizable }, validated);
    return { clusterId: header?.clusterId ?? 0n, members: members.map(memberOf) };
  }

  /** Adds a member to the cluster. Call this before starting the new member, which is identified by its peer URLs. */
  async add(peerUrls: readonly string[], options?: AddOptions): Promise<MemberInfo> {
    const validated = checks.optionsOf('add', options, ADD_CHECKS);
    const peerURLs = urls('peerUrls', peerUrls);
    const request = { peerURLs, isLearner: validated.isLearner };
    const { member } = await this.#calls.call(METHODS.MemberAdd, request, validated);
    return memberOf(member ?? { ID: 0n, name: '', peerURLs: [...peerURLs], clientURLs: [], isLearner: false });
  }

  async remove(id: bigint, options?: ClientCallOptions): Promise<readonly MemberInfo[]> {
    const validated = checks.optionsOf('remove', options, CALL_CHECKS);
    const { members } = await this.#calls.call(METHODS.MemberRemove, { ID: memberId('id', id) }, validated);
    return members.map(memberOf);
  }

  async update(id: bigint, peerUrls: readonly string[], options?: ClientCallOptions): Promise<readonly MemberInfo[]> {
    const validated = checks.optionsOf('update', options, CALL_CHECKS);
    const request = { ID: memberId('id', id), peerURLs: urls('peerUrls', peerUrls) };
    return (await this.#calls.call(METHODS.MemberUpdate, request, validated)).members.map(memberOf);
  }

  /** Makes a learner a voting member. */
  async promote(id: bigint, options?: ClientCallOptions): Promise<readonly MemberInfo[]> {
    const validated = checks.optionsOf('promote', options, CALL_CHECKS);
    const { members } = await this.#calls.call(METHODS.MemberPromote, { ID: memberId('id', id) }, validated);
    return members.map(memberOf);
  }
}
