/** Output of `--print-config`: each value and where it comes from. */
import type { ConfigEntry } from './parse.js';
import { settings } from './settings.js';

const MASK = '(secret)';

function displayValue(entry: ConfigEntry): string {
  if (entry.value === undefined) return '';
  return entry.secret ? MASK : entry.value;
}

export function configTable(entries: readonly ConfigEntry[]): string {
  const nameWidth = Math.max(...entries.map((entry) => entry.name.length), 0);
  const valueWidth = Math.max(...entries.map((entry) => displayValue(entry).length), 0);
  return entries
    .map((entry) => `${entry.name.padEnd(nameWidth)}  ${displayValue(entry).padEnd(valueWidth)}  ${entry.origin}\n`)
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
        flag: `--${settings[entry.key].flag}`,
      },
    ]),
  );
  return `${JSON.stringify(object, undefined, 2)}\n`;
}
