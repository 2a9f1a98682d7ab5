/**
 * Decides which settings a member must have. A member without a peer address, join addresses and a bootstrap setting runs alone, like an
 * embedded store. Any other member needs a peer address, and a way into a cluster.
 */
import { type SettingKey, settingKeys, settings } from './settings.js';

/** The parsed settings. A setting that failed to parse has no key here, and one that is not set has its default or undefined. */
type Values = Readonly<Partial<Record<SettingKey, unknown>>>;

const NO_WAY_IN =
  'QUORATE_BOOTSTRAP is required unless QUORATE_BOOTSTRAP_EXPECT or QUORATE_JOIN is set: ' +
  'a member with a peer address must bootstrap a cluster or join one';
const NO_PEER_ADDRESS =
  'QUORATE_PEER_LISTEN is required: a member that bootstraps or joins a cluster needs a host:port for the other members, such as localhost:21001';

/** Returns an error for each setting that is missing. */
export function missingSettings(values: Values): readonly string[] {
  const lacks = (key: SettingKey): boolean => key in values && [values[key] ?? []].flat().length === 0;
  const lacksWayIn = lacks('raftLeader') && lacks('expect') && lacks('raftJoinAddresses');
  const isAlone = lacksWayIn && lacks('raftAddress') && lacks('raftAdvertiseAddress');
  return settingKeys.filter(lacks).flatMap((key) => {
    const { variable, flag, required, kind } = settings[key];
    if (required === 'no' || (required !== 'always' && values.debug === true)) return [];
    if (key === 'raftLeader') return lacksWayIn && !isAlone ? NO_WAY_IN : [];
    if (key === 'raftAddress') return isAlone ? [] : NO_PEER_ADDRESS;
    return `${variable} is required: set it, or give --${flag}; allowed: ${kind.allowed}`;
  });
}
