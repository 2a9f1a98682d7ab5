/** Implements the Backend of @quorate/api on top of an in-process member. */
import { hostname } from 'node:os';
import {
  type Backend,
  bounded,
  type CallOptions,
  type Clock,
  type GrantedLease,
  type KeyRange,
  type LeaseBackend,
  LeaseKeeper,
  type OperationResult,
  type RangeResult,
  STORE_CLOSED,
  StoreError,
  type TimeToLive,
  type TxnResult,
  type Watch,
  type WatchSettings,
} from '@quorate/api';
import type { MessageInit, RangeRequest, TxnRequest } from '@quorate/proto';
import type { Command, Response, Store } from '@quorate/store';
import type { Result } from '../core/common/failure.js';
import type { Consistency, Member, MemberDoor } from '../member/interface/api.js';
import { toError } from '../member/interface/member-errors.js';
import { inSlices, storeError } from '../member/key-value.js';
import { ownerDoor } from '../member/owner-door.js';
import type { ServedDoor } from '../member/user-door.js';
import { longResultOf } from './long-results.js';
import { randomLeaseId } from './put-updates.js';
import { rangeOperation, resultOf, txnOperation } from './requests.js';
import { MemberWatch } from './watch.js';

export interface MemberBackendOptions {
  readonly clock: Clock;
  /** Name that identifies this process to other processes. */
  readonly name?: string;
  /** Source of random numbers, for example for retry jitter. Default: Math.random. */
  readonly random?: () => number;
  /** Generates lease ids. Default: random ids. */
  readonly newLeaseId?: () => bigint;
}

export class MemberBackend implements Backend {
  readonly clock: Clock;
  readonly name: string;
  readonly leases: MemberLeases;
  readonly random: () => number;
  readonly #door: ServedDoor;
  readonly #newLeaseId: () => bigint;
  readonly #closed = new AbortController();

  constructor(member: Pick<Member, 'door'>, options: MemberBackendOptions) {
    const { clock, name = `${hostname()}/${process.pid}`, random = Math.random, newLeaseId = randomLeaseId } = options;
    this.clock = clock;
    this.name = name;
    this.random = random;
    this.#door = ownerDoor(member.door);
    this.#newLeaseId = newLeaseId;
    this.leases = new MemberLeases(this, this.#door, newLeaseId);
    this.#door.onStop(() => this.end());
  }

  get closed(): AbortSignal {
    return this.#closed.signal;
  }

  end(): void {
    if (this.#closed.signal.aborted) return;
    this.leases.close();
    this.#closed.abort(STORE_CLOSED);
  }

  async range(request: MessageInit<RangeRequest>, call: CallOptions): Promise<RangeResult> {
    const operation = rangeOperation(request);
    await this.read(request.serializable === true ? 'serializable' : 'linearizable', call);
    return await bounded(this.clock, call, 'rejected', async () => {
      // The cast is safe: inSlices() only walks a range, which every ServedStore can.
      const read = await inSlices(this.#door.store() as Store, operation);
      return read as RangeResult;
    });
  }

  async txn(request: MessageInit<TxnRequest>, call: CallOptions): Promise<TxnResult> {
    const command = { operation: txnOperation(request, this.#newLeaseId), limits: undefined };
    const [response, result] = await bounded(this.clock, call, 'unknown', () => this.#transact(command));
    if (response.kind === 'error') throw refusal(response);
    if (response.kind !== 'txn')
      throw new Error(`assertion failed: a transaction was answered with a ${response.kind}`);
    const results = result?.kind === 'txn' ? result.results : response.responses.map(resultOf);
    return { revision: response.revision, succeeded: response.succeeded, results };
  }

  /** Resolves with the response, and with the complete result if the response lacks the key-values of large reads. */
  #transact(command: Command): Promise<[Response, OperationResult?]> {
    return new Promise((resolve, reject) => {
      this.#door.execute(
        command,
        (result) => (result.ok ? resolve([result.value]) : reject(toError(result))),
        (answer, resultsMax) =>
          void longResultOf(answer, resultsMax).then((result) => resolve([answer.response, result]), reject),
      );
    });
  }

  async compact(revision: number, call: CallOptions): Promise<void> {
    await this.execute({ kind: 'compact', revision }, call);
  }

  watch(range: KeyRange, settings: WatchSettings): Watch {
    return new MemberWatch(this.#door, range, settings);
  }

  /** Resolves once the local store is up to date enough for a read with the requested consistency. */
  read(consistency: Consistency, call: CallOptions): Promise<void> {
    return bounded(this.clock, call, 'rejected', () => settled((done) => this.#door.read(consistency, done)));
  }

  /** Executes an operation. Throws if the store rejects it. */
  async execute(operation: Command['operation'], call: CallOptions): Promise<Exclude<Response, { kind: 'error' }>> {
    const response = await bounded(this.clock, call, 'unknown', () =>
      settled<Response>((done) => this.#door.execute({ operation, limits: undefined }, done)),
    );
    if (response.kind === 'error') throw refusal(response);
    return response;
  }
}

class MemberLeases implements LeaseBackend {
  readonly #backend: MemberBackend;
  readonly #door: MemberDoor;
  readonly #keeper: LeaseKeeper;
  readonly #newLeaseId: () => bigint;

  constructor(backend: MemberBackend, door: MemberDoor, newLeaseId: () => bigint) {
    this.#backend = backend;
    this.#newLeaseId = newLeaseId;
    this.#door = door;
    this.#keeper = new LeaseKeeper(backend.clock, (id) => this.#renew(id, {}));
  }

  async grant(
    ttlSeconds: number,
    { id, keepAlive, ...call }: CallOptions & { readonly id: bigint; readonly keepAlive: boolean },
  ): Promise<GrantedLease> {
    const lease = id === 0n ? this.#newLeaseId() : id;
    const askedMs = this.#backend.clock.nowMs();
    // The leader fills in `timeMs` when it proposes the command.
    await this.#backend.execute({ kind: 'lease-grant', lease, ttlSeconds, timeMs: 0 }, call);
    return this.#keeper.begin({ id: lease, ttlSeconds, askedMs }, keepAlive);
  }

  async revoke(id: bigint, call: CallOptions): Promise<void> {
    this.#keeper.stopKeepAlive(id);
    await this.#backend.execute({ kind: 'lease-revoke', lease: id }, call);
    this.#keeper.forget(id);
  }

  async timeToLive(id: bigint, { keys, ...call }: CallOptions & { readonly keys: boolean }): Promise<TimeToLive> {
    await this.#backend.read('linearizable', call);
    const store = this.#door.store();
    const lease = store.lease(id);
    const leftMs = lease === undefined ? 0 : lease.deadlineMs - this.#door.timeMs();
    // Report an expired lease as missing, even if the store has not deleted it yet.
    if (lease === undefined || leftMs <= 0) return { remainingSeconds: -1, grantedSeconds: 0, keys: [] };
    const attached = keys ? store.leaseKeys(id).map((key) => Buffer.from(key, 'latin1')) : [];
    return { remainingSeconds: Math.floor(leftMs / 1000), grantedSeconds: lease.ttlSeconds, keys: attached };
  }

  async list(call: CallOptions): Promise<readonly bigint[]> {
    await this.#backend.read('linearizable', call);
    return this.#door
      .store()
      .leases()
      .map(({ lease }) => lease);
  }

  keepAliveOnce(id: bigint, call: CallOptions): Promise<number> {
    return this.#keeper.renewOnce(id, () => this.#renew(id, call));
  }

  close(): void {
    this.#keeper.close();
  }

  async #renew(id: bigint, call: CallOptions): Promise<number> {
    try {
      const response = await this.#backend.execute({ kind: 'lease-renew', lease: id, timeMs: 0 }, call);
      return response.kind === 'lease' ? response.ttlSeconds : 0;
    } catch (error) {
      if (error instanceof StoreError && error.code === 'lease-not-found') return 0;
      throw error;
    }
  }
}

function settled<Value>(begin: (done: (result: Result<Value>) => void) => void): Promise<Value> {
  return new Promise((resolve, reject) => {
    begin((result) => (result.ok ? resolve(result.value) : reject(toError(result))));
  });
}

function refusal(response: Extract<Response, { kind: 'error' }>): StoreError {
  const error = storeError(response);
  return response.code === 'lease-not-found' ? new StoreError('lease-not-found', 'rejected', error.message) : error;
}
