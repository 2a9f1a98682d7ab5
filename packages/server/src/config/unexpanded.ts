/**
 * Recognizes a secret that a shell, Compose or a template should have replaced. An env file expands nothing, so the text itself would be
 * the secret, and everybody who has the template would know it.
 */
import { type Config, type SettingKey, settings } from './settings.js';

/** The plain name of a variable, which no server starts with. */
export const REFERENCE: RegExp = /^["']?\$(?:\{[A-Za-z_]\w*(?::?[-?].*)?\}|\([A-Za-z_]\w*\)|[A-Z_]{6,})["']?$/;
/** A command or any other placeholder. A running cluster may have such a secret, so the text is refused only where it would create one. */
export const PLACEHOLDER: RegExp =
  /^["']?(?:\$\(.+\)|`.+`|\$\{.+\}|\{\{.+\}\}|\$[A-Z][A-Z\d]*_[A-Z\d_]+|%[A-Z]\w*_\w+%)["']?$/;

export function looksUnexpanded(name: string): string {
  return `the value looks like a command or a placeholder that nothing has expanded: give the secret itself, or use ${name}_FILE, which takes any text`;
}

/** Throws if one of these secrets is a placeholder. */
export function refuseUnexpanded({ unexpanded = [] }: Config, keys: readonly SettingKey[]): void {
  const name = keys.map((key) => settings[key].name).find((one) => unexpanded.includes(one));
  if (name !== undefined) throw new Error(`${name}: ${looksUnexpanded(name)}`);
}
