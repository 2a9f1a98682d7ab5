/**
 * Judges the callers of the HTTP API, the anonymous one too. Callers are identified by `Authorization: Bearer TOKEN` or `Basic`, or by the
 * name in a client certificate. docs/operating/users.md lists the permissions.
 */
import {
  type Cluster,
  type Kv,
  kvThrough,
  type Member,
  type Result,
  type ServedDoor,
  type UserDoor,
} from '@quorate/replica';
import { PasswordsBusyError } from '@quorate/replica/machine';
import { type ClientGate, clusterThrough } from '@quorate/replica/serving';
import { ByCaller } from '../auth/by-caller.js';
import type { Callers } from '../auth/callers.js';
import * as answers from '../listen/responses.js';
import type { HttpRequest, HttpResponse } from '../listen/types.js';
import type { Admission } from './admission.js';
import type { ClusterRoutes } from './cluster-calls.js';
import type { KeyCalls } from './key-calls.js';

type Answer = Promise<HttpResponse> | HttpResponse;
/**
 * Access level that a route requires: no login ('open'), permission for the requested key ('keys'), any logged-in user ('user'), the
 * permission `monitor`, or root permissions ('root').
 */
type Need = 'open' | 'keys' | 'user' | 'monitor' | 'root';

const USER = { kind: 'user' } as const;
const CHALLENGE = { 'www-authenticate': 'Basic realm="quorate", charset="UTF-8"' } as const;
const READ_BY_USERS: ReadonlySet<string> = new Set(['/cluster/status', '/cluster/members', '/cluster/revision']);

function needOf(method: string, path: string): Need {
  if (path.startsWith('/key')) return 'keys';
  if (!path.startsWith('/cluster/')) return 'open';
  if (path === '/cluster/top') return 'monitor';
  return (method === 'GET' || method === 'HEAD') && READ_BY_USERS.has(path) ? 'user' : 'root';
}

/** The handlers of the routes that need a member. They act on behalf of one caller. */
export interface Handlers {
  readonly keys: KeyCalls;
  readonly cluster: ClusterRoutes;
  rotateTokenKey(): Promise<HttpResponse>;
  /** Returns the same handlers for one audited request. They pass each change to `note`. */
  noting(note: (change: object) => void): Handlers;
}

type Serve = (handlers: Handlers) => Answer;

export interface CallerGateOptions {
  readonly callers: Callers;
  readonly member: Member;
  readonly door: ServedDoor;
  readonly admission: Admission;
  /** The handlers for other members, which act with this member's own permissions. */
  readonly forMembers: Handlers;
  readonly handlersOver: (kv: Kv, cluster: Cluster, door: ServedDoor) => Handlers;
}

export class CallerGate {
  readonly #options: CallerGateOptions;
  readonly #gate: ClientGate;
  readonly #byCaller: ByCaller<Handlers & { readonly door: UserDoor }>;

  constructor(options: CallerGateOptions) {
    const { callers, member, admission, handlersOver } = options;
    this.#options = options;
    this.#gate = callers.gateOf(options.door);
    this.#byCaller = new ByCaller(options.door, (door) => ({
      ...handlersOver(kvThrough(door, member.kv), clusterThrough(member.cluster, door), door),
      door,
    }));
    admission.demands = () => callers.isNeeded || this.#gate.awaitsAuth;
  }

  /** Returns an error response if the request is not authorized. Otherwise calls `serve` with the caller's handlers. */
  authorize(request: HttpRequest, path: string, serve: Serve): Answer {
    const { admission, door, forMembers } = this.#options;
    const need = needOf(request.method, path);
    // The join token or a member certificate grants access to the routes needed for joining.
    const isJoin = request.method === 'POST' && (path === '/register-follower' || path === '/cluster/members');
    if ((need === 'user' || isJoin) && admission.isProven(request)) return serve(forMembers);
    if (need === 'open') return serve(this.#byCaller.anonymous);
    // Members without a token or certificates ask anonymously. They must find each other before any of them can catch up.
    const mayBeMember = path === '/cluster/status' && !admission.hasProof && !door.hasLeader();
    if (this.#gate.isOpen || mayBeMember) return this.#judge(request, need, serve);
    return this.#judgeWhenOpen(request, need, serve);
  }

  async #judgeWhenOpen(request: HttpRequest, need: Need, serve: Serve): Promise<HttpResponse> {
    // The load names keys and users of other members, so a member whose users may be out of date must not show it.
    const purpose = need === 'user' ? 'status' : 'data';
    const result = await new Promise<Result<undefined>>((resolve) => this.#gate.pass(purpose, resolve));
    if (result.ok) return await this.#judge(request, need, serve);
    if (need !== 'keys') return answers.jsonError(503, result.code, result.message);
    return result.code === 'stopped' ? answers.STOPPING : answers.NO_LEADER;
  }

  #judge(request: HttpRequest, need: Need, serve: Serve, isChecked = false): Answer {
    const { callers } = this.#options;
    const authorization = authorizationOf(request.headers);
    const certificateName = request.peer?.certificateName;
    const address = request.peer?.address ?? '';
    // Credentials cannot be verified while authentication is disabled, so every caller is anonymous then.
    const caller = callers.isNeeded
      ? callers.identify({ authorization, certificateName }, isChecked ? undefined : address)
      : undefined;
    if (caller === 'invalid') return { ...refused(401, 'invalid auth token'), headers: CHALLENGE };
    if (caller === 'unchecked') {
      return this.#check(authorization ?? '', address, () => this.#judge(request, need, serve, true));
    }
    const handlers = this.#byCaller.of(caller);
    const code = handlers.door.refusalOf(USER);
    if (code === 'user-empty') return { ...refused(401, 'user name is empty'), headers: CHALLENGE };
    if (code === 'auth-old') {
      return { ...refused(401, 'revision of auth store is old: log in again'), headers: CHALLENGE };
    }
    if (need !== 'keys' && need !== 'open' && handlers.door.refusalOf({ kind: need }) !== undefined) {
      return refused(403, 'permission denied');
    }
    if (caller !== undefined || !(authorization || certificateName)) return serve(handlers);
    // The credentials were ignored, but this member may be about to learn that authentication is enabled. A refused call had no effect, so
    // it can be judged again under the caller's name.
    return Promise.resolve(serve(handlers)).then((response) =>
      response.status === 403 && callers.isNeeded ? this.#judge(request, need, serve) : response,
    );
  }

  async #check(authorization: string, address: string, then: () => Answer): Promise<HttpResponse> {
    try {
      const verdict = await this.#options.callers.check(authorization, address, true);
      if (verdict.outcome === 'ok' || verdict.outcome === 'disabled') return await then();
      if (verdict.outcome === 'limited') return answers.tooMany(verdict.waitMs);
      if (verdict.outcome !== 'wait') {
        return { ...refused(401, 'authentication failed, invalid user ID or password'), headers: CHALLENGE };
      }
      const seconds = Math.ceil(verdict.waitMs / 1000);
      const message = `too many failed logins, try again in ${seconds} s`;
      return { ...refused(429, message), headers: { 'retry-after': String(seconds) } };
    } catch (error) {
      if (error instanceof PasswordsBusyError)
        return { ...refused(503, error.message), headers: { 'retry-after': '1' } };
      throw error;
    }
  }
}

export function authorizationOf({ authorization }: HttpRequest['headers']): string | undefined {
  return typeof authorization === 'string' ? authorization : authorization?.[0];
}

function refused(status: number, message: string): HttpResponse {
  return answers.jsonError(status, 'permission-denied', message);
}
