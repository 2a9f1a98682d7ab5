/**
 * Runs each call on behalf of the user identified by the call's token or client certificate.
 *
 * Each active caller gets its own instances of the etcd services, so no service state is shared between users. These instances access the
 * store through a UserDoor (user-door.ts), a wrapper that checks the caller's permissions. The services themselves therefore need no
 * authorization logic.
 */
import type { Codec } from '@quorate/proto';
import { type Caller, UserDoor } from '@quorate/replica';
import type { Demand } from '@quorate/replica/internal';
import type { Callers } from '../auth/callers.js';
import { etcdFailure, memberFailure, storeFailure } from './errors.js';
import { loginFailure, passwordFailure } from './login-failures.js';
import type { EtcdOwner } from './owner.js';
import { type Right, rightOf } from './rights.js';
import type { CallContext, DirectCall, Duplex, Reply, RpcFailure, Served } from './service.js';
import { SortedLists } from './sorted-lists.js';

/** Maximum number of callers whose services are cached. */
const CALLERS_MAX = 1_000;
const WATCH = '/etcdserverpb.Watch/Watch';
const OBSERVE = '/v3electionpb.Election/Observe';

type Unary = Extract<Served, { readonly kind: 'unary' }>;
type Stream = Extract<Served, { readonly kind: 'stream' }>;

/** One caller's service instances. `served` holds their handlers, keyed by gRPC method path. */
interface Services {
  readonly caller: Caller | undefined;
  readonly door: UserDoor;
  readonly served: ReadonlyMap<string, Served>;
}

export class ServicesByCaller {
  readonly #owner: EtcdOwner;
  readonly #callers: Callers;
  readonly #make: (owner: EtcdOwner) => readonly Served[];
  readonly #nobody: Services;
  readonly #sortedLists = new SortedLists();
  readonly #services = new Map<string, Services>();
  /** Cache of the last lookup: consecutive calls usually come from the same caller. */
  #last: Services | undefined;

  /** `make` creates one instance of every service from the given dependencies. */
  constructor(owner: EtcdOwner, callers: Callers, make: (owner: EtcdOwner) => readonly Served[]) {
    this.#owner = owner;
    this.#callers = callers;
    this.#make = make;
    this.#nobody = this.#servicesOver(undefined);
  }

  methods(): readonly Served[] {
    return [...this.#nobody.served.values()].map((one) => {
      const right = rightOf(one.method.path);
      return one.kind === 'unary' ? this.#unary(one, right) : this.#stream(one, right);
    });
  }

  #servicesOver(caller: Caller | undefined): Services {
    const door = new UserDoor(this.#owner.door, caller);
    const refusalOf = (demand: Demand): RpcFailure | undefined => {
      const code = door.refusalOf(demand);
      return code && storeFailure(code);
    };
    const served = this.#make({
      ...this.#owner,
      sortedLists: this.#sortedLists,
      door,
      refusalOf,
      stillMay: (demand) => door.stillMay(demand),
    });
    return { caller, door, served: new Map(served.map((one) => [one.method.path, one])) };
  }

  /** Returns the service instances that belong to the caller, or an error if authentication fails. */
  #servicesFor(call: Pick<CallContext, 'metadata' | 'certificateName'>): Services | RpcFailure {
    const caller = this.#callers.identify({
      authorization: authorizationOf(call),
      certificateName: call.certificateName,
    });
    if (caller === undefined) return this.#nobody;
    if (caller === 'invalid') return etcdFailure('InvalidAuthToken');
    if (caller === 'unchecked') return UNCHECKED;
    if (this.#last?.caller?.user !== caller.user || this.#last.caller.revision !== caller.revision) {
      this.#last = this.#servicesOf(caller);
    }
    return this.#last;
  }

  #servicesOf(caller: Caller): Services {
    const name = `${caller.revision ?? ''} ${caller.passwordRevision ?? ''} ${caller.user}`;
    const known = this.#services.get(name);
    if (known !== undefined) return known;
    if (this.#services.size >= CALLERS_MAX) {
      const [oldest = name] = this.#services.keys();
      this.#services.delete(oldest);
    }
    const services = this.#servicesOver(caller);
    this.#services.set(name, services);
    return services;
  }

  #unary(plain: Unary, right: Right): Served {
    const { path, request: codec } = plain.method;
    const serve = (services: Services, request: unknown, call: CallContext, reply: Reply<unknown>): void => {
      const { handler } = services.served.get(path) as Unary;
      handler(
        request,
        call,
        typeof right === 'object' && 'answer' in right ? judged(reply, services, right, request) : reply,
      );
    };
    const direct =
      plain.direct &&
      ((request: Uint8Array, call: DirectCall): boolean => {
        if (!this.#callers.isNeeded) return plain.direct?.(request, call) === true;
        const services = this.#servicesFor(call);
        if (!('served' in services)) return false;
        return (services.served.get(path) as Unary).direct?.(request, call) === true;
      });
    return {
      ...plain,
      direct,
      handler: (request, call, reply) => {
        if (!this.#callers.isNeeded || right === 'anyone') {
          plain.handler(request, call, reply);
          return;
        }
        const services = this.#authorized(right, request, call);
        if ('served' in services) {
          serve(services, request, call, reply);
          return;
        }
        const kept = copyOf(codec, request);
        if (services === UNCHECKED) {
          this.#check(call, reply, () => {
            const checked = this.#authorized(right, kept, call);
            if ('served' in checked) serve(checked, kept, call, reply);
            else reply.fail(checked);
          });
          return;
        }
        // Do not reject the call yet, because this member's copy of the users and roles may be stale. Check again after a linearizable
        // read.
        this.#owner.door.read('linearizable', (result) => {
          const again = result.ok ? this.#authorized(right, kept, call) : memberFailure(result);
          if ('served' in again) serve(again, kept, call, reply);
          else reply.fail(again);
        });
      },
    };
  }

  /** Checks the password of a request with `Authorization: Basic`. */
  #check(call: CallContext, reply: Pick<Reply<never>, 'fail'>, then: () => void): void {
    this.#callers
      .check(authorizationOf(call) ?? '', call.address ?? '', () => !call.isCancelled)
      .then(
        (verdict) => {
          if (verdict.outcome === 'ok') then();
          else reply.fail(loginFailure(verdict));
        },
        (error: unknown) => reply.fail(passwordFailure(error)),
      );
  }

  #stream(plain: Stream, right: Right): Served {
    const { path } = plain.method;
    return {
      ...plain,
      handler: (duplex: Duplex<unknown, unknown>, call: CallContext) => {
        const services = this.#callers.isNeeded ? this.#authorized(right, undefined, call) : this.#nobody;
        if ('served' in services) {
          const { served } = path === WATCH || path === OBSERVE ? this.#boundToPassword(services, call) : services;
          (served.get(path) as Stream).handler(duplex, call);
        } else if (path === WATCH) {
          // Send the authentication error inside a watch response, which makes etcd clients log in again. They do not log in again if the
          // stream simply ends with the error.
          const refusing = this.#make({ ...this.#owner, refusalOf: () => services });
          (refusing.find((one) => one.method.path === path) as Stream).handler(duplex, call);
        } else duplex.end(services);
      },
    };
  }

  /**
   * Returns instances of the etcd services that deny access once the caller's password changes. Streams need these instances, because a
   * stream's token is verified only when the stream opens. A caller who authenticates with a certificate keeps the ordinary instances.
   */
  #boundToPassword(services: Services, call: CallContext): Services {
    const { caller, door } = services;
    if (caller === undefined || !authorizationOf(call)) return services;
    return this.#servicesOf({
      ...caller,
      passwordRevision: door.rights().auth.users.get(caller.user)?.passwordRevision,
    });
  }

  /** Checks the caller's permission for the request. Returns the caller's service instances, or the error to send. */
  #authorized(right: Right, request: unknown, call: CallContext): Services | RpcFailure {
    const services = this.#servicesFor(call);
    if (!('served' in services) || typeof right === 'string' || 'answer' in right) return services;
    const code = services.door.refusalOf(right.before(request as never));
    return code === undefined ? services : storeFailure(code);
  }
}

/**
 * The error for a call whose HTTP Basic password has not been verified yet. Streaming calls cannot wait for that verification, so their
 * clients must log in with a token.
 */
const UNCHECKED: RpcFailure = { ...etcdFailure('InvalidAuthToken') };

export function authorizationOf(call: Pick<CallContext, 'metadata'>): string | undefined {
  return call.metadata('token') ?? call.metadata('authorization');
}

/**
 * Wraps `reply`, so that the caller's permissions are checked when the response is sent. The check sees the same state as the service did,
 * because a service reads and responds within one event loop turn.
 */
function judged(
  reply: Reply<unknown>,
  { door }: Services,
  right: Extract<Right, { readonly answer: unknown }>,
  request: unknown,
): Reply<unknown> {
  const demand = right.answer(request as never);
  const answer = (then: () => void): void => {
    const code = door.refusalOf(demand);
    if (code === undefined) then();
    else reply.fail(storeFailure(code));
  };
  return {
    ok: (message) => answer(() => reply.ok(message)),
    list: (list) => answer(() => reply.list(list)),
    fail: (failure) => answer(() => reply.fail(failure)),
    whenRoom: (then) => reply.whenRoom(then),
  };
}

/** Deep-copies a request, whose bytes are valid only until the handler returns. */
function copyOf(codec: Codec<unknown>, request: unknown): unknown {
  return codec.decode(codec.encode(request));
}
