/**
 * Refuses a peer port that strangers can use. A process that reaches an open peer port can pass for a member, and then
 * reads and writes every key, whatever users the cluster has.
 */

import { isLoopback } from '@quorate/common/loopback';
import { peerPortProblem } from '@quorate/common/start-rules';
import { invalid } from '@quorate/store/common';
import type { OpenOptions } from './arguments/options.js';

/** Returns the addresses at which a process can connect without a token or a certificate. */
function unguardedAddressesOf({ peer, tls }: OpenOptions): readonly string[] {
  if (peer === undefined || peer.token !== undefined || peer.isLikeEtcd === true) return [];
  if (tls?.caFile !== undefined && tls.requireCertificate !== false && tls.plain !== 'allowed') return [];
  return [peer.listen, ...(peer.alsoListen ?? [])];
}

export function refuseOpenPeerPort(options: OpenOptions): void {
  const network = { hasUsers: options.auth !== undefined, isTrusted: options.peer?.trustedNetwork === true };
  const guard = 'give all members the same peer.token, or require certificates with tls.caFile';
  const problem = peerPortProblem(unguardedAddressesOf(options), network, { guard, trust: 'peer.trustedNetwork' });
  if (problem !== undefined) throw invalid(problem);
}

/** Returns the reason why this member must not serve a cluster that has users, if it must not. */
export function usersRefusalOf(options: OpenOptions): string | undefined {
  const address = unguardedAddressesOf(options).find((one) => !isLoopback(one));
  return (
    address &&
    `anybody who reaches the peer port ${address} could bypass authentication: give all members the same ` +
      'QUORATE_JOIN_TOKEN, or peer.token in open(). A running cluster needs two rounds (docs/operating/security.md#the-join-token)'
  );
}
