/**
 * Refuses a peer port that strangers can use. A process that reaches an open peer port can pass for a member, and then
 * reads and writes every key, whatever users the cluster has.
 */

import { invalid } from '@quorate/api/common';
import { isLoopback } from '@quorate/common/loopback';
import type { OpenOptions } from './arguments/options.js';

/** Returns an address at which other machines can connect without a token or a certificate, if there is one. */
function openAddressOf({ peer, tls }: OpenOptions): string | undefined {
  if (peer === undefined || peer.token !== undefined || peer.isLikeEtcd === true) return undefined;
  if (tls?.caFile !== undefined && tls.requireCertificate !== false && tls.plain !== 'allowed') return undefined;
  return [peer.listen, ...(peer.alsoListen ?? [])].find((address) => !isLoopback(address));
}

export function refuseOpenPeerPort(options: OpenOptions): void {
  const address = openAddressOf(options);
  const hasUsers = options.auth !== undefined;
  if (address === undefined || (options.peer?.trustedNetwork === true && !hasUsers)) return;
  throw invalid(
    `anybody who reaches the peer port ${address} could read and write all keys: give all members the same peer.token, ` +
      `or require certificates with tls.caFile${hasUsers ? '' : '. If you trust every machine of the network, set peer.trustedNetwork'}`,
  );
}

/** Returns the reason why this member must not serve a cluster that has users, if it must not. */
export function usersRefusalOf(options: OpenOptions): string | undefined {
  const address = openAddressOf(options);
  return (
    address &&
    `anybody who reaches the peer port ${address} could bypass authentication: give all members the same ` +
      'QUORATE_JOIN_TOKEN, or peer.token in open(). A running cluster needs two rounds (docs/operating/security.md#the-join-token)'
  );
}
