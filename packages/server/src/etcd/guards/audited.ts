/** Adds an audit log entry for each etcd API call that writes data or is denied. */
import {
  GRPC_CODES,
  type MemberAddResponse,
  type TxnRequest,
  type TxnResponse,
  type WatchRequest,
  type WatchResponse,
} from '@quorate/proto';
import type { Audit, Release } from '../../auth/audit.js';
import {
  type AuditFields,
  describeBriefly,
  describeInFull,
  fieldsOf,
  readsOf,
  truncateLists,
} from '../../auth/audit-about.js';
import { auditIdentityOf, auditTrail, type LineDetails } from '../../auth/audit-trail.js';
import type { Callers } from '../../auth/callers.js';
import { LOGIN_THROTTLED_PREFIX, RATE_LIMITED } from '../common/login-failures.js';
import type { CallContext, Duplex, Reply, RpcFailure } from '../common/service.js';
import { txnMessage } from '../common/translate.js';

/** Read-only methods, which are audited only when access is denied. */
const READ_METHODS: ReadonlySet<string> = new Set([
  'Range',
  'RangeStream',
  'LeaseTimeToLive',
  'LeaseLeases',
  'LeaseKeepAlive',
  'MemberList',
  'Status',
  'Hash',
  'HashKV',
  'AuthStatus',
  'UserList',
  'UserGet',
  'RoleList',
  'RoleGet',
  'Leader',
  'Observe',
  'Watch',
  'Dispatch',
]);

/** The methods with which any user can cause long audit log lines. */
const KEY_WRITES: ReadonlySet<string> = new Set(['Put', 'DeleteRange', 'Txn']);

const DENIED_CODES: ReadonlySet<number> = new Set([GRPC_CODES.PERMISSION_DENIED, GRPC_CODES.UNAUTHENTICATED]);

/**
 * Errors with these messages also count as denied access. They are matched by message, because unrelated errors use the
 * same gRPC codes, and the services for locks and elections send every error as UNKNOWN.
 */
const DENIED_TEXTS: ReadonlySet<string> = new Set([
  'etcdserver: permission denied',
  'etcdserver: invalid auth token',
  'etcdserver: user name is empty',
  'etcdserver: user name not found',
  'etcdserver: authentication failed, invalid user ID or password',
  'etcdserver: revision of auth store is old',
]);

/**
 * A write that fails with one of these codes was not applied. After any other code, such as a timeout, it may have
 * been.
 */
const NOT_APPLIED_CODES: ReadonlySet<number> = new Set([
  GRPC_CODES.INVALID_ARGUMENT,
  GRPC_CODES.NOT_FOUND,
  GRPC_CODES.FAILED_PRECONDITION,
  GRPC_CODES.OUT_OF_RANGE,
]);

export interface AuditedReply extends Reply<unknown> {
  /**
   * Reserves audit log capacity for an authorized call, so that no write is applied without its line. False means that
   * the call has been refused. After a wait, the call must be authorized again, because the member's state may have
   * changed.
   */
  reserve(request: unknown): boolean | Promise<boolean>;
  release(): void;
}

function isDenial({ code, message }: RpcFailure): boolean {
  return DENIED_CODES.has(code) || DENIED_TEXTS.has(message) || message.startsWith(LOGIN_THROTTLED_PREFIX);
}

/** Wraps the reply of a unary call. */
export function auditedReply(
  audit: Audit,
  callers: Callers,
  name: string,
  request: unknown,
  call: CallContext,
  reply: Reply<unknown>,
): AuditedReply {
  const who = auditIdentityOf(callers, call);
  const trail = auditTrail(audit, name, call, who);
  const isAuthenticated = (): boolean => !callers.isAuthEnabled || who().user !== undefined;

  // Do not log an unknown user name: it may be a password or token sent in the wrong field.
  const hidesName = name === 'Authenticate' && !callers.hasUser((request as { readonly name: string }).name);
  // An unauthenticated caller gets a truncated log line, unless its password proves correct.
  let hasAllFields = isAuthenticated();
  let fields = fieldsOf(hasAllFields ? request : truncateLists(request));
  const reads = name === 'Txn' ? readsOf(request as TxnRequest) : undefined;
  // fieldsOf() lists only a transaction's writes, so a transaction without fields is read-only.
  const isRead = (): boolean => READ_METHODS.has(name) || (name === 'Txn' && fields === undefined);

  let release: Release | undefined;
  const refuse = (): false => {
    release?.();
    trail.record(RATE_LIMITED.message, { about: describeBriefly(fields) }, true);
    reply.fail(RATE_LIMITED);
    return false;
  };

  return {
    reserve: (admitted) => {
      if (!hasAllFields && isAuthenticated()) [fields, hasAllFields] = [fieldsOf(admitted), true];
      // An unauthenticated caller gets no reservation, or it could block the large writes of all users.
      // isAuthenticated() comes first, because it also caches the caller's identity before the call can change that
      // caller's password.
      if (!isAuthenticated() || !KEY_WRITES.has(name) || release !== undefined) return true;

      const reservation = trail.reserve(fields, call.requestBytes);
      if (!(reservation instanceof Promise)) {
        release = reservation;
        return reservation !== undefined || refuse();
      }

      // A write that waits keeps only a brief description on the heap. reserve() is called again when the write runs.
      [fields, hasAllFields] = [describeBriefly(fields) as AuditFields | undefined, false];
      return reservation.then((granted) => {
        release = granted;
        return (granted !== undefined && !call.isCancelled) || refuse();
      });
    },

    release: () => release?.(),
    queued: (candidate, mustWait) => {
      fields = { ...fields, ...fieldsOf(candidate) };
      if (mustWait) trail.record('waiting', { about: describeInFull(fields) });
    },

    ok: (message) => {
      release?.();
      if (!isRead()) trail.record('ok', detailsOf(name, fields, message));
      reply.ok(message);
    },

    list: (list) => {
      release?.();
      if (!isRead()) trail.record('ok', detailsOf(name, fields, responseOf(list)));
      reply.list(list);
    },

    fail: (failure) => {
      release?.();
      if (!isRead() || isDenial(failure)) {
        const isRefusal = isDenial(failure) || NOT_APPLIED_CODES.has(failure.code) || !isAuthenticated();
        const about = isRefusal
          ? describeBriefly(isDenial(failure) ? { ...fields, reads } : fields)
          : describeInFull(fields);
        trail.record(failure.message, { about: hidesName ? undefined : about }, isRefusal);
      }
      reply.fail(failure);
    },

    whenCapacity: (then) => reply.whenCapacity(then),
  };
}

function responseOf(list: Parameters<Reply<unknown>['list']>[0]): unknown {
  return list.response.kind === 'txn' ? txnMessage(list.response, list.header) : list;
}

/** Describes a call that succeeded. The response tells which branches ran, and which key or id the member chose. */
function detailsOf(name: string, fields: AuditFields | undefined, response: unknown): LineDetails {
  const withChosen = (chosen: unknown): LineDetails => ({ about: describeInFull({ ...fields, ...fieldsOf(chosen) }) });
  switch (name) {
    case 'Put':
    case 'DeleteRange':
      return { about: describeInFull(fields), revision: (response as TxnResponse).header?.revision };
    case 'Txn': {
      const txn = response as TxnResponse;
      const nestedSucceeded = nestedOutcomes(txn);
      const nested = nestedSucceeded.length > 0 && { nestedSucceeded };
      return {
        about: describeInFull(fields, txn),
        revision: txn.header?.revision,
        succeeded: txn.succeeded,
        ...nested,
      };
    }
    case 'LeaseGrant':
      return withChosen(response);
    case 'MemberAdd':
      return withChosen((response as MemberAddResponse).member);
    default:
      return { about: describeInFull(fields) };
  }
}

function nestedOutcomes({ responses }: TxnResponse): readonly boolean[] {
  return responses.flatMap(({ responseTxn }) =>
    responseTxn ? [responseTxn.succeeded].concat(nestedOutcomes(responseTxn)) : [],
  );
}

/**
 * Wraps a stream so that permission errors, rejected watches and the start of a backup are written to the audit log.
 */
export function auditedStream(
  audit: Audit,
  callers: Callers,
  name: string,
  call: CallContext,
  duplex: Duplex<unknown, unknown>,
): Duplex<unknown, unknown> {
  const trail = auditTrail(audit, name, call, auditIdentityOf(callers, call));
  // Fields of the stream's latest request, kept for the audit log. One variable is enough, because each watch request
  // gets its response before the next request is read.
  let about: object | undefined;

  // Audit fields by watch id. Stored off the heap, because the memory budget counts only a watch's keys.
  // Buffer.from() would make each watch keep a whole block of Node's pool.
  const watches = new Map<number, Uint8Array>();
  const aboutWatch = (watchId: number): object | undefined => {
    const kept = watches.get(watchId);
    return kept && (JSON.parse(Buffer.from(kept).toString()) as object);
  };
  const trackWatch = ({ watchId, created, canceled, cancelReason }: WatchResponse): void => {
    if (canceled) {
      if (cancelReason !== '') trail.record(cancelReason, { about: created ? about : aboutWatch(watchId) }, true);
      if (!created) watches.delete(watchId);
    } else if (created && about !== undefined) watches.set(watchId, new TextEncoder().encode(JSON.stringify(about)));
  };

  // A backup begins with its first response, because the caller's permission is checked after the request.
  let isUnreportedBackup = name === 'Snapshot';
  const recordBackupStart = (): void => {
    if (isUnreportedBackup) trail.record('begun');
    isUnreportedBackup = false;
  };

  return {
    onMessage: (listener) =>
      duplex.onMessage((request) => {
        // Do not remember the request's fields for lease renewals. Several renewals can be in flight, so a permission
        // error could be logged with the fields of the wrong request.
        // Only the first request of a worker's stream names its queue.
        if (name !== 'LeaseKeepAlive' && (name !== 'Dispatch' || about === undefined)) {
          about =
            audit.isOff === true
              ? undefined
              : describeBriefly(fieldsOf((request as WatchRequest).createRequest ?? request));
        }
        listener(request);
      }),

    onHalfClose: (listener) => duplex.onHalfClose(listener),
    send: (message) => {
      if (name === 'Watch') trackWatch(message as WatchResponse);
      recordBackupStart();
      return duplex.send(message);
    },
    sendEncoded: (parts, head) => {
      recordBackupStart();
      return duplex.sendEncoded(parts, head);
    },
    slices: duplex.slices,
    get isFull() {
      return duplex.isFull;
    },
    onDrain: (listener) => duplex.onDrain(listener),
    pause: () => duplex.pause(),
    resume: () => duplex.resume(),
    end: (failure) => {
      if (failure !== undefined && isDenial(failure)) trail.record(failure.message, { about }, true);
      duplex.end(failure);
    },
  };
}
