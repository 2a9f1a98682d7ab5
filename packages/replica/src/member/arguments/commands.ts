/**
 * Validates commands at run time, for callers that do not use TypeScript. Errors name the invalid field, and unknown
 * fields are rejected. A field may be omitted if its type allows `false` or undefined.
 */

import { type Check, type FieldChecks, isObject } from '@quorate/api/arguments';
import { messageOf } from '@quorate/api/common';
import { nodePlatform } from '@quorate/io/node';
import type { CounterBounds } from '@quorate/proto/counter-bounds';
import {
  type Command,
  type Compare,
  encodeCommand,
  isReadOnly,
  type Key,
  type KeyRange,
  type LeaseId,
  type Operation,
  type PutUpdate,
  type RangeOperation,
  type TxnOperation,
} from '@quorate/store';
import { QuorateError } from '../interface/api.js';
import { LIMITS_CHECKS } from './calls.js';
import { anyInteger, checks, invalidArgument } from './kinds.js';

/** Any operation except an auth operation. Users and roles are changed through `member.auth` instead. */
type AnyOperation = Exclude<Operation | Command['operation'], { readonly kind: 'auth' }>;
type Checks<Each extends { readonly kind: string }> = {
  readonly [Kind in Each['kind']]: FieldChecks<Extract<Each, { readonly kind: Kind }>>;
};

const ONE_BYTE_CHARS = /^[\0-\xff]*$/;

export const storeKey: Check<Key> = checks.kind(
  "a string with one char per byte, such as Buffer.from(text).toString('latin1')",
  (value) => typeof value === 'string' && ONE_BYTE_CHARS.test(value),
);

export const leaseId: Check<LeaseId> = checks.kind(
  'a 64-bit bigint',
  (value) => typeof value === 'bigint' && BigInt.asIntN(64, value) === value,
);

export const optionalFlag: Check<boolean> = (name, value) => value !== undefined && checks.flag(name, value);
export const KEY_RANGE_CHECKS: FieldChecks<KeyRange> = { key: storeKey, rangeEnd: checks.optional(storeKey) };

const kindIs = <T extends string>(name: T): Check<T> => checks.oneOf(name);

const COMPARE_CHECKS = {
  ...KEY_RANGE_CHECKS,
  result: checks.oneOf('equal', 'greater', 'less', 'not-equal'),
  target: checks.oneOf('version', 'create', 'mod', 'value', 'lease'),
} as const;

const compare: Check<Compare> = (name, value) => {
  const { target } = (value ?? {}) as { readonly target?: unknown };
  const operand: Check<unknown> = target === 'value' ? checks.uint8Array : target === 'lease' ? leaseId : anyInteger;
  return checks.record<object>({ ...COMPARE_CHECKS, operand })(name, value) as Compare;
};

const useReserve = checks.optional(checks.kind<true>('true', (value) => value === true));

const OPERATION_CHECKS: Checks<AnyOperation> = {
  put: {
    kind: kindIs('put'),
    key: storeKey,
    value: checks.uint8Array,
    lease: leaseId,
    returnPrevious: optionalFlag,
    ignoreValue: optionalFlag,
    ignoreLease: optionalFlag,
    update: checks.optional(
      checks.record<PutUpdate>({
        computation: checks.optional(checks.oneOf('increment', 'append', 'merge')),
        ttlMs: checks.integer(0),
        slots: checks.optional(checks.integer(1)),
        tokens: checks.optional(checks.integer(1)),
        bounds: checks.optional(checks.record<CounterBounds>({ min: anyInteger, max: anyInteger })),
      }),
    ),
  },
  delete: { ...KEY_RANGE_CHECKS, kind: kindIs('delete'), returnPrevious: optionalFlag },
  range: {
    ...KEY_RANGE_CHECKS,
    kind: kindIs('range'),
    limit: anyInteger,
    revision: anyInteger,
    sortOrder: checks.oneOf('none', 'ascending', 'descending'),
    sortTarget: checks.oneOf('key', 'version', 'create', 'mod', 'value'),
    keysOnly: optionalFlag,
    countOnly: optionalFlag,
    minModRevision: anyInteger,
    maxModRevision: anyInteger,
    minCreateRevision: anyInteger,
    maxCreateRevision: anyInteger,
    // A log entry cannot encode this filter, so it is dropped from commands.
    unlessUnder: () => undefined,
  },
  txn: {
    kind: kindIs('txn'),
    compares: checks.listOf(compare, 'a list of compares'),
    success: (name, value) => branch(name, value),
    failure: (name, value) => branch(name, value),
    useReserve,
  },
  compact: { kind: kindIs('compact'), revision: anyInteger },
  'raise-revision': { kind: kindIs('raise-revision'), revision: checks.integer(0) },
  'lease-grant': {
    kind: kindIs('lease-grant'),
    lease: leaseId,
    ttlSeconds: anyInteger,
    useReserve,
    timeMs: checks.integer(0),
  },
  'lease-renew': { kind: kindIs('lease-renew'), lease: leaseId, timeMs: checks.integer(0) },
  'lease-revoke': { kind: kindIs('lease-revoke'), lease: leaseId },
  'lease-expire': {
    kind: kindIs('lease-expire'),
    leases: checks.listOf(leaseId, 'a list of leases'),
    timeMs: checks.integer(0),
    date: checks.optional((name) => {
      throw invalidArgument(`${name} can be set only by the leader`);
    }),
  },
  alarm: {
    kind: kindIs('alarm'),
    action: checks.oneOf('activate', 'deactivate'),
    alarm: checks.oneOf('no-space', 'corrupt'),
    member: checks.integer(0),
  },
};

/** Builds a validator that accepts only operations of the given kinds. */
function operationOf<T extends AnyOperation>(...kinds: readonly T['kind'][]): Check<T> {
  const known = checks.oneOf(...kinds);
  const records = new Map(kinds.map((one) => [one, checks.record(OPERATION_CHECKS[one] as unknown as FieldChecks<T>)]));
  return (name, value) => {
    if (!isObject(value)) throw checks.invalidValue(name, value, `an operation: ${kinds.join(', ')}`);
    const check = records.get(known(`${name}.kind`, (value as T).kind)) as Check<T>;
    return check(name, value);
  };
}

const branch = checks.listOf(operationOf<Operation>('put', 'delete', 'range', 'txn'), 'a list of operations');

export const rangeOperation: Check<RangeOperation> = operationOf<RangeOperation>('range');

const txn = operationOf<TxnOperation>('txn');

export const readOnlyTxn: Check<TxnOperation> = (name, value) => {
  const operation = txn(name, value);
  if (isReadOnly(operation)) return operation;
  throw invalidArgument(`${name} must be read-only: use execute() for a transaction that can write`);
};

const command: Check<Command> = checks.record<Omit<Command, 'author' | 'requestId'>>({
  operation: operationOf<AnyOperation & Command['operation']>(
    'put',
    'delete',
    'txn',
    'compact',
    'raise-revision',
    'lease-grant',
    'lease-renew',
    'lease-revoke',
    'lease-expire',
    'alarm',
  ),
  limits: checks.optional(checks.lenientRecord(LIMITS_CHECKS)),
  // Accepted but ignored: the leader sets the timestamp.
  timeMs: checks.optional(checks.integer(0)),
});

/** Throws a QuorateError that names the wrong field. */
export function commandOf(given: unknown): Command {
  try {
    const { operation, limits } = command('', given);
    // As a final check, make sure that the command can be encoded. A command that the codec rejects could not be read
    // back from the log.
    encodeCommand(nodePlatform, { operation, limits });
    return { operation, limits };
  } catch (error) {
    if (error instanceof QuorateError) throw error;
    // The command cannot be encoded. Examples: a transaction that contains itself, or `limits` on an operation that
    // takes no limits.
    throw invalidArgument(`invalid command: ${messageOf(error)}`, error);
  }
}
