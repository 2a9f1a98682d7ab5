/**
 * `kv.expire()` and `kv.ttl()`.
 *
 * A put can keep a key's value, or give the key a TTL, but not both. So expire() reads a small value, and puts it
 * again. For a large one, it gives the TTL to an empty carrier key, and then moves the carrier's lease to the key. That
 * takes twice the time. A granted lease would save no request, and would be worse: it stands still during an outage,
 * counts towards its user's limit, and outlives its key. It is only the fallback.
 */
import type { CallOptions } from '../arguments/call-options.js';
import type { Backend, Condition, Operation, TxnResult } from '../backend/backend.js';
import { Extension } from '../backend/extension.js';
import { op, when } from '../backend/operations.js';
import { shareDeadline } from '../common/bounds.js';
import { StoreError } from '../common/errors.js';
import { octets } from '../common/octets.js';
import { grantingFromReserve, retryOnNoSpace } from '../writes/no-space.js';

/** A key below this prefix has the permissions of the rest of its name, and no watch of the program's keys sees it. */
const CARRIER_PREFIX = octets('quorate/limits/');

/** Size of the largest value that expire() puts again, in bytes. */
const SMALL_BYTES_MAX = 1_024;

type IfExists = (success: Operation[], failure?: Operation[], condition?: Condition) => Promise<TxnResult>;

export class Expiries {
  readonly #backend: Backend;
  readonly #extension: Extension;
  /** Only a read tells a value's size. After the first large value, expire() reads none. */
  #hasLargeValues = false;

  constructor(backend: Backend) {
    this.#backend = backend;
    this.#extension = new Extension(backend.clock);
  }

  async set(key: Uint8Array, ttlMs: number, call: CallOptions): Promise<boolean> {
    const { clock } = this.#backend;
    const remaining = shareDeadline(clock, call);
    const ifExists: IfExists = (success, failure = [], condition = when.exists(key)) => {
      const request = { compare: [condition], success, failure };
      const sent = this.#backend.txn(request, remaining());
      // An expiry frees space, so it may use the reserve of a full store.
      const withReserve = (): Promise<TxnResult> => this.#backend.txn({ ...request, useReserve: true }, remaining());
      return ttlMs === Infinity ? sent : sent.catch(retryOnNoSpace(withReserve));
    };
    if (ttlMs === Infinity) return (await ifExists([attach(key, 0n)])).succeeded;

    const endMs = clock.nowMs() + ttlMs;
    if (!this.#hasLargeValues) {
      const exists = await this.#extension.use(() => this.#putAgain(key, ttlMs, ifExists, remaining()));
      if (exists !== undefined) return exists;
    }
    for (;;) {
      try {
        return (
          (await this.#moveLease(key, ttlMs, ifExists)) ?? (await this.#grantLease(key, ttlMs, ifExists, remaining()))
        );
      } catch (error) {
        if (!(error instanceof StoreError) || error.code !== 'lease-not-found') throw error;
        // The lease has ended between the two requests, so a short TTL may be over already.
        if (clock.nowMs() >= endMs) return (await ifExists([op.delete(key)])).succeeded;
      }
    }
  }

  async get(key: Uint8Array, call: CallOptions): Promise<number | undefined> {
    const remaining = shareDeadline(this.#backend.clock, call);
    const leaseOf = async (keysOnly: boolean): Promise<bigint | undefined> =>
      (await this.#backend.range({ key, keysOnly }, remaining())).keyValues[0]?.lease;

    for (let ended: bigint | undefined; ; ) {
      // Some releases of etcd leave out the lease together with the value.
      let lease = await leaseOf(true);
      if (lease === 0n) lease = await leaseOf(false);
      if (lease === undefined) return undefined;
      if (lease === 0n) return Infinity;
      if (lease === ended) return 0;

      const { remainingSeconds } = await this.#backend.leases.timeToLive(lease, { ...remaining(), keys: false });
      if (remainingSeconds >= 0) return 1_000 * remainingSeconds;
      // The key has expired, or a write has just given it another lease.
      ended = lease;
    }
  }

  /** Resolves with undefined if the value is large, or if another write comes in between. */
  async #putAgain(key: Uint8Array, ttlMs: number, ifExists: IfExists, call: CallOptions): Promise<boolean | undefined> {
    const [found] = (await this.#backend.range({ key }, call)).keyValues;
    if (found === undefined) return false;
    this.#hasLargeValues ||= found.value.length > SMALL_BYTES_MAX;
    if (this.#hasLargeValues) return undefined;

    const unchanged = when.modRevision(key, '=', found.modRevision);
    return (await ifExists([op.put(key, found.value, { ttlMs })], [], unchanged)).succeeded || undefined;
  }

  /** Resolves with undefined if the store is etcd, or if the user's permission ends at this very key. */
  async #moveLease(key: Uint8Array, ttlMs: number, ifExists: IfExists): Promise<boolean | undefined> {
    const suffix = octets(`#ttl-${this.#backend.random().toString(36).slice(2)}`);
    const carrier = Uint8Array.from([...CARRIER_PREFIX, ...key, ...suffix]);
    const made = await this.#extension
      .use(() => ifExists([op.put(carrier, '', { ttlMs }), op.get(carrier)]))
      .catch((error: unknown) => {
        if (!(error instanceof StoreError) || error.kind !== 'denied') throw error;
      });
    if (!made) return undefined;

    const read = made.results[1];
    const lease = read?.kind === 'range' ? read.keyValues[0]?.lease : undefined;
    if (lease === undefined) return false;
    return (await ifExists([attach(key, lease), op.delete(carrier)], [op.delete(carrier)])).succeeded;
  }

  async #grantLease(key: Uint8Array, ttlMs: number, ifExists: IfExists, call: CallOptions): Promise<boolean> {
    // A missing key, or a user who may not read it, must not cost a lease.
    if (!(await ifExists([])).succeeded) return false;
    const { id } = await grantingFromReserve(this.#backend.leases).unused({ ttlMs, keepAlive: false, ...call });
    return (await ifExists([attach(key, id)])).succeeded;
  }
}

/** Returns the put that moves an existing key to a lease, or to none, and keeps its value. */
export function attach(key: Uint8Array, lease: bigint): Operation {
  return { requestPut: { key, lease, ignoreValue: true } };
}
