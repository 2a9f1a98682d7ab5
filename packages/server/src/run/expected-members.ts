/**
 * Bootstraps a cluster in which no member is configured as the first one. With `QUORATE_EXPECT=3`, three identically configured members
 * discover each other and create the cluster together.
 *
 * The members that create the cluster are called founders. They are the members at the first QUORATE_EXPECT addresses of
 * SERVICE_RAFT_JOIN_ADDR. If that list has fewer addresses, this member is a founder even if it is not listed. All other members join the
 * cluster afterwards. The founders must all write the same first log entries, so each one collects the names and peer addresses of the
 * others (docs/decisions/0010).
 *
 *     node1 asks node2 and node3:   node2 is empty, node3 does not answer     wait: node3 may belong to a cluster
 *                                   node2 and node3 are empty                 create a cluster of all three
 *                                   node3 belongs to a cluster                join it
 *
 * Each data folder holds a random instance id, and the cluster id is derived from the founders' instance ids. So every bootstrap creates a
 * distinct cluster. A member that loses its folder gets a new instance id, and no longer counts as a founder.
 *
 * If a founder is interrupted during the bootstrap, it later fetches the founder list from a founder that finished. Once the cluster
 * exists, only a majority of its members needs to be up.
 */
import type { StaticCluster } from '@quorate/replica';
import type { Answer } from './founding-quorum.js';

/** Identity of a founding member. */
export interface Founder {
  readonly name: string;
  readonly peerAddress: string;
  /** Random id stored in the founder's data folder. */
  readonly instance: string;
}

/** The result of contacting one join address. */
export interface FounderAnswer {
  readonly kind: Answer;
  /** Identity of the member at this address. Set only if `kind` is `empty`, that is, if the member has no cluster yet. */
  readonly founder?: Founder | undefined;
  /** The founders of the cluster that the responding member belongs to. Reported only while that member has no leader. */
  readonly founders?: readonly Founder[] | undefined;
  /** True if the responding member belongs to a cluster that currently has no leader. */
  readonly isMember?: boolean;
}

export class ExpectedMembers {
  readonly #expected: number;
  readonly #self: Founder;
  /**
   * The last founder seen at each join address, keyed by the address's index in the list of join addresses. A founder that stops responding
   * stays in this map, because it may only be busy starting up.
   */
  readonly #known = new Map<number, Founder>();

  constructor(expected: number, self: Founder) {
    this.#expected = expected;
    this.#self = self;
  }

  /** Processes one round of responses, given in the order of the join addresses. Returns the founder list once the list is complete. */
  learn(answers: readonly FounderAnswer[]): readonly Founder[] | undefined {
    const { instance } = this.#self;
    const written = answers.find(({ founders }) => founders?.some((founder) => founder.instance === instance));
    // If a peer reports a founder list that contains this member's instance id, use that list. This is safe: the matching id proves that
    // this member has not lost its data folder. The folder holds no log, so the member has never voted and may start with an empty log.
    if (written !== undefined) return written.founders;
    for (const [position, { kind, founder }] of answers.entries()) {
      if (kind === 'self') this.#known.set(position, this.#self);
      else if (founder !== undefined) this.#known.set(position, founder);
    }
    const isListed = [...this.#known.values()].includes(this.#self);
    const others = answers.length - (isListed ? 1 : 0);
    const isWholeList = others < this.#expected;
    const positions = answers.map((_, position) => position).slice(0, isWholeList ? undefined : this.#expected);
    // Do not create a cluster if a non-founder (a member at one of the later join addresses) already belongs to one. That existing cluster
    // is waiting for its founders to return. A second cluster would split the members into two groups.
    if (answers.slice(positions.length).some(({ isMember }) => isMember === true)) return undefined;
    const listed = positions.map((position) => this.#known.get(position));
    const founders = isWholeList && !isListed ? [this.#self, ...listed] : listed;
    const isComplete = founders.length === this.#expected && !founders.includes(undefined);
    return isComplete && founders.includes(this.#self) ? (founders as Founder[]) : undefined;
  }
}

/** Derives the initial cluster configuration from the founder list. Every founder computes the same result. */
export function together(founders: readonly Founder[]): StaticCluster {
  const members = founders.map(({ name, peerAddress }) => ({ name, peerUrls: [`http://${peerAddress}`] }));
  const instances = founders.map(({ instance }) => instance).toSorted();
  return { token: `quorate ${instances.join(' ')}`, members, state: 'new' };
}

/** Validates a founder list from another member or a file. Returns undefined if the list is invalid. */
export function readFounders(given: unknown): readonly Founder[] | undefined {
  if (!Array.isArray(given)) return undefined;
  const founders = given.map(readFounder);
  return founders.includes(undefined) ? undefined : (founders as Founder[]);
}

export function readFounder(given: unknown): Founder | undefined {
  const { name, peerAddress, instance } = (given ?? {}) as Readonly<Record<string, unknown>>;
  const isWhole = typeof name === 'string' && typeof peerAddress === 'string' && typeof instance === 'string';
  return isWhole ? { name, peerAddress, instance } : undefined;
}
