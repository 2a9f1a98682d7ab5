/** Adds an audit log entry for each etcd API call that writes data or is denied. */
import { GRPC_CODES, type TxnRequest, type TxnResponse, type WatchRequest, type WatchResponse } from '@quorate/proto';
import { type Audit, type AuditEntry, aboutOf, whoOf } from '../auth/audit.js';
import type { Callers } from '../auth/callers.js';
import { THROTTLED } from './login-failures.js';
import type { CallContext, Duplex, RpcFailure, Served } from './service.js';
import { authorizationOf } from './services-by-caller.js';
import { txnMessage } from './translate.js';

/** Read-only methods, which are audited only when access is denied. */
const READS: ReadonlySet<string> = new Set([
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
]);

const DENIED: ReadonlySet<number> = new Set([GRPC_CODES.PERMISSION_DENIED, GRPC_CODES.UNAUTHENTICATED]);

/**
 * Errors with these messages also count as denied access. They are matched by message, because unrelated errors use the same gRPC codes.
 */
const DENIED_TEXTS: ReadonlySet<string> = new Set([
  'etcdserver: user name is empty',
  'etcdserver: user name not found',
  'etcdserver: authentication failed, invalid user ID or password',
  'etcdserver: revision of auth store is old',
]);

type Result = Pick<AuditEntry, 'revision' | 'succeeded' | 'nestedSucceeded'>;
type Recorder = (outcome: string, about?: object, result?: Result) => void;

function isDenial({ code, message }: RpcFailure): boolean {
  return DENIED.has(code) || DENIED_TEXTS.has(message) || message.startsWith(THROTTLED);
}

export function audited(served: readonly Served[], callers: Callers, audit: Audit): readonly Served[] {
  return served.map((one) => {
    const { name } = one.method;
    const recorder = (call: CallContext): Recorder => {
      const credentials = { authorization: authorizationOf(call), certificateName: call.certificateName };
      // Identify the caller before the call runs, because the call may invalidate the caller's token. If that fails, for example because
      // the password is not verified yet, try again after the call.
      const before = callers.identify(credentials);
      return (outcome, about, result) => {
        const caller = typeof before === 'object' ? before : callers.identify(credentials);
        const who = whoOf(callers, caller, credentials.authorization);
        audit.record({ ...who, address: call.address ?? '', call: name, about, outcome, ...result });
      };
    };
    if (one.kind === 'stream') {
      return {
        ...one,
        handler: (duplex: Duplex<unknown, unknown>, call: CallContext) =>
          one.handler(watched(duplex, name, recorder(call)), call),
      };
    }
    return {
      ...one,
      // Disable the fast path: auditing needs the decoded request.
      direct: undefined,
      handler: (request, call, reply) => {
        const about = aboutOf(request);
        // Do not log an unknown user name: it may be a password or token sent in the wrong field.
        const hidesName = name === 'Authenticate' && !callers.hasUser((request as { readonly name: string }).name);
        const isRead = READS.has(name) || (name === 'Txn' && !changes(request as TxnRequest));
        const record = recorder(call);
        one.handler(request, call, {
          ok: (message) => {
            if (!isRead) record('ok', about, resultOf(name, message));
            reply.ok(message);
          },
          list: (list) => {
            const { response, header } = list;
            if (!isRead)
              record('ok', about, resultOf(name, response.kind === 'txn' ? txnMessage(response, header) : list));
            reply.list(list);
          },
          fail: (failure) => {
            if (!isRead || isDenial(failure)) record(failure.message, hidesName ? undefined : about);
            reply.fail(failure);
          },
          whenRoom: (then) => reply.whenRoom(then),
        });
      },
    };
  });
}

function resultOf(name: string, response: unknown): Result {
  if (name !== 'Put' && name !== 'DeleteRange' && name !== 'Txn') return {};
  const { header, succeeded } = response as TxnResponse;
  if (name !== 'Txn') return { revision: header?.revision };
  const nestedSucceeded = nestedOf(response as TxnResponse);
  return { revision: header?.revision, succeeded, ...(nestedSucceeded.length > 0 && { nestedSucceeded }) };
}

function nestedOf({ responses }: TxnResponse): readonly boolean[] {
  return responses.flatMap(({ responseTxn }) =>
    responseTxn ? [responseTxn.succeeded].concat(nestedOf(responseTxn)) : [],
  );
}

/** Whether any operation of the transaction writes, in either branch and at any depth. */
function changes({ success, failure }: TxnRequest): boolean {
  return [...success, ...failure].some(
    ({ requestPut, requestDeleteRange, requestTxn }) =>
      requestPut !== undefined || requestDeleteRange !== undefined || (requestTxn !== undefined && changes(requestTxn)),
  );
}

/** Wraps a stream so that permission errors, rejected watches and the start of a backup are written to the audit log. */
function watched(duplex: Duplex<unknown, unknown>, name: string, report: Recorder): Duplex<unknown, unknown> {
  // Fields of the stream's latest request, kept for the audit log. One variable is enough, because each watch request is answered before
  // the next request is read.
  let about: object | undefined;
  const watches = new Map<number, object | undefined>();
  const follow = ({ watchId, created, canceled, cancelReason }: WatchResponse): void => {
    if (canceled) {
      if (cancelReason !== '') report(cancelReason, created ? about : watches.get(watchId));
      if (!created) watches.delete(watchId);
    } else if (created) watches.set(watchId, about);
  };
  return {
    onMessage: (listener) =>
      duplex.onMessage((request) => {
        // Do not remember the request's fields for lease renewals. Several renewals can be in flight, so a permission error could be logged
        // with the fields of the wrong request.
        if (name !== 'LeaseKeepAlive') about = aboutOf((request as WatchRequest).createRequest ?? request);
        if (name === 'Snapshot') report('begun');
        listener(request);
      }),
    onHalfClose: (listener) => duplex.onHalfClose(listener),
    send: (message) => {
      if (name === 'Watch') follow(message as WatchResponse);
      return duplex.send(message);
    },
    sendEncoded: (parts, head) => duplex.sendEncoded(parts, head),
    slices: duplex.slices,
    get isFull() {
      return duplex.isFull;
    },
    onDrain: (listener) => duplex.onDrain(listener),
    pause: () => duplex.pause(),
    resume: () => duplex.resume(),
    end: (failure) => {
      if (failure !== undefined && isDenial(failure)) report(failure.message, about);
      duplex.end(failure);
    },
  };
}
