/**
 * Rewrites signatures for readers. Some type parameters exist only to make the compiler refuse unknown or conflicting
 * options.
 */

const CHECKS: readonly (readonly [check: RegExp, meaning: string])[] = [
  [/<(Given) extends Selecting<Given, ([^<>]+)>>/, '$2'],
  [/<(Given) extends \w*Selecting<Given>>/, 'RangeOptions'],
  [/<(\w+) extends SelectingKeys<\1>>/, 'Bytes | KeySelection'],
  [/<(Given) extends (PutSettings)>/, '$2'],
];

/** Turns `<Given extends Selecting<Given, RangeOptions>>(options?: Given)` into `(options?: RangeOptions)`. */
export function simplify(text: string): string {
  let simple = text.replace(' & Putting<Given>', '').replaceAll(/\breadonly (?=[\w$]+\??:)/g, '');
  // Every optional field takes undefined.
  simple = simple.replaceAll(/(\?: [\w$]+) \| undefined(?=;| \})/g, '$1');
  for (const [check, meaning] of CHECKS) {
    const [found, parameter] = check.exec(simple) ?? [];
    if (found === undefined) continue;
    simple = simple.replace(found, '').replaceAll(new RegExp(`\\b${parameter}\\b`, 'g'), found.replace(check, meaning));
  }
  return simple;
}
