/** Leases over the JSON gateway, with automatic renewal. */

import {
  type CallOptions,
  type GrantedLease,
  type LeaseBackend,
  LeaseKeeper,
  octets,
  systemClock,
  type TimeToLive,
} from '@quorate/api';
import { SERVICES } from '@quorate/proto';
import type { HttpCalls } from './http-calls.js';

const LEASE = SERVICES['etcdserverpb.Lease'];

export class HttpLeases implements LeaseBackend {
  readonly #calls: HttpCalls;
  readonly #keeper: LeaseKeeper;

  constructor(calls: HttpCalls) {
    this.#calls = calls;
    this.#keeper = new LeaseKeeper(systemClock, (id) => this.#renew(id, {}));
  }

  async grant(
    ttlSeconds: number,
    { id, keepAlive, ...call }: CallOptions & { readonly id: bigint; readonly keepAlive: boolean },
  ): Promise<GrantedLease> {
    const askedMs = systemClock.nowMs();
    const granted = await this.#calls.call(LEASE.LeaseGrant, { TTL: ttlSeconds, ID: id }, call);
    return this.#keeper.begin({ id: granted.ID, ttlSeconds: granted.TTL, askedMs }, keepAlive);
  }

  async revoke(id: bigint, call: CallOptions): Promise<void> {
    this.#keeper.stopKeepAlive(id);
    await this.#calls.call(LEASE.LeaseRevoke, { ID: id }, call);
    this.#keeper.forget(id);
  }

  async timeToLive(id: bigint, { keys, ...call }: CallOptions & { readonly keys: boolean }): Promise<TimeToLive> {
    const { TTL, grantedTTL, keys: attached } = await this.#calls.call(LEASE.LeaseTimeToLive, { ID: id, keys }, call);
    return { remainingSeconds: TTL, grantedSeconds: grantedTTL, keys: attached.map((key) => octets(key)) };
  }

  async list(call: CallOptions): Promise<readonly bigint[]> {
    const { leases } = await this.#calls.call(LEASE.LeaseLeases, {}, call);
    return leases.map(({ ID }) => ID);
  }

  keepAliveOnce(id: bigint, call: CallOptions): Promise<number> {
    return this.#keeper.renewOnce(id, () => this.#renew(id, call));
  }

  close(): void {
    this.#keeper.close();
  }

  async #renew(id: bigint, call: CallOptions): Promise<number> {
    return (await this.#calls.call(LEASE.LeaseKeepAlive, { ID: id }, call)).TTL;
  }
}
