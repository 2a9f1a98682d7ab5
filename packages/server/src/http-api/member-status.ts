/** Reads another member's `GET /cluster/status`. */
import type { MemberStatus } from '@quorate/replica';
import { JOIN_TOKEN_HEADER, statusTokenOf } from './admission.js';
import { type ClientRequest, send } from './client.js';

export interface OtherStatus extends MemberStatus {
  /**
   * The cluster's bootstrap members, as raw JSON that the caller must validate. Present only while the cluster has no leader (see
   * run/bootstrap-list.ts).
   */
  readonly founders?: unknown;
}

/** Credentials for calling other members over HTTP. */
export interface MemberAccess extends Pick<ClientRequest, 'security'> {
  /**
   * The cluster's join token. A status request is authenticated with a token derived from the join token, and needs no user credentials.
   */
  readonly token?: string | undefined;
}

/** Fetches a member's status. Returns undefined if the request fails or the response is not a status. */
export async function statusAt({
  token,
  ...question
}: MemberAccess & Pick<ClientRequest, 'address' | 'timeoutMs' | 'signal'>): Promise<OtherStatus | undefined> {
  const headers = token === undefined ? {} : { [JOIN_TOKEN_HEADER]: statusTokenOf(token) };
  try {
    const { status, body } = await send({ ...question, headers, method: 'GET', path: '/cluster/status' });
    const content = status === 200 ? (JSON.parse(body) as Partial<OtherStatus> | null) : undefined;
    return Array.isArray(content?.members) ? (content as OtherStatus) : undefined;
  } catch {
    return undefined;
  }
}
