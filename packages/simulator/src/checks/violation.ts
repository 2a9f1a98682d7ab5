/**
 * Thrown when a check fails. `rule` names the check and must stay stable, because regressions are identified by that
 * name.
 *
 * Most rules are explained at the top of the file that checks them: start with cluster-rules.ts and member-rules.ts.
 * The table lists the other rules, each with what has gone wrong:
 *
 *   undecided           the linearizability search had too many possible orders
 *   stale revision      a response shows an older revision than the response to an earlier, completed operation
 *   recovery            a member refuses an undamaged data directory
 *   damage              a member accepts a damaged data directory
 *   one cluster         members created two separate clusters
 *   one identity        a data directory got two ids
 *   stray               a bootstrap member that has lost its data follows another member as leader
 *   reachable majority  a removal leaves the leader without a majority that it can reach
 *                       (swarm/faults/one-way-removal.ts)
 *   equal state         after the faults have ended, the members' states differ
 *   liveness            after the faults have ended, a member does not serve requests
 *   slow progress       while disks or links are slow, a call fails, the leader changes, or nobody is elected
 *                       (test/runs/swarm/slow-run.ts)
 *   sent once           a member that catches up is sent much more than it lacks (test/runs/swarm/slow-run.ts)
 *   lease too late      after the faults have ended, a lease does not expire
 *   snapshot transfer   the chunks of a snapshot do not fit together
 *   answer              a response is of the wrong kind
 *   assertion           an assertion in the simulated code failed
 *   exception           the simulated code threw an error
 *   backup              a bucket restores something else, or less, than the cluster had (backups/restores.ts)
 *   stays restorable    a reported restore point is lost (test/runs/operator/judge.ts)
 *   right state         a restore or an undo gives a state of another moment or cluster (test/runs/operator/judge.ts)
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

/**
 * Throws a Violation. Hot paths call this function instead of require(), which makes the caller allocate a closure for
 * the message.
 */
export function violated(rule: string, detail: string): never {
  throw new Violation(rule, detail);
}
