/** Output of `--print-config`: each value and where it comes from. */
import type { ConfigEntry } from './parse.js';
import { flagName } from './settings.js';

const MASK = '(secret)';

function displayValue(entry: ConfigEntry): string {
  if (entry.value === undefined) return '';
  return entry.secret ? MASK : entry.value;
}

const nameOf = (entry: ConfigEntry): string => entry.variable ?? entry.name;

export function configTable(entries: readonly ConfigEntry[]): string {
  const originOf = ({ origin }: ConfigEntry): string => {
    const source = entries.find(({ name }) => origin === `from ${name}`);
    return source === undefined ? origin : `from ${nameOf(source)}`;
  };
  const nameWidth = Math.max(...entries.map((entry) => nameOf(entry).length), 0);
  const valueWidth = Math.max(...entries.map((entry) => displayValue(entry).length), 0);
  return entries
    .map(
      (entry) => `${nameOf(entry).padEnd(nameWidth)}  ${displayValue(entry).padEnd(valueWidth)}  ${originOf(entry)}\n`,
    )
    .join('');
}

/** Formats the settings as a JSON object keyed by name. Values are strings in env file syntax, or null if unset. */
export function configJson(entries: readonly ConfigEntry[]): string {
  const object = Object.fromEntries(
    entries.map((entry) => [
      entry.name,
      {
        value: entry.value === undefined ? null : displayValue(entry),
        origin: entry.origin,
        flag: `--${flagName(entry.name)}`,
      },
    ]),
  );
  return `${JSON.stringify(object, undefined, 2)}\n`;
}
