/**
 * Runs each call on behalf of its caller: a user identified by a token, a password or a client certificate, or the anonymous caller.
 *
 * Each active caller gets its own instances of the etcd services, so no service state is shared between users. These instances access the
 * store through a UserDoor (user-door.ts), a wrapper that checks the caller's permissions. Every call takes the same steps, whether or not
 * this member believes that authentication is enabled:
 *
 *     ClientGate -> identify the caller -> Right.before -> the caller's service -> Right.answer
 */
import type { UserDoor } from '@quorate/replica';
import { type ClientGate, clusterThrough } from '@quorate/replica/serving';
import type { Demand } from '@quorate/store';
import { ByCaller } from '../../auth/by-caller.js';
import type { Callers } from '../../auth/callers.js';
import { isLocalCaller } from '../../auth/local-caller.js';
import { etcdFailure, INTERNAL, memberFailure, storeFailure } from '../common/errors.js';
import { LoggedRenewals } from '../common/logged-renewals.js';
import { loginFailure, passwordFailure, TOO_MANY } from '../common/login-failures.js';
import type { EtcdOwner } from '../common/owner.js';
import type { CallContext, DirectCall, Duplex, Reply, RpcFailure, Served } from '../common/service.js';
import { SortedLists } from '../common/sorted-lists.js';
import { copyOf, JudgedStream, type StreamJudge } from './judged-stream.js';
import { type Right, rightOf } from './permissions.js';

const WATCH = '/etcdserverpb.Watch/Watch';
const INVALID_TOKEN = etcdFailure('InvalidAuthToken');
/** The error for an HTTP Basic password that has not been verified yet. It is a copy, so that it can be told from an invalid token. */
const UNCHECKED: RpcFailure = { ...INVALID_TOKEN };

type Unary = Extract<Served, { readonly kind: 'unary' }>;
type Stream = Extract<Served, { readonly kind: 'stream' }>;
type Credentialed = Pick<CallContext, 'metadata' | 'certificateName'>;

/** One caller's service instances. `served` holds their handlers, keyed by gRPC method path. */
interface Services {
  readonly door: UserDoor;
  readonly served: ReadonlyMap<string, Served>;
}

/** A call that could not be admitted at once. */
interface Waiting {
  readonly right: Right;
  readonly request: unknown;
  readonly call: CallContext;
  /** Whether the call counts against rate limits (limited.ts). */
  readonly isLimited: boolean;
  serve(services: Services): void;
  fail(failure: RpcFailure): void;
}

export class ServicesByCaller {
  readonly #owner: EtcdOwner;
  readonly #callers: Callers;
  readonly #gate: ClientGate;
  readonly #byCaller: ByCaller<Services>;
  readonly #onFault: (error: unknown) => void;

  /** `make` creates one instance of every service from the given dependencies. */
  constructor(
    owner: EtcdOwner,
    callers: Callers,
    make: (owner: EtcdOwner) => readonly Served[],
    onFault: (error: unknown) => void,
  ) {
    this.#owner = owner;
    this.#callers = callers;
    this.#onFault = onFault;
    this.#gate = callers.gateOf(owner.door);
    const shared = { sortedLists: new SortedLists(), loggedRenewals: new LoggedRenewals() };
    this.#byCaller = new ByCaller(owner.door, (door) => {
      const served = make({
        ...owner,
        ...shared,
        door,
        cluster: clusterThrough(owner.cluster, door),
        refusalOf: (demand, call, ifCostly) =>
          (call && this.#credentialsFailure(call)) ?? refusalOf(door, demand, ifCostly),
        lossOf: (demand) => lossOf(door, demand),
        isYielding: () => callers.isYielding(),
      });
      return { door, served: new Map(served.map((one) => [one.method.path, one])) };
    });
  }

  methods(): readonly Served[] {
    return [...this.#byCaller.anonymous.served.values()].map((one) => {
      const right = rightOf(one.method.path);
      return one.kind === 'unary' ? this.#unary(one, right) : this.#stream(one, right);
    });
  }

  #unary(anonymous: Unary, right: Right): Served {
    const { path, request: codec } = anonymous.method;
    const ownOf = (services: Services): Unary =>
      services === this.#byCaller.anonymous ? anonymous : (services.served.get(path) as Unary);
    const serve = (services: Services, request: unknown, call: CallContext, reply: Reply<unknown>): void => {
      if (reply.mayRun?.(request) === false) return;
      const demand = right.answer?.(request as never);
      ownOf(services).handler(request, call, demand === undefined ? reply : judged(reply, services.door, demand));
    };
    const direct = (request: Uint8Array, call: DirectCall): boolean => {
      if (!this.#gate.isOpen) return false;
      const services = this.#servicesFor(call, call.address ?? '');
      return 'served' in services && ownOf(services).direct?.(request, call) === true;
    };
    return {
      ...anonymous,
      direct: anonymous.direct && direct,
      handler: (given, call, reply) => {
        const services = this.#gate.isOpen ? this.#authorized(right, given, call) : undefined;
        if (services !== undefined && 'served' in services) {
          serve(services, given, call, reply);
          return;
        }
        const request = copyOf(codec, given);
        this.#admit({
          right,
          request,
          call,
          isLimited: true,
          serve: (admitted) => serve(admitted, request, call, reply),
          fail: (failure) => reply.fail(failure),
        });
      },
    };
  }

  #stream(anonymous: Stream, right: Right): Served {
    const { path, request: codec } = anonymous.method;
    return {
      ...anonymous,
      handler: (duplex: Duplex<unknown, unknown>, call: CallContext) => {
        const stream = new JudgedStream(duplex, call, codec);
        const serve = ({ served, door }: Services): void =>
          stream.begin((served.get(path) as Stream).handler, this.#judgeOf(right, door, call));
        const fail = (failure: RpcFailure): void => {
          // A watch reports an invalid token inside a watch response, which makes etcd clients log in again. They do not log in again if
          // the stream simply ends with the error.
          if (path === WATCH && failure === INVALID_TOKEN) serve(this.#byCaller.anonymous);
          else stream.refuse(failure);
        };
        this.#admit({ right, request: undefined, call, isLimited: anonymous.method.kind !== 'duplex', serve, fail });
        stream.wait();
      },
    };
  }

  /** Requests need valid credentials. Responses need only the permission, so that a running stream survives the expiry of its token. */
  #judgeOf({ answer }: Right, door: UserDoor, call: CallContext): StreamJudge | undefined {
    if (answer === undefined) return undefined;
    let demand: Demand | undefined;
    return {
      received: (request) => {
        demand = answer(request as never);
        return this.#credentialsFailure(call);
      },
      sending: () => demand && lossOf(door, demand),
    };
  }

  #admit(waiting: Waiting): void {
    const { purpose = 'data' } = waiting.right;
    const isLocalBackup = purpose === 'backup' && !this.#gate.isOpen && isLocalCaller(waiting.call.address);
    this.#gate.pass(isLocalBackup ? 'local-backup' : purpose, (result) => {
      if (result.ok) this.#judge(waiting, 'first');
      else waiting.fail(memberFailure(result));
    });
  }

  /** `step` says whether the member has caught up for this call, or has verified its password. */
  #judge(waiting: Waiting, step: 'first' | 'caught-up' | 'checked'): void {
    const { right, request, call } = waiting;
    const services = this.#authorized(right, request, call, step === 'checked');
    if ('served' in services) waiting.serve(services);
    else if (services === UNCHECKED && step !== 'checked') this.#checkPassword(waiting);
    else if (step !== 'first') waiting.fail(services);
    else {
      // A refusal is not sent yet, because this member may lack a recent grant or password.
      this.#owner.door.read('linearizable', (result) => {
        if (result.ok) this.#judge(waiting, 'caught-up');
        else waiting.fail(memberFailure(result));
      });
    }
  }

  /** Verifies the password of a call with `Authorization: Basic`. */
  #checkPassword(waiting: Waiting): void {
    const { call } = waiting;
    this.#callers
      .check(authorizationOf(call) ?? '', call.address ?? '', waiting.isLimited, () => !call.isCancelled)
      .then(
        (verdict) => {
          if (verdict.outcome === 'ok') this.#judge(waiting, 'checked');
          else if (verdict.outcome === 'limited') waiting.fail({ ...TOO_MANY, retryAfterMs: verdict.waitMs });
          else waiting.fail(loginFailure(verdict));
        },
        (error: unknown) => waiting.fail(passwordFailure(error)),
      )
      .catch((error: unknown) => {
        this.#onFault(error);
        waiting.fail(INTERNAL);
      });
  }

  /** Checks the caller's permission for the request. Returns the caller's service instances, or the error to send. */
  #authorized(right: Right, request: unknown, call: CallContext, isChecked = false): Services | RpcFailure {
    if (right.isForAnyone) return this.#byCaller.anonymous;
    const services = this.#servicesFor(call, isChecked ? undefined : (call.address ?? ''));
    if (!('served' in services) || right.before === undefined) return services;
    return refusalOf(services.door, right.before(request as never)) ?? services;
  }

  /** Returns the service instances that belong to the caller, or an error if authentication fails. */
  #servicesFor(call: Credentialed, address: string | undefined): Services | RpcFailure {
    const caller = this.#callerOf(call, address);
    if (caller === 'invalid') return INVALID_TOKEN;
    return caller === 'unchecked' ? UNCHECKED : this.#byCaller.of(caller);
  }

  /** Checks the credentials of an open stream again. A password that has left the cache needs no check: UserDoor notices a new one. */
  #credentialsFailure(call: Credentialed): RpcFailure | undefined {
    return this.#callerOf(call) === 'invalid' ? INVALID_TOKEN : undefined;
  }

  #callerOf(call: Credentialed, address?: string): ReturnType<Callers['identify']> {
    // Credentials cannot be verified while authentication is disabled, so every caller is anonymous then.
    if (!this.#callers.isNeeded) return undefined;
    return this.#callers.identify(
      { authorization: authorizationOf(call), certificateName: call.certificateName },
      address,
    );
  }
}

export function authorizationOf(call: Pick<CallContext, 'metadata'>): string | undefined {
  return call.metadata('token') ?? call.metadata('authorization');
}

function refusalOf(door: UserDoor, demand: Demand, ifCostly?: 'denied'): RpcFailure | undefined {
  const code = door.refusalOf(demand, ifCostly);
  return code && storeFailure(code);
}

/** An invalid token makes a client log in again and resume, whereas a denial ends its stream for good. */
function lossOf(door: UserDoor, demand: Demand): RpcFailure | undefined {
  if (door.stillMay(demand)) return undefined;
  return door.isOutdated ? INVALID_TOKEN : etcdFailure('PermissionDenied');
}

/**
 * Wraps `reply`, so that the caller's permissions are checked when the response is sent. The check sees the same state as the service did,
 * because a service reads and responds within one event loop turn.
 */
function judged(reply: Reply<unknown>, door: UserDoor, demand: Demand): Reply<unknown> {
  const answer = (then: () => void): void => {
    const failure = refusalOf(door, demand);
    if (failure === undefined) then();
    else reply.fail(failure);
  };
  return {
    ok: (message) => answer(() => reply.ok(message)),
    list: (list) => answer(() => reply.list(list)),
    fail: (failure) => answer(() => reply.fail(failure)),
    whenCapacity: (then) => reply.whenCapacity(then),
  };
}
