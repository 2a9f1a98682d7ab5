/**
 * Lists the possible interpretations of a setting's text, simplest first. There can be several, because env file
 * parsers disagree about lines such as `NAME=node#1` or `DEFAULT_DIR="C:\new"`.
 *
 * The caller uses the interpretation that is valid for the setting's type. If several are valid, the caller reports an
 * error.
 */

/** Matches a quoted value and an optional trailing comment. */
const QUOTED = /^(["'`])((?:(?!\1)[^])*)\1\s*(?:#.*)?$/;
const COMMENT = /(?:^|\s)#.*$/;

/**
 * Strips quotes, a trailing comment, spaces and a carriage return. `docker run --env-file` and Kubernetes leave these
 * in the value.
 */
export function stripQuotesAndComment(text: string): string {
  const trimmed = text.trim();
  return QUOTED.exec(trimmed)?.[2] ?? trimmed.replace(COMMENT, '').trim();
}

/** Whether a text begins with a # that may be the first character of a secret, because no space follows it. */
export function startsWithHashWord(text: string): boolean {
  return /^#\S/.test(text);
}

/** Possible interpretations of an environment variable: verbatim, or without quotes and comment. */
export function interpretVariable(text: string): readonly string[] {
  return distinct([text, stripQuotesAndComment(text)]);
}

/**
 * Strips the byte order mark and the line ends that a text keeps when a shell or a secret store takes it from a file.
 */
export function stripBomAndLineEnd(text: string): string {
  return text.replace(/^\ufeff|[\r\n]+$/g, '');
}

/** Possible interpretations of a password in a variable or an argument. Any of them may be the one that was stored. */
export function interpretPassword(text: string): readonly string[] {
  const line = stripBomAndLineEnd(text);
  return distinct([line, text, line.trim().replace(/^(["'])(.*)\1$/, '$2')]);
}

/**
 * Possible interpretations of an unquoted value in an env file. Some parsers start a comment at any `#`, others only
 * after a space.
 */
export function interpretUnquoted(text: string): readonly string[] {
  return distinct([text.replace(/#.*/, '').trim(), text.replace(COMMENT, '').trim()]);
}

/**
 * Possible interpretations of a quoted value in an env file. Between double quotes, `\n` usually means a line break,
 * but it may also be part of a Windows path such as `C:\new`.
 */
export function interpretQuoted(quote: string, text: string): readonly string[] {
  return distinct([quote === '"' ? text.replaceAll('\\n', '\n') : text, text]);
}

function distinct(readings: readonly string[]): readonly string[] {
  return [...new Set(readings)];
}

/**
 * A variable that a shell or Compose should have expanded. As a secret, it is known to everybody who has the template.
 */
export const VARIABLE_REFERENCE: RegExp = /^["']?\$(?:\{[A-Za-z_]\w*(?::?[-?].*)?\}|\([A-Za-z_]\w*\)|[A-Z_]{6,})["']?$/;
/**
 * Matches an unexpanded command substitution or template placeholder. A running cluster may have such a secret, so the
 * text is refused only where it would create one.
 */
export const PLACEHOLDER: RegExp =
  /^["']?(?:\$\(.+\)|`.+`|\$\{.+\}|\{\{.+\}\}|\$[A-Z][A-Z\d]*_[A-Z\d_]+|\$[a-z][a-z\d]*(?:_[a-z]+)+|%[A-Z]\w*_\w+%)["']?$/;
/**
 * Matches a placeholder copied from documentation, such as `<your-password>`. Released setups bootstrap with such a
 * secret, so it only causes a warning.
 */
export const ANGLE_PLACEHOLDER: RegExp = /^["']?<[A-Za-z][\w .-]*>["']?$/;

export function unexpandedMessage(name: string): string {
  return `the value looks like a command or a placeholder that nothing has expanded: give the secret itself, or use ${name}_FILE if you mean this text`;
}
