/**
 * Decides which settings a member must have. A member without a peer address, join addresses and a bootstrap setting
 * runs alone, like an embedded store. Any other member needs a peer address, and a bootstrap or join setting.
 */
import { isUnspecified, parseAddress } from './address.js';
import { type Config, type SettingKey, settingKeys, settings } from './settings.js';

/**
 * The parsed settings. A setting that failed to parse has no key here, and one that is not set has its default or
 * undefined.
 */
type Values = Readonly<Partial<Record<SettingKey, unknown>>>;

const NO_BOOTSTRAP_OR_JOIN =
  'QUORATE_BOOTSTRAP is required unless QUORATE_BOOTSTRAP_EXPECT or QUORATE_JOIN is set: ' +
  'a member with a peer address must bootstrap a cluster or join one';
const NO_PEER_ADDRESS =
  'QUORATE_PEER_LISTEN is required: to bootstrap or join a cluster, set it to the address on which this member ' +
  'listens for other members, such as localhost:21001';

/** Returns an error for each setting that is missing. */
export function missingSettings(values: Values): readonly string[] {
  const lacks = (key: SettingKey): boolean => key in values && [values[key] ?? []].flat().length === 0;
  const lacksBootstrapOrJoin =
    lacks('raftLeader') && lacks('expect') && lacks('raftJoinAddresses') && lacks('joinAlso');
  const isAlone = lacksBootstrapOrJoin && lacks('raftAddress') && lacks('raftAdvertiseAddress');
  return settingKeys.filter(lacks).flatMap((key) => {
    const { name, flag, required, kind } = settings[key];
    if (required === 'no' || (required !== 'always' && values.debug === true)) return [];
    // A bucket's URL that failed to parse has its own error.
    if (required !== 'always' && !lacks('bucket')) return [];
    if (key === 'raftLeader') return lacksBootstrapOrJoin && !isAlone ? NO_BOOTSTRAP_OR_JOIN : [];
    if (key === 'raftAddress') return isAlone ? [] : NO_PEER_ADDRESS;
    return `${name} is required: set it, or pass --${flag}; allowed: ${kind.allowed}`;
  });
}

/** etcd's variables that list members. */
const MEMBER_LIST = /^ETCD_(?:PEERS|INITIAL_CLUSTER)$/;

/**
 * Reports each etcd variable that lists several members. That is an error, because each listed member would create
 * its own store. A variable without this member's name or client address only causes a warning: it may belong
 * to an etcd on the same machine.
 */
export function checkIgnoredMemberLists(
  variables: readonly (readonly [string, string | undefined])[],
  { raftNodeId, serverAddress = '' }: Partial<Config>,
  errors: string[],
  warnings: string[],
): void {
  const own = parseAddress(serverAddress);
  const isThisMember = (word: string): boolean => {
    const { host = word, port } = parseAddress(word) ?? {};
    return host === raftNodeId || (own !== undefined && port === own.port && (host === own.host || isUnspecified(own)));
  };

  const advice =
    "give --peer-listen, --bootstrap-expect and --join, or run quorate-etcd with etcd's settings. To run alone, remove the variable";
  for (const [name, text = ''] of variables) {
    if (!MEMBER_LIST.test(name) || !text.includes(',')) continue;
    const isForeign = !text.split(/[\s,=/"']+/).some(isThisMember);
    (isForeign ? warnings : errors).push(
      `${name} lists members, but is not a setting, so this member's store would be separate from theirs: ${advice}`,
    );
  }
}
