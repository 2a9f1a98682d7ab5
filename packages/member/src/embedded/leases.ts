/** The lease requests of an in-process member. */
import { type CallOptions, type LeaseCalls, StoreError, type TimeToLive } from '@quorate/api';
import type { Command, Response } from '@quorate/state-machine';
import type { MemberExecutor } from '../member/interface/api.js';
import type { WriteCall } from './call-retrier.js';

export interface LeaseDependencies {
  /** Executes an operation. Rejects if the store refuses it. */
  write(operation: Command['operation'], call: WriteCall): Promise<Response>;
  /** Resolves once a read of the local store is linearizable. */
  catchUp(call: CallOptions): Promise<unknown>;
}

export function leaseCallsOf(deps: LeaseDependencies, executor: MemberExecutor, newLeaseId: () => bigint): LeaseCalls {
  return {
    async grant(ttlSeconds, id, call, onSend) {
      const lease = id === 0n ? newLeaseId() : id;
      // The leader fills in `timeMs` when it proposes the command.
      await deps.write(
        { kind: 'lease-grant', lease, ttlSeconds, timeMs: 0, ...(call.useReserve === true && { useReserve: true }) },
        { ...call, onSend },
      );
      return { id: lease, ttlSeconds };
    },

    async revoke(id, call) {
      await deps.write({ kind: 'lease-revoke', lease: id }, call);
    },

    async timeToLive(id, call): Promise<TimeToLive> {
      await deps.catchUp(call);
      const store = executor.store();
      const lease = store.lease(id);
      const leftMs = lease === undefined ? 0 : lease.deadlineMs - executor.timeMs();
      // Report an expired lease as missing, even if the store has not deleted it yet.
      if (lease === undefined || leftMs <= 0) return { remainingSeconds: -1, grantedSeconds: 0, keys: [] };
      const keys = call.keys ? store.leaseKeys(id).map((key) => Buffer.from(key, 'latin1')) : [];
      const ofKey = call.ofKey && lease.ttlMs !== undefined && store.leaseKeys(id).length <= 1;
      return {
        remainingSeconds: Math.floor(leftMs / 1000),
        grantedSeconds: lease.ttlSeconds,
        keys,
        ...(ofKey && { ofKey }),
      };
    },

    async list(call) {
      await deps.catchUp(call);
      return executor
        .store()
        .leases()
        .map(({ lease }) => lease);
    },

    async keepAliveOnce(id, call) {
      try {
        const response = await deps.write({ kind: 'lease-renew', lease: id, timeMs: 0 }, call);
        return response.kind === 'lease' ? response.ttlSeconds : 0;
      } catch (error) {
        if (error instanceof StoreError && error.code === 'lease-not-found') return 0;
        throw error;
      }
    },
  };
}
