/** Reads another member's `GET /cluster/status`. */
import type { MemberStatus } from '@quorate/member';
import { JOIN_TOKEN_HEADER, statusTokenOf } from './admission.js';
import { type ClientRequest, send } from './client.js';

export interface RemoteMemberStatus extends MemberStatus {
  /**
   * The cluster's bootstrap members, as raw JSON that the caller must validate. Present only while the cluster has no
   * leader (see startup/bootstrap-list.ts).
   */
  readonly founders?: unknown;
}

/** Credentials for calling other members over HTTP. */
export interface MemberCredentials extends Pick<ClientRequest, 'security'> {
  /**
   * The cluster's join token. A status request is authenticated with a token derived from the join token, and needs no
   * user credentials.
   */
  readonly token?: string | undefined;
}

/** Fetches a member's status. Returns undefined if the request fails or the response is not a status. */
export async function fetchMemberStatus({
  token,
  ...request
}: MemberCredentials & Pick<ClientRequest, 'address' | 'timeoutMs' | 'signal'>): Promise<
  RemoteMemberStatus | undefined
> {
  const headers = token === undefined ? {} : { [JOIN_TOKEN_HEADER]: statusTokenOf(token) };
  try {
    const { status, body } = await send({ ...request, headers, method: 'GET', path: '/cluster/status' });
    const content = status === 200 ? (JSON.parse(body) as Partial<RemoteMemberStatus> | null) : undefined;
    return Array.isArray(content?.members) ? (content as RemoteMemberStatus) : undefined;
  } catch {
    return undefined;
  }
}
