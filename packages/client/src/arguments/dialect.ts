/** Adapts the argument checks of @quorate/api's Kv, Txn, watch and leases to the client's options and errors. */
import { Dialect } from '@quorate/api/arguments';
import { ClientError, invalidRequest } from '../common/errors.js';
import { checks } from './checks.js';
import { CALL_CHECKS } from './options.js';

/** Checks throw ClientErrors. Calls take `metadata` and `endpoint`, but not the options that only a store has. */
export const DIALECT: Dialect = new Dialect(
  (error) => (error instanceof ClientError ? error : invalidRequest(error.message, error.cause)),
  (apiName, { fence: _fence, once: _once, deadlineMs: _deadlineMs, ...table }) => {
    if (apiName === 'watch') return { ...table, requireLeader: checks.flag };
    const { ttlMs: _ttlMs, ...withoutTtl } = table;
    return { ...CALL_CHECKS, ...(apiName === 'grant' ? withoutTtl : table) };
  },
);
