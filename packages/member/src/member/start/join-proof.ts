/** Makes a join request prove `peer.token`, because a join replaces a member of the same name that is down. */
import { createHmac, timingSafeEqual } from 'node:crypto';
import { invalid } from '@quorate/store/common';
import type { OpenOptions } from '../arguments/options.js';
import type { JoinRequest } from '../interface/api.js';

function proofOf(token: string, { name, peerAddress, instance, formerId }: JoinRequest): string {
  const claim = JSON.stringify(['quorate join', name, peerAddress, instance, formerId]);
  return createHmac('sha256', token).update(claim).digest('hex');
}

export function withJoinProof<Request extends JoinRequest>(request: Request, peer: OpenOptions['peer']): Request {
  return peer?.token === undefined ? request : { ...request, proof: proofOf(peer.token, request) };
}

export function requireJoinProof(request: JoinRequest, { peer, tls }: Pick<OpenOptions, 'peer' | 'tls'>): void {
  // A member with a certificate needs no token, and only its first connection can show that certificate.
  if (peer?.token === undefined || peer.tokenProof === 'optional' || tls?.caFile !== undefined) return;
  const [given, expected] = [Buffer.from(request.proof ?? ''), Buffer.from(proofOf(peer.token, request))];
  if (given.length === expected.length && timingSafeEqual(given, expected)) return;
  throw invalid(
    `the request of ${JSON.stringify(request.name)} does not prove peer.token: give that member the same token and ` +
      'release of Quorate, and pass on its whole request',
  );
}
