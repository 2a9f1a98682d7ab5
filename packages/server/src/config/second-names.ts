/** Refuses a setting whose two variables, such as QUORATE_LISTEN and SERVER_ADDRESS, have different values. */
import { locationOf, type RawValue } from './raw-value.js';
import { type SettingKey, settingKeys, settings } from './settings.js';
import { type ConfigSources, type Files, findVariable } from './sources.js';
import { IMAGE_DEFAULTS } from './variables.js';

/** Either choice could start a member with another's name, or in an empty directory. A flag settles the matter. */
export function secondNameErrors(
  sources: ConfigSources,
  file: Files,
  keys: readonly SettingKey[] = settingKeys,
): readonly string[] {
  const env = Object.fromEntries(Object.entries(sources.env).filter(([name, text]) => text !== IMAGE_DEFAULTS[name]));

  return keys.flatMap((key) => {
    const { name, secondName } = settings[key];
    if (secondName === undefined || sources.flags[key] !== undefined) return [];

    const [first, second] = [findVariable(name, env, file), findVariable(secondName, env, file)];
    if (first === undefined || second === undefined || first.text === second.text) return [];
    return `${described(first)} and ${described(second)} are one setting, but differ: remove one of the two`;
  });
}

function described(found: RawValue): string {
  return `${found.variable} (${locationOf(found)})`;
}
