/** Formats keys for error messages. */

/** The most names that a message lists. */
const LISTED_MAX = 3;

/** Returns the key with this id (see idOf) as text. */
export function textOfId(id: string): string {
  return new TextDecoder().decode(Uint8Array.from(id, (char) => char.charCodeAt(0)));
}

export function formatNameList(names: readonly string[]): string {
  const distinct = [...new Set(names)];
  const rest = distinct.length > LISTED_MAX ? ` and ${distinct.length - LISTED_MAX} more` : '';
  return distinct.slice(0, LISTED_MAX).join(', ') + rest;
}
