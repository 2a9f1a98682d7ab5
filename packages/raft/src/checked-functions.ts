/**
 * Public wrappers around the configuration functions. Each validates its arguments and throws a RangeError that names
 * the invalid one.
 */
import {
  checkBytes,
  checkConfig,
  checkConfigChange,
  checkInteger,
  checkVoters,
  throwInvalidArgument,
} from './checks.js';
import type { ConfigChange, ConfigState, MemberId } from './common/types.js';
import * as changes from './config/config-change.js';
import * as codec from './config/config-change-codec.js';
import * as quorum from './config/quorum.js';

/**
 * Returns the configuration after applying `change`. Handles simple changes as well as entering and leaving a joint
 * configuration.
 * @throws ConfigChangeError if the change does not fit `config`.
 */
export function applyConfigChange(config: ConfigState, change: ConfigChange): ConfigState {
  checkConfig('config', config);
  checkConfigChange(change);
  return changes.applyConfigChange(config, change);
}

/** All members of the configuration, in ascending order. */
export function configMembers(config: ConfigState): MemberId[] {
  checkConfig('config', config);
  return changes.configMembers(config);
}

/**
 * True if the member is currently a learner. A voter that is being demoted (`learnersNext`) is not a learner until the
 * joint configuration ends.
 */
export function isLearner(config: ConfigState, member: MemberId): boolean {
  checkConfig('config', config);
  checkInteger('member', member);
  return changes.isLearner(config, member);
}

/** True if the member is a voter. In a joint configuration, voters of both the old and the new configuration count. */
export function isVoter(config: ConfigState, member: MemberId): boolean {
  checkConfig('config', config);
  checkInteger('member', member);
  return changes.isVoter(config, member);
}

export function encodeConfigChange(change: ConfigChange): Uint8Array {
  checkConfigChange(change);
  return codec.encodeConfigChange(change);
}

/**
 * Decodes a configuration change. The result's `context` is a copy, not a view into `bytes`.
 * @throws ConfigChangeDecodeError if `bytes` is not a valid encoding.
 */
export function decodeConfigChange(bytes: Uint8Array): ConfigChange {
  checkBytes('bytes', bytes);
  return codec.decodeConfigChange(bytes);
}

/** Returns how many of `voterCount` voters form a majority. */
export function majorityOf(voterCount: number): number {
  checkInteger('voterCount', voterCount);
  return quorum.majorityOf(voterCount);
}

export function voteResult(
  config: quorum.QuorumConfig,
  voteOf: (id: MemberId) => boolean | undefined,
): quorum.VoteResult {
  checkVoters('config', config);
  if (typeof voteOf !== 'function') throwInvalidArgument('voteOf', voteOf, 'a function');
  return quorum.voteResult(config, voteOf);
}
