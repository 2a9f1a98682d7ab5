/** Refuses a port beyond loopback that serves strangers, unless the operator trusts the network. */

import { isLoopback } from '@quorate/common/loopback';
import { peerPortProblem } from '@quorate/common/start-rules';
import { declaresRoot } from './root-relations.js';
import type { Config } from './settings.js';

const TRUST_ADVICE = '. If you trust every machine of the network, set QUORATE_TRUSTED_NETWORK=true';

/** Whether only authentication would keep strangers from the client port. */
export function reliesOnUsers(config: Partial<Config>): boolean {
  const { serverAddress, tlsDir, tlsCaFile, tlsPlain, trustedNetwork } = config;
  const checksClients = (tlsDir ?? tlsCaFile) !== undefined && tlsPlain !== 'allowed';
  return serverAddress !== undefined && !isLoopback(serverAddress) && !checksClients && trustedNetwork !== true;
}

export function openPortErrors(config: Partial<Config>): readonly string[] {
  const { serverAddress, raftAddress, tlsDir } = config;
  const hasUsers = declaresRoot(config);
  const errors: string[] = [];
  if (reliesOnUsers(config) && !hasUsers) {
    errors.push(
      `anybody who reaches ${serverAddress} could read and write all keys: set QUORATE_ROOT_PASSWORD, or listen on localhost${TRUST_ADVICE}`,
    );
  }

  const checksPeers = (tlsDir ?? config.peerTlsCaFile) !== undefined && config.peerTlsPlain !== 'allowed';
  const isPeerPortGuarded = checksPeers || config.joinToken !== undefined || config.debug === true;
  const unguarded = raftAddress === undefined || isPeerPortGuarded ? [] : [raftAddress];
  const problem = peerPortProblem(
    unguarded,
    { hasUsers, isTrusted: config.trustedNetwork === true },
    {
      guard:
        'give all members the same QUORATE_JOIN_TOKEN, in a running cluster at first with QUORATE_JOIN_TOKEN_PROOF=optional',
      trust: 'QUORATE_TRUSTED_NETWORK=true',
    },
  );
  return problem === undefined ? errors : [...errors, problem];
}
