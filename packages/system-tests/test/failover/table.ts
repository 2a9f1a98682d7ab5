/** The cells of the failover contract, and the exceptions that docs/guide/errors.md lists for users. */

const WAYS = [
  'three-addresses', // connect() with the address of each member
  'balancer', // connect() with one address, that of a TCP balancer with health checks
  'changing-name', // connect() with one name, which leads to another healthy member every moment
  'client', // new Client() with three addresses
  'command-line', // `quorate put`, `get`, `watch`, `lock` and `elect` with three addresses
  'embedded-peer', // open() in three processes; another process fails
  'embedded-self', // the same, but the program's own member fails
  'shared', // open({ shared: true }) in three processes; the host is the leader, and another guest is the follower
] as const;
const FAILURES = ['stopped', 'killed', 'frozen', 'cut-off', 'out-of-room', 'rolling-restart'] as const;
const ROLES = ['leader', 'follower'] as const;
const TRAFFIC = ['quiet', 'steady'] as const;

export interface Cell {
  readonly way: (typeof WAYS)[number];
  readonly failure: (typeof FAILURES)[number];
  /** The role of the member that fails. A rolling restart begins with the leader. */
  readonly role: (typeof ROLES)[number];
  readonly traffic: (typeof TRAFFIC)[number];
}

/** Cells that cannot occur. */
const IMPOSSIBLE: Readonly<Record<string, string>> = {
  'embedded-self stopped|killed|rolling-restart': 'the program ends with its member; embedded-peer has the others',
  'embedded-self|embedded-peer|shared out-of-room': 'only a server has a budget',
  'shared cut-off': 'a shared directory has no peers',
};

/**
 * Cells in which the program has no other member to go to. The contract holds if the failure ends in time, and calls
 * wait until then.
 */
const MUST_WAIT = 'embedded-self frozen|cut-off, shared frozen leader';

/** The cells that CI runs, which have each value at least once. */
export const SAMPLE = {
  plain: [
    'balancer cut-off leader quiet',
    'changing-name stopped follower quiet',
    'command-line out-of-room follower steady',
    'embedded-peer killed leader quiet',
    'embedded-self frozen leader quiet',
    'shared rolling-restart leader steady',
  ].join(),
  secure: ['three-addresses frozen leader steady', 'client killed leader steady'].join(),
} as const;

export function nameOf({ way, failure, role, traffic }: Cell): string {
  return `${way} ${failure} ${role} ${traffic}`;
}

/**
 * A pattern is a list of values that a cell must all have. `|` separates alternative values, and `,` alternative
 * patterns.
 */
export function matches(cell: Cell, patterns: string): boolean {
  const values = new Set(['all', ...Object.values(cell)]);
  const has = (word: string): boolean => word.split('|').some((value) => values.has(value));
  return patterns.split(',').some((pattern) => pattern.trim().split(/\s+/).every(has));
}

export function mustWait(cell: Cell): boolean {
  return matches(cell, MUST_WAIT);
}

export const CELLS: readonly Cell[] = FAILURES.flatMap((failure) =>
  ROLES.flatMap((role) => TRAFFIC.flatMap((traffic) => WAYS.map((way) => ({ way, failure, role, traffic })))),
).filter((cell) => !matches(cell, ['rolling-restart follower', ...Object.keys(IMPOSSIBLE)].join()));
