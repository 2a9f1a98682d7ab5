/** Reads another member's `GET /cluster/status`. */
import type { MemberStatus } from '@quorate/replica';
import { type ClientRequest, send } from './client.js';

export interface OtherStatus extends MemberStatus {
  /** The founding members, not validated yet. Present only while the cluster has no leader: see run/founders-file.ts. */
  readonly founders?: unknown;
}

/** Fetches a member's status. Returns undefined if the request fails or the response is not a status. */
export async function statusAt(
  question: Pick<ClientRequest, 'address' | 'timeoutMs' | 'signal' | 'security'>,
): Promise<OtherStatus | undefined> {
  try {
    const { status, body } = await send({ ...question, method: 'GET', path: '/cluster/status' });
    const content = status === 200 ? (JSON.parse(body) as Partial<OtherStatus> | null) : undefined;
    return Array.isArray(content?.members) ? (content as OtherStatus) : undefined;
  } catch {
    return undefined;
  }
}
