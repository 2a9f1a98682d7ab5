/**
 * Keeps a stray variable from creating a new store. A setup that uses flags or second names may hold QUORATE_BOOTSTRAP
 * or QUORATE_DATA_DIR as a start script's own variable.
 */
import type { RawValue } from './raw-value.js';
import { type Config, type SettingKey, settings } from './settings.js';
import { IMAGE_DEFAULTS } from './variables.js';

type Find = (key: SettingKey) => RawValue | undefined;

function isFlagOrSecondName(key: SettingKey, find: Find): boolean {
  const given = find(key);
  return given !== undefined && given.variable !== settings[key].name;
}

/** Returns an error if QUORATE_BOOTSTRAP would bootstrap a member that a flag or a second name tells to join. */
export function strayBootstrapErrors({ raftLeader }: Partial<Config>, find: Find): readonly string[] {
  if (!raftLeader || isFlagOrSecondName('raftLeader', find)) return [];
  if (!isFlagOrSecondName('raftJoinAddresses', find)) return [];
  return [
    'the variable QUORATE_BOOTSTRAP cannot be combined with --join or SERVICE_RAFT_JOIN_ADDR: ' +
      'remove it, or give --bootstrap if this member should bootstrap a cluster by itself',
  ];
}

/**
 * Returns an error if QUORATE_DATA_DIR would start a member empty, although the image's default directory holds its
 * store.
 */
export function strayDirectoryErrors(
  { raftStoreDir: dir, raftNodeId: name }: Partial<Config>,
  env: Readonly<Record<string, string | undefined>>,
  find: Find,
  memberIn: (dir: string) => string | undefined = () => undefined,
): readonly string[] {
  const isImage = Object.entries(IMAGE_DEFAULTS).some(([variable, text]) => env[variable] === text);
  if (!isImage || dir === undefined || name === undefined || isFlagOrSecondName('raftStoreDir', find)) return [];

  const imageDir = IMAGE_DEFAULTS[settings.raftStoreDir.name] ?? '';
  if (memberIn(imageDir) !== name || memberIn(dir) !== undefined) return [];
  return [
    'the variable QUORATE_DATA_DIR points to a directory without a store, ' +
      `but this member already has data in ${imageDir}: ` +
      `unset the variable to use that data, or move ${imageDir} aside to start with an empty store`,
  ];
}
