/**
 * Authenticates and rate-limits each etcd API call through admit(), then runs it on behalf of its caller.
 *
 * Each active caller gets its own instances of the etcd services, so no service state is shared between users. These instances access the
 * store through a UserDoor (user-door.ts), a wrapper that checks the caller's permissions.
 */

import type { Purpose } from '@quorate/core';
import type { UserDoor } from '@quorate/replica';
import { clusterThrough } from '@quorate/replica/serving';
import type { Demand } from '@quorate/store';
import {
  type AdmissionRefusal,
  type AdmissionRule,
  type ArrivedRequest,
  admit,
  admittedAtOnce,
  proceed,
  type ServerGuards,
  type WayIn,
} from '../../auth/admit.js';
import { ByCaller } from '../../auth/by-caller.js';
import type { Callers, PresentedCredentials } from '../../auth/callers.js';
import { isLocalCaller } from '../../auth/local-caller.js';
import { etcdFailure, INTERNAL, memberFailure, REMOVED, STARTING, storeFailure } from '../common/errors.js';
import { LoggedRenewals } from '../common/logged-renewals.js';
import { loginFailure, passwordFailure, TOO_MANY } from '../common/login-failures.js';
import type { EtcdOwner } from '../common/owner.js';
import type { CallContext, DirectCall, Reply, RpcFailure, Served } from '../common/service.js';
import { SortedLists } from '../common/sorted-lists.js';
import { type AuditedReply, auditedReply, auditedStream } from './audited.js';
import { copyOf, JudgedStream, type StreamJudge } from './judged-stream.js';
import { type Right, rightOf } from './permissions.js';

const WATCH = '/etcdserverpb.Watch/Watch';
const INVALID_TOKEN = etcdFailure('InvalidAuthToken');

type Unary = Extract<Served, { readonly kind: 'unary' }>;
type Stream = Extract<Served, { readonly kind: 'stream' }>;
type Options = ServerGuards & { readonly onFault: (error: unknown) => void };

/** One caller's service instances. `served` holds their handlers, keyed by gRPC method path. */
interface Services {
  readonly door: UserDoor;
  readonly served: ReadonlyMap<string, Served>;
}

export class ServicesByCaller {
  readonly #options: Options;
  readonly #way: WayIn<Services>;
  readonly #byCaller: ByCaller<Services>;

  /** `make` creates one instance of every service from the given dependencies. */
  constructor(owner: EtcdOwner, callers: Callers, make: (owner: EtcdOwner) => readonly Served[], options: Options) {
    this.#options = options;
    const gate = callers.gateOf(owner.door);
    this.#way = { callers, door: owner.door, gate, handlersOf: (caller) => this.#byCaller.of(caller) };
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
      const rule: AdmissionRule = {
        // etcd's clients give up on a watch or lease if the server rejects its stream.
        isLimited: one.method.kind !== 'duplex',
        isLasting: one.kind === 'stream',
        ignoresCredentials: right.isForAnyone,
        refusalOf: (door, request) => right.before && door.refusalOf(right.before(request as never)),
      };
      return one.kind === 'unary' ? this.#unary(one, right, rule) : this.#stream(one, right, rule);
    });
  }

  #unary(anonymous: Unary, right: Right, rule: AdmissionRule): Served {
    const { path, name, request: codec } = anonymous.method;
    const ownOf = (services: Services): Unary =>
      services === this.#byCaller.anonymous ? anonymous : (services.served.get(path) as Unary);
    const serve = (services: Services, request: unknown, call: CallContext, reply: Reply<unknown>): void => {
      const demand = right.answer?.(request as never);
      ownOf(services).handler(request, call, demand === undefined ? reply : judged(reply, services.door, demand));
    };
    const direct = (request: Uint8Array, call: DirectCall): boolean => {
      if (this.#misdirection(call, false) !== undefined) return false;
      const services = admittedAtOnce(this.#options, this.#way, call, rule);
      return services !== undefined && ownOf(services).direct?.(request, call) === true;
    };
    const arrive = (request: unknown, call: CallContext, reply: Reply<unknown>, misdirection?: RpcFailure): void => {
      let audited: AuditedReply | undefined;
      const fail = (failure: RpcFailure): void => (audited ?? reply).fail(failure);
      const arrival: ArrivedRequest<Services, void> & { request: unknown } = {
        sender: call,
        rule,
        request,
        way: misdirection === undefined ? this.#way : () => fail(misdirection),
        // A login gets the exemption for backups only while the member refuses ordinary clients.
        purpose: this.#way.gate.isOpen ? 'data' : this.#purposeOf(right, call),
        catchesUp: always,
        audit: (log) => {
          audited = auditedReply(log, this.#way.callers, name, arrival.request, call, reply);
        },
        serve: (services) => {
          const room = audited?.reserve(arrival.request) ?? true;
          if (room === true) return serve(services, arrival.request, call, audited ?? reply);
          return room === false ? undefined : room.then((has) => (has ? proceed(arrival) : undefined));
        },
        refuse: (refusal) => fail(failureOf(refusal)),
      };
      try {
        if (this.#waits(admit(this.#options, arrival), fail)) arrival.request = copyOf(codec, request);
      } catch (error) {
        audited?.release();
        throw error;
      }
    };
    return {
      ...anonymous,
      direct: anonymous.direct && direct,
      handler: (request, call, reply) => {
        const misdirection = this.#misdirection(call, right.atLearner?.(request as never));
        const services = misdirection ? undefined : admittedAtOnce(this.#options, this.#way, call, rule, request);
        if (services === undefined) arrive(request, call, reply, misdirection);
        else serve(services, request, call, reply);
      },
    };
  }

  #stream(anonymous: Stream, right: Right, rule: AdmissionRule): Served {
    const { path, name, request: codec } = anonymous.method;
    const handler: Stream['handler'] = (plain, call) => {
      let duplex = plain;
      let stream: JudgedStream | undefined;
      const opened = (): JudgedStream => (stream ??= new JudgedStream(duplex, call, codec));
      const fail = (failure: RpcFailure): void => (stream ? stream.refuse(failure) : duplex.end(failure));
      const serve = ({ served, door }: Services): void =>
        opened().begin((served.get(path) as Stream).handler, this.#judgeOf(right, door, call));
      const misdirection = this.#misdirection(call, right.atLearner?.(undefined as never));
      const admission = admit(this.#options, {
        sender: call,
        rule,
        way: misdirection === undefined ? this.#way : () => fail(misdirection),
        purpose: this.#purposeOf(right, call),
        catchesUp: always,
        audit: (log) => {
          duplex = auditedStream(log, this.#way.callers, name, call, plain);
        },
        serve,
        refuse: (refusal) => {
          // A watch reports an invalid token inside a watch response, which makes etcd clients log in again. They do not log in again if
          // the stream simply ends with the error.
          if (path === WATCH && 'code' in refusal && refusal.code === 'invalid') serve(this.#byCaller.anonymous);
          else fail(failureOf(refusal));
        },
      });
      if (this.#waits(admission, fail)) opened().wait();
    };
    return { ...anonymous, handler };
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

  /** Returns whether admit() went asynchronous. If so, handles its rejection here, because the transport can no longer catch it. */
  #waits(admission: unknown, fail: (failure: RpcFailure) => void): boolean {
    if (!(admission instanceof Promise)) return false;
    admission.catch((error: unknown) => {
      this.#options.onFault(error);
      fail(INTERNAL);
    });
    return true;
  }

  /** Returns the error for a call that only voters serve [E34], or that needs a leader while the member has none [E24]. */
  #misdirection(call: Pick<CallContext, 'metadata'>, isForLearners = false): RpcFailure | undefined {
    const { door } = this.#way;
    if (!isForLearners && door.isLearner()) {
      if (door.isRemoved?.()) return REMOVED;
      return door.awaitsPromotion?.() ? STARTING : etcdFailure('NotSupportedForLearner');
    }
    return call.metadata('hasleader') === 'true' && !door.hasLeader() ? etcdFailure('NoLeader') : undefined;
  }

  #purposeOf({ purpose = 'data' }: Right, call: CallContext): Purpose {
    return purpose === 'backup' && !this.#way.gate.isOpen && isLocalCaller(call.address) ? 'local-backup' : purpose;
  }

  /** Checks the credentials of an open stream again. A password that has left the cache needs no check: UserDoor notices a new one. */
  #credentialsFailure(call: PresentedCredentials): RpcFailure | undefined {
    const { callers } = this.#way;
    return callers.isNeeded && callers.identify(call) === 'invalid' ? INVALID_TOKEN : undefined;
  }
}

const always = (): boolean => true;

function failureOf(refusal: AdmissionRefusal): RpcFailure {
  if (refusal.outcome === 'limited') return { ...TOO_MANY, retryAfterMs: refusal.waitMs };
  if (refusal.outcome === 'unavailable') return memberFailure(refusal.failure);
  if (refusal.outcome === 'failed') return passwordFailure(refusal.error);
  if (refusal.outcome !== 'denied') return loginFailure(refusal);
  return refusal.code === 'invalid' || refusal.code === 'unchecked' ? INVALID_TOKEN : storeFailure(refusal.code);
}

function refusalOf(door: UserDoor, demand: Demand, ifCostly?: 'denied'): RpcFailure | undefined {
  const code = door.refusalOf(demand, ifCostly);
  return code && storeFailure(code);
}

/**
 * Returns the error for a stream that has lost its permission. After "invalid token" a client logs in again and resumes, whereas
 * "permission denied" is final.
 */
function lossOf(door: UserDoor, demand: Demand): RpcFailure | undefined {
  if (door.stillMay(demand)) return undefined;
  return door.isOutdated ? INVALID_TOKEN : etcdFailure('PermissionDenied');
}

/**
 * Wraps `reply`, so that the caller's permissions are checked when the response is sent. The check sees the same state as the service did,
 * because a service reads and responds within one event loop iteration.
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
