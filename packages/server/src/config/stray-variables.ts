/**
 * Keeps a stray variable from creating a new store. Releases up to 0.10.0 ignored QUORATE_BOOTSTRAP and
 * QUORATE_DATA_DIR, so a setup that uses flags or older variables may hold them as a start script's own, or as a
 * forgotten guess.
 */
import { type Config, type SettingKey, settings } from './settings.js';
import { IMAGE_DEFAULTS } from './variables.js';

/** A setting's possible texts, and the variable that holds them unless a flag does. */
type Given = { readonly readings: readonly string[]; readonly variable?: string } | undefined;
type Find = (key: SettingKey) => Given;

function isFlagOrOlder(key: SettingKey, find: Find): boolean {
  const given = find(key);
  return given !== undefined && given.variable !== settings[key].variable;
}

/** Whether `given` is a QUORATE_BOOTSTRAP that must be ignored. If so, adds a warning. */
export function isStrayBootstrap(given: Given, find: Find, warnings: string[]): boolean {
  const { variable, kind } = settings.raftLeader;
  if (given?.variable !== variable || given.readings.some((text) => kind.parse(text) === false)) return false;
  if (!isFlagOrOlder('raftJoinAddresses', find) && !isFlagOrOlder('expect', find)) return false;
  warnings.push(
    `the variable ${variable} is ignored beside --join, --bootstrap-expect and their older variables: ` +
      'give the flag instead, if this member should bootstrap a cluster by itself',
  );
  return true;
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
  if (!isImage || dir === undefined || name === undefined || isFlagOrOlder('raftStoreDir', find)) return [];

  const imageDir = IMAGE_DEFAULTS[settings.raftStoreDir.variable] ?? '';
  if (memberIn(imageDir) !== name || memberIn(dir) !== undefined) return [];
  return [
    'the variable QUORATE_DATA_DIR points to a directory without a store, ' +
      `but this member already has data in ${imageDir}: ` +
      `unset the variable to use that data, or move ${imageDir} aside to start with an empty store`,
  ];
}
