/** Reports secrets that look like unexpanded placeholders. No message shows the value. */
import { locationOf, type Problems, type RawValue } from './raw-value.js';

const UNEXPANDED_MESSAGE = 'the value is an unexpanded variable reference: specify the secret itself';

/**
 * A variable that a shell or Compose should have expanded. As a secret, it is known to everybody who has the template.
 */
const VARIABLE_REFERENCE = /^["']?\$(?:\{[A-Za-z_]\w*(?::?[-?].*)?\}|\([A-Za-z_]\w*\)|[A-Z_]{6,})["']?$/;
/**
 * Matches an unexpanded command substitution or template placeholder. A running cluster may have such a secret, so the
 * text is refused only where it would create one.
 */
const PLACEHOLDER =
  /^["']?(?:\$\(.+\)|`.+`|\$\{.+\}|\{\{.+\}\}|\$[A-Z][A-Z\d]*_[A-Z\d_]+|\$[a-z][a-z\d]*(?:_[a-z]+)+|%[A-Z]\w*_\w+%)["']?$/;
/**
 * Matches a placeholder copied from documentation, such as `<your-password>`. A script may bootstrap with such a
 * secret, so it only causes a warning.
 */
const ANGLE_PLACEHOLDER = /^["']?<[A-Za-z][\w .-]*>["']?$/;

export function unexpandedMessage(name: string): string {
  return `the value looks like a command or a placeholder that nothing has expanded: give the secret itself, or use ${name}_FILE if you mean this text`;
}

/** Reports a secret that looks like a placeholder, and returns whether it must be refused as a new secret. */
export function isUnexpanded(name: string, found: RawValue, { errors, warnings }: Problems): boolean {
  const matches = (pattern: RegExp): boolean => pattern.test(found.text);
  const location = `${name} (${locationOf(found)})`;
  if (matches(ANGLE_PLACEHOLDER)) {
    warnings.push(`${location}: the value looks like a placeholder in angle brackets, and that text is the secret`);
  }
  if (!matches(VARIABLE_REFERENCE) && !matches(PLACEHOLDER)) return false;
  if (matches(VARIABLE_REFERENCE)) errors.push(`${location}: ${UNEXPANDED_MESSAGE}`);
  else if (found.isWholeFile === true) {
    warnings.push(`${location}: the file holds what looks like a placeholder, and that text is the secret`);
  } else warnings.push(`${location}: ${unexpandedMessage(name)}. If that text is in use, change the secret`);
  return found.isWholeFile !== true;
}
