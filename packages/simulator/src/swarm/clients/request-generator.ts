/**
 * Generates random requests for StoreClients, such as transactions, range deletions, historical reads and writes of
 * leased keys.
 */
import {
  type Compare,
  type Key,
  type KeyRange,
  type LeaseId,
  NO_LEASE,
  type Operation,
  putOf,
  type RangeOperation,
  rangeOf,
  type TxnOperation,
} from '@quorate/state-machine';
import type { Stream } from '../../world/random.js';

/** Key prefix reserved for the clients that exercise the full store API (StoreClient). */
const KEY_PREFIX = 'e';
const KEYS_END = 'f';
/**
 * A read uses a revision near the last known one: at most REVISIONS_BACK revisions earlier, and at most REVISIONS_AHEAD
 * revisions later.
 */
const REVISIONS_BACK = 12;
const REVISIONS_AHEAD = 2;
const OPERATIONS_MAX = 3;
const NESTING_MAX = 2;

/** Longest time to live of a key, in milliseconds. */
const TTL_MS_MAX = 3_000;
/**
 * First id of the range from which puts with a TTL take their lease ids. Each such put picks a random id in the range.
 * If a lease with that id already exists, the key is attached to the existing lease.
 */
const FIRST_TTL_LEASE = 1_000_000_000_000n;
const TTL_LEASE_COUNT = 1_000;

const RESULTS = ['equal', 'greater', 'less', 'not-equal'] as const;
const encoder = new TextEncoder();

/** Client state used to generate plausible requests. */
export interface ClientState {
  readonly keys: number;
  /** Highest revision seen in a response. */
  readonly revision: number;
  /** The lease ids that requests may use. The list deliberately includes leases that no longer exist. */
  readonly leases: readonly LeaseId[];
  /** Returns a value that no client has written. */
  uniqueValue(): string;
}

export class RequestGenerator {
  readonly #random: Stream;
  readonly #client: ClientState;

  constructor(random: Stream, client: ClientState) {
    this.#random = random;
    this.#client = client;
  }

  /**
   * Returns a random key range for a request: a single key, a bounded range, or all keys under the store clients'
   * prefix. If `maySeeAll` is set, an open-ended range is possible too.
   */
  range(maySeeAll: boolean): KeyRange {
    const random = this.#random;
    const key = this.#key();
    switch (random.integer(maySeeAll ? 5 : 4)) {
      case 0:
      case 1:
        return { key, rangeEnd: undefined };
      case 2: {
        const other = this.#key();
        return { key: key < other ? key : other, rangeEnd: `${key < other ? other : key}\0` };
      }
      case 3:
        return { key: KEY_PREFIX, rangeEnd: KEYS_END };
      default:
        return { key, rangeEnd: '\0' };
    }
  }

  put(): Operation {
    const random = this.#random;
    const key = this.#key();
    if (random.chance(0.2)) return this.#update(key);
    const lease = this.#lease();
    const returnPrevious = random.chance(0.3);
    if (random.chance(0.1)) return putOf(key, new Uint8Array(0), { ignoreValue: true, lease, returnPrevious });
    const value = encoder.encode(this.#client.uniqueValue());
    if (random.chance(0.1)) return putOf(key, value, { ignoreLease: true, returnPrevious });
    return putOf(key, value, { lease, returnPrevious });
  }

  /**
   * Returns a put with a server-computed value (increment, append or merge), a TTL, or both. Half of the increments
   * have bounds.
   */
  #update(key: Key): Operation {
    const random = this.#random;
    const [computation, text] = random.pick([
      ['increment', '3'],
      ['append', this.#client.uniqueValue()],
      ['merge', '{"a":null,"b":{"c":1}}'],
      [undefined, '{"a":1}'],
    ] as const);
    const ttlMs = computation === undefined || random.chance(0.3) ? 1 + random.integer(TTL_MS_MAX) : 0;
    const lease = ttlMs === 0 ? NO_LEASE : FIRST_TTL_LEASE + BigInt(random.integer(TTL_LEASE_COUNT));
    const isBounded = computation === 'increment' && this.#client.revision % 2 === 0;
    const update = { computation, ttlMs, ...(isBounded && { bounds: { min: 0, max: this.#client.revision % 8 } }) };
    return putOf(key, encoder.encode(text), { lease, update });
  }

  delete(): Operation {
    return { kind: 'delete', ...this.range(false), returnPrevious: this.#random.chance(0.5) };
  }

  read(): RangeOperation {
    const random = this.#random;
    const { key, rangeEnd } = this.range(true);
    const revision = random.chance(0.3) ? this.#revision() : 0;
    if (random.chance(0.6)) return rangeOf(key, rangeEnd, { revision });

    return rangeOf(key, rangeEnd, {
      revision,
      limit: random.integer(4),
      sortOrder: random.pick(['none', 'ascending', 'descending']),
      sortTarget: random.pick(['key', 'version', 'create', 'mod', 'value']),
      keysOnly: random.chance(0.2),
      countOnly: random.chance(0.2),
      minModRevision: random.chance(0.2) ? this.#revision() : 0,
      maxModRevision: random.chance(0.2) ? this.#revision() : 0,
      minCreateRevision: random.chance(0.2) ? this.#revision() : 0,
      maxCreateRevision: random.chance(0.2) ? this.#revision() : 0,
    });
  }

  txn(depth = 0): TxnOperation {
    const compares = Array.from({ length: this.#random.integer(OPERATIONS_MAX) }, () => this.#compare());
    return { kind: 'txn', compares, success: this.#branch(depth), failure: this.#branch(depth) };
  }

  #branch(depth: number): readonly Operation[] {
    return Array.from({ length: this.#random.integer(OPERATIONS_MAX + 1) }, () => this.#nested(depth));
  }

  #nested(depth: number): Operation {
    const draw = this.#random.integer(10);
    if (draw < 5) return this.put();
    if (draw < 6) return this.delete();
    return draw < 7 && depth < NESTING_MAX ? this.txn(depth + 1) : this.read();
  }

  #compare(): Compare {
    const random = this.#random;
    const { key, rangeEnd } = this.range(false);
    const result = random.pick(RESULTS);
    const target = random.pick(['version', 'create', 'mod', 'value', 'lease'] as const);
    if (target === 'value') return { key, rangeEnd, result, target, operand: encoder.encode(`${random.integer(9)}`) };
    if (target === 'lease') return { key, rangeEnd, result, target, operand: this.#lease() };
    return { key, rangeEnd, result, target, operand: target === 'version' ? random.integer(4) : this.#revision() };
  }

  #revision(): number {
    const back = this.#random.integer(REVISIONS_BACK + REVISIONS_AHEAD) - REVISIONS_AHEAD;
    return Math.max(0, this.#client.revision - back);
  }

  #key(): string {
    return `${KEY_PREFIX}${this.#random.integer(this.#client.keys)}`;
  }

  #lease(): LeaseId {
    const { leases } = this.#client;
    return leases.length > 0 && this.#random.chance(0.5) ? this.#random.pick(leases) : NO_LEASE;
  }
}
