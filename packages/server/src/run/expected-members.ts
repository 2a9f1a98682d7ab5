/**
 * Bootstraps a cluster without a designated founder. With `QUORATE_EXPECT=3`, three identically configured members discover each other
 * and create the cluster together.
 *
 * Founders are the first QUORATE_EXPECT addresses of SERVICE_RAFT_JOIN_ADDR; this member's own address is added if it is missing. Each
 * founder collects names and peer addresses of all founders, so that all write the same first entries (docs/decisions/0010). All other
 * members join.
 *
 *     node1 asks node2 and node3:   node2 is empty, node3 does not answer     wait: node3 may belong to a cluster
 *                                   node2 and node3 are empty                 create a cluster of all three
 *                                   node3 belongs to a cluster                join it
 *
 * The cluster id is derived from random instance ids in the founders' data folders. So every bootstrap creates a distinct cluster, and a
 * member that lost its folder no longer counts as a founder. An interrupted founder fetches the founder list from a peer that finished.
 * Once the cluster exists, only a majority of its members needs to be up.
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
  /** The member at the address, if `kind` is `empty`. */
  readonly founder?: Founder | undefined;
  /** The founders of the responding member's cluster. Reported only while that cluster has no leader. */
  readonly founders?: readonly Founder[] | undefined;
  /** Whether the responding member already belongs to a cluster, currently leaderless. */
  readonly isMember?: boolean;
}

export class ExpectedMembers {
  readonly #expected: number;
  readonly #self: Founder;
  /** The founder last seen at each join address, by index. Kept while the address is silent, because the founder may be starting. */
  readonly #known = new Map<number, Founder>();

  constructor(expected: number, self: Founder) {
    this.#expected = expected;
    this.#self = self;
  }

  /** Processes one round of responses, given in the order of the join addresses. Returns the founder list once the list is complete. */
  learn(answers: readonly FounderAnswer[]): readonly Founder[] | undefined {
    const { instance } = this.#self;
    const written = answers.find(({ founders }) => founders?.some((founder) => founder.instance === instance));
    // Adopt an existing founder list that includes this member. This is safe because a member with an empty folder has never voted.
    if (written !== undefined) return written.founders;
    for (const [position, { kind, founder }] of answers.entries()) {
      if (kind === 'self') this.#known.set(position, this.#self);
      else if (founder !== undefined) this.#known.set(position, founder);
    }
    const isListed = [...this.#known.values()].includes(this.#self);
    const others = answers.length - (isListed ? 1 : 0);
    const isWholeList = others < this.#expected;
    const positions = answers.map((_, position) => position).slice(0, isWholeList ? undefined : this.#expected);
    // If a member that is not a founder already belongs to a cluster, do not create a second cluster. The existing cluster is just waiting
    // for its founders to return.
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
