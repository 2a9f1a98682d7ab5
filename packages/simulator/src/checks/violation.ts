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

/** Throws a Violation. Used on hot paths to avoid the closure that require() needs for its message. */
export function violated(rule: string, detail: string): never {
  throw new Violation(rule, detail);
}
