/** Writes changes and refusals of etcd's calls to the audit log. */
import { GRPC_CODES, type TxnRequest, type WatchResponse } from '@quorate/proto';
import { type Audit, aboutOf } from '../auth/audit.js';
import { type Callers, textOf } from '../auth/callers.js';
import type { CallContext, Duplex, RpcFailure, Served } from './service.js';
import { authorizationOf } from './services-by-caller.js';

/** Methods that change nothing. They are recorded only when they are refused. */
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

function isDenial({ code, message }: RpcFailure): boolean {
  return DENIED.has(code) || message === 'etcdserver: user name is empty';
}

export function audited(served: readonly Served[], callers: Callers, audit: Audit): readonly Served[] {
  return served.map((one) => {
    const { name } = one.method;
    const recorder = (call: CallContext, about: object | undefined): ((outcome: string) => void) => {
      const credentials = { authorization: authorizationOf(call), certificateName: call.certificateName };
      // Identify the caller now, because the call may invalidate its token. If that fails, retry after the call has verified the password.
      const before = callers.identify(credentials);
      return (outcome) => {
        const caller = typeof before === 'object' ? before : callers.identify(credentials);
        const user = typeof caller === 'object' ? textOf(caller.user) : undefined;
        audit.record({ user, address: call.address ?? '', call: name, about, outcome });
      };
    };
    if (one.kind === 'stream') {
      return {
        ...one,
        handler: (duplex: Duplex<unknown, unknown>, call: CallContext) =>
          one.handler(watched(duplex, name, recorder(call, undefined)), call),
      };
    }
    return {
      ...one,
      // Disable the fast path: auditing needs the decoded request.
      direct: undefined,
      handler: (request, call, reply) => {
        const about = aboutOf(request);
        const isRead = READS.has(name) || (name === 'Txn' && !changes(request as TxnRequest));
        const record = recorder(call, about);
        one.handler(request, call, {
          ok: (message) => {
            if (!isRead) record('ok');
            reply.ok(message);
          },
          list: (list) => reply.list(list),
          fail: (failure) => {
            if (!isRead || isDenial(failure)) record(failure.message);
            reply.fail(failure);
          },
          whenRoom: (then) => reply.whenRoom(then),
        });
      },
    };
  });
}

/** Whether any operation of the transaction writes, in either branch and at any depth. */
function changes({ success, failure }: TxnRequest): boolean {
  return [...success, ...failure].some(
    ({ requestPut, requestDeleteRange, requestTxn }) =>
      requestPut !== undefined || requestDeleteRange !== undefined || (requestTxn !== undefined && changes(requestTxn)),
  );
}

/** Wraps a stream to audit denied streams, rejected watches and the start of each backup. */
function watched(
  duplex: Duplex<unknown, unknown>,
  name: string,
  report: (outcome: string) => void,
): Duplex<unknown, unknown> {
  if (name === 'Snapshot') report('begun');
  return {
    onMessage: (listener) => duplex.onMessage(listener),
    onHalfClose: (listener) => duplex.onHalfClose(listener),
    send: (message) => {
      const { created, canceled, cancelReason } = message as Partial<WatchResponse>;
      if (name === 'Watch' && created === true && canceled === true) report(cancelReason ?? '');
      return duplex.send(message);
    },
    sendEncoded: (parts, head) => duplex.sendEncoded(parts, head),
    get isFull() {
      return duplex.isFull;
    },
    onDrain: (listener) => duplex.onDrain(listener),
    pause: () => duplex.pause(),
    resume: () => duplex.resume(),
    end: (failure) => {
      if (failure !== undefined && isDenial(failure)) report(failure.message);
      duplex.end(failure);
    },
  };
}
