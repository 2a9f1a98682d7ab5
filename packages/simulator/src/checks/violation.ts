/**
 * Thrown when a check fails. `rule` names the check and must stay stable, because regressions are identified by that name.
 *
 * Most rules are explained at the head of the file that checks them: start with cluster-rules.ts and claims.ts. The other rules are:
 *
 *   undecided           the linearizability search had too many possible orders
 *   stale revision      a response shows an older revision than an operation that had ended before
 *   recovery            a member refuses an undamaged data folder
 *   damage              a member accepts a damaged data folder
 *   one cluster         members founded two clusters
 *   one identity        a data folder got two ids
 *   stray               a founder that lost its folder follows the other members
 *   equal state         after the faults have ended, the members' states differ
 *   liveness            after the faults have ended, a member does not serve
 *   lease too late      after the faults have ended, a lease does not expire
 *   snapshot transfer   the chunks of a snapshot do not fit together
 *   answer              a response is of the wrong kind
 *   assertion           a check in the product failed
 *   exception           the product threw an error
 *   simulator           the simulator itself has a bug
 */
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
