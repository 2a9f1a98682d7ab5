/**
 * Asks the other members for a new id (replica/src/members/replacement.ts). The request goes to their peer ports, with
 * this member's certificate or join token, because that is the one way that every member has: many have no join
 * address, and embedded ones have no HTTP.
 */
import { backoffMs } from '@quorate/common/backoff';
import { messageOf } from '@quorate/common/message-of';
import type { Tracer } from '@quorate/io';
import { nodePlatform, sleep, systemClock } from '@quorate/io/node';
import {
  type AdminResponse,
  decodeAdminResponse,
  decodeFailure,
  decodePeerView,
  dialAddress,
  encodeJson,
  type Failure,
  failure,
  type LostMember,
  type Replica,
  type Result,
  success,
} from '@quorate/replica';
import { type Query, queryPeer, type ReplacementRequest, type Transport } from '@quorate/transport/tcp';
import { memberAddresses } from '../arguments/cluster.js';
import type { MemberSettings } from '../arguments/options.js';
import { abortable } from '../interface/cancellation.js';

const VIEW_TIMEOUT_MS = 2_000;
const REPLACE_TIMEOUT_MS = 5_000;
const PAUSE_MS = 50;
const PAUSE_MS_MAX = 1_000;

export const NO_OTHER_MEMBER: Failure = failure('invalid-argument', 'invalid', 'no other cluster members are known');
const OTHER_CLUSTER = failure('no-leader', 'rejected', 'the responding member belongs to a different cluster');
const UNREADABLE = failure('invalid-argument', 'invalid', 'a member sent a malformed response to the repair request');

type LostData = Omit<LostMember, 'addresses'>;

export interface NewIdOptions extends Pick<MemberSettings, 'name' | 'cluster' | 'locate' | 'signal'> {
  readonly transport: Transport;
  readonly trace: Tracer;
  /** The peer addresses that the member recorded while it ran. */
  readonly addresses: readonly string[];
  /** Milliseconds to wait for a healthy majority. */
  readonly retryForMs: number;
  /**
   * Records the pending repair on disk. Called before the first request, so a member that reaches nobody writes
   * nothing.
   */
  readonly beforeRequest: () => Promise<void>;
}

/** The other side of askForNewId(): a running member passes the request to its leader. */
export function handleReplacementRequest(
  replica: Pick<Replica, 'administer'>,
  clusterId: number,
  { clusterId: asked, id, instance }: ReplacementRequest,
  respond: (json: Uint8Array) => void,
): void {
  const end = (result: Result<AdminResponse>): void => respond(encodeJson(result.ok ? result.value : result));
  if (asked === clusterId) replica.administer({ kind: 'replace', id, instance }, end);
  else end(OTHER_CLUSTER);
}

/** Resolves with the cluster's response, or with its last refusal. */
export async function askForNewId(pending: LostData, options: NewIdOptions): Promise<Result<AdminResponse>> {
  const { signal, trace, retryForMs } = options;
  let deadlineMs = systemClock.nowMs() + retryForMs;
  let reported = '';
  let asked: Promise<void> | undefined;
  const beforeRequest = (): Promise<void> => (asked ??= options.beforeRequest());

  for (let retries = 0; ; retries += 1) {
    const result = await askOnce(pending, { ...options, beforeRequest });
    if (result.ok || result.code === 'removed' || result.code === 'invalid-argument') return result;

    // A majority that is busy with another member's repair is healthy.
    if (result.code === 'busy') deadlineMs = systemClock.nowMs() + retryForMs;
    if (systemClock.nowMs() >= deadlineMs) return result;
    if (result.message !== reported) trace.event('repair-waits', { reason: result.message });
    reported = result.message;
    await abortable(signal, 'rejected', () => sleep(backoffMs(retries, PAUSE_MS, PAUSE_MS_MAX)));
  }
}

async function askOnce(pending: LostData, options: NewIdOptions): Promise<Result<AdminResponse>> {
  const { clusterId, memberId: id, instance } = pending;
  const { signal, transport, retryForMs } = options;
  const ask = (address: string, query: Query, timeoutMs: number): Promise<Uint8Array> =>
    queryPeer(nodePlatform, address, query, timeoutMs, signal, transport);

  const addresses = await abortable(signal, 'rejected', () => addressesOf(clusterId, options));
  if (addresses.length === 0) return NO_OTHER_MEMBER;

  const problems = await Promise.all(
    addresses.map(async (address) => {
      try {
        const view = decodePeerView(await ask(address, id, VIEW_TIMEOUT_MS));
        return view.isMember && view.clusterId === clusterId ? undefined : `${address}: not a member of this cluster`;
      } catch (error) {
        return `${address}: ${(error as Error).message}`;
      }
    }),
  );

  let refusal: Failure = failure('no-leader', 'rejected', `no other member responds (${problems.join('; ')})`);
  for (const address of addresses.filter((_, position) => problems[position] === undefined)) {
    await options.beforeRequest();
    try {
      const response = await ask(address, { clusterId, id, instance }, Math.min(REPLACE_TIMEOUT_MS, retryForMs));
      const result = decodeAdminResponse(response);
      if (result !== undefined) return success(result);
      refusal = decodeFailure(response) ?? UNREADABLE;
    } catch (error) {
      refusal = failure('no-leader', 'rejected', `${address}: ${(error as Error).message}`);
    }
    if (refusal.code !== 'no-leader') return refusal;
  }

  const hasResponded = problems.includes(undefined);
  return hasResponded
    ? { ...refusal, message: `the other members have no quorum with a leader (${refusal.message})` }
    : refusal;
}

async function addressesOf(clusterId: number, options: NewIdOptions): Promise<readonly string[]> {
  const { name, cluster, locate, addresses, trace } = options;
  const others = cluster?.members.filter((member) => member.name !== name) ?? [];
  const all = new Set([...addresses, ...others.map(({ peerUrls }) => dialAddress(peerUrls[0] ?? '') ?? '')]);
  try {
    const located = memberAddresses('the result of locate', (await locate?.(clusterId)) ?? []);
    for (const { peerAddress } of located) all.add(peerAddress);
  } catch (error) {
    trace.event('locate-failed', { reason: messageOf(error) });
  }
  all.delete('');
  return [...all];
}
