/** Thrown when a check fails. `rule` names the check and must stay stable, because regressions are identified by that name. */
export class Violation extends Error {
  readonly rule: string;
  constructor(rule: string, detail: string) {
    super(`${rule}: ${detail}`);
    this.name = 'Violation';
    this.rule = rule;
  }
}

export function require(condition: boolean, rule: string, detail: () => string): asserts condition {
  if (!condition) violated(rule, detail());
}

/** Throws a Violation. Hot paths call this directly, because the require() helper above needs a closure to build the message. */
export function violated(rule: string, detail: string): never {
  throw new Violation(rule, detail);
}
