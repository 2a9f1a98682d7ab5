/** Warns of a call that is probably a mistake, but may be intended. */
export function warnOfMistake(code: `QUORATE_${string}`, text: string): void {
  // oxlint-disable-next-line no-console -- a browser has no other place for a warning
  if (globalThis.process?.emitWarning === undefined) console.warn(text);
  else process.emitWarning(text, { code });
}
