/** Explains why a new member finds no cluster. The most specific evidence comes first. */

import { isLoopback } from '@quorate/common/loopback';
import type { JoinRequest } from '@quorate/member';
import type { ProbeResult } from '@quorate/replica';
import { parseAddress } from '../config/address.js';

interface JoinSettings {
  readonly addresses: readonly string[];
  readonly found: boolean;
  readonly expect?: number | undefined;
}

const LEADERLESS_ADVICE =
  'a peer already belongs to a cluster, but that cluster has no leader: start its remaining members. ' +
  'If most of them have lost their data, see docs/operating/emergencies/lost-majority.md. ' +
  'To discard all data and start over, stop all members and empty every data directory';

const portOf = (address: string): number | undefined => parseAddress(address)?.port;

/**
 * The probe results are in the order of the join addresses. Returns undefined if the responses speak for themselves.
 */
export function joinAdvice(
  { peerAddress, clientAddress }: JoinRequest,
  { addresses, found, expect }: JoinSettings,
  probeResults: readonly (ProbeResult & { readonly reason: string; readonly isTlsMismatch?: boolean })[],
): string | undefined {
  const has = (kind: ProbeResult['kind']): boolean => probeResults.some((probeResult) => probeResult.kind === kind);
  const unreached = addresses.filter(
    (_, at) => probeResults[at]?.kind === 'absent' || probeResults[at]?.kind === 'silent',
  );

  const peerPorts = unreached.filter((address) => portOf(address) === portOf(peerAddress));
  if (peerPorts.length > 0) {
    return (
      `--join expects client addresses, such as ${clientAddress}, ` +
      `but ${peerPorts[0]} uses the same port number as this member's peer port`
    );
  }

  if (probeResults.some(({ isTlsMismatch }) => isTlsMismatch)) {
    return (
      'run `quorate certificates` once, with --host for every host in --join, ' +
      'and start all members with --tls-dir pointing to the resulting files'
    );
  }
  if (probeResults.some(({ kind, reason }) => kind === 'member' && reason.includes('no leader'))) {
    return LEADERLESS_ADVICE;
  }
  if (has('member')) return undefined;

  if (unreached.length > 0) {
    const own =
      has('self') || addresses.length !== expect ? '' : 'this member has not yet found itself at any join address; ';
    const remote = unreached.find((address) => !isLoopback(address));
    const listen =
      remote === undefined
        ? ''
        : `. If it listens only on another address, start it with --listen 0.0.0.0:${portOf(remote)}`;
    const cure = has('silent')
      ? 'check the spelling of the address, and make sure that the machine is up and no firewall blocks the port'
      : `start that member, or correct --join${listen}`;
    return `${own}no member responds at ${unreached.join(', ')}: ${cure}`;
  }

  if (found || probeResults.some((probeResult) => probeResult.kind === 'empty' && probeResult.isCandidate)) {
    return undefined;
  }
  if (expect === undefined) return 'to create a new cluster, start every member with --bootstrap-expect';
  return (
    'start every member with the same --bootstrap-expect, ' +
    `and list the client addresses of ${expect} different members in --join`
  );
}
