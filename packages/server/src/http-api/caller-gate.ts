/**
 * Authorizes HTTP API requests while authentication is enabled. Callers are identified by `Authorization: Bearer TOKEN` or `Basic`, or by
 * the name in a client certificate. docs/users.md lists the rights.
 */
import { type Caller, kvThrough, type Limits, type ServedDoor, UserDoor } from '@quorate/replica';
import { PasswordsBusyError } from '@quorate/replica/internal';
import type { Callers } from '../auth/callers.js';
import * as answers from '../listen/responses.js';
import type { HttpRequest, HttpResponse } from '../listen/types.js';
import type { Admission } from './admission.js';
import { KeyCalls } from './key-calls.js';

type Answer = Promise<HttpResponse> | HttpResponse;
/**
 * Access level that a route requires: no login ('open'), permission for the requested key ('keys'), any logged-in user ('user'), or root
 * rights ('root').
 */
type Need = 'open' | 'keys' | 'user' | 'root';

/** Maximum number of callers whose handlers are cached. */
const CALLERS_MAX = 1_000;
const CHALLENGE = { 'www-authenticate': 'Basic realm="quorate", charset="UTF-8"' } as const;

function needOf(method: string, path: string): Need {
  if (path.startsWith('/key')) return 'keys';
  if (!path.startsWith('/cluster/')) return 'open';
  return (method === 'GET' || method === 'HEAD') && (path === '/cluster/status' || path === '/cluster/members')
    ? 'user'
    : 'root';
}

export interface CallerGateOptions {
  readonly callers: Callers;
  readonly door: ServedDoor;
  readonly admission: Admission;
  readonly limits: Limits;
  readonly onFault: (error: unknown) => void;
}

export class CallerGate {
  readonly #options: CallerGateOptions;
  readonly #served = new Map<string, { readonly door: UserDoor; readonly keys: KeyCalls }>();

  constructor(options: CallerGateOptions) {
    this.#options = options;
  }

  get isNeeded(): boolean {
    return this.#options.callers.isNeeded;
  }

  /**
   * Returns an error response if the request is not authorized. Otherwise calls `serve`, passing the handlers that serve /key with the
   * caller's permissions.
   */
  authorize(request: HttpRequest, path: string, serve: (keys: KeyCalls | undefined) => Answer): Answer {
    const need = needOf(request.method, path);
    // The join token or a member certificate grants access to the routes needed for joining.
    const isForMembers = need === 'user' || (request.method === 'POST' && path === '/cluster/members');
    if (need === 'open' || (isForMembers && this.#options.admission.isProven(request))) return serve(undefined);
    const authorization = authorizationOf(request.headers);
    const caller = this.#options.callers.identify({ authorization, certificateName: request.peer?.certificateName });
    if (caller !== 'unchecked') return this.#serve(caller, need, serve);
    return this.#check(authorization ?? '', request.peer?.address ?? '', () => this.authorize(request, path, serve));
  }

  #serve(caller: Caller | 'invalid' | undefined, need: Need, serve: (keys: KeyCalls) => Answer): Answer {
    if (caller === undefined) return { ...refused(401, 'user name is empty'), headers: CHALLENGE };
    if (caller === 'invalid') return { ...refused(401, 'invalid auth token'), headers: CHALLENGE };
    const { door, keys } = this.#servedTo(caller);
    if (door.refusalOf({ kind: 'user' }) === 'auth-old') {
      return { ...refused(401, 'revision of auth store is old: log in again'), headers: CHALLENGE };
    }
    if (need === 'keys' || door.refusalOf({ kind: need === 'user' ? 'user' : 'root' }) === undefined)
      return serve(keys);
    return refused(403, 'permission denied');
  }

  async #check(authorization: string, address: string, then: () => Answer): Promise<HttpResponse> {
    try {
      const verdict = await this.#options.callers.check(authorization, address);
      if (verdict.outcome === 'ok' || verdict.outcome === 'disabled') return await then();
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

  #servedTo(caller: Caller): { readonly door: UserDoor; readonly keys: KeyCalls } {
    const name = `${caller.revision ?? ''} ${caller.user}`;
    const known = this.#served.get(name);
    if (known !== undefined) return known;
    if (this.#served.size >= CALLERS_MAX) this.#served.clear();
    const { limits, onFault } = this.#options;
    const door = new UserDoor(this.#options.door, caller);
    const served = { door, keys: new KeyCalls(kvThrough(door), door, limits, onFault) };
    this.#served.set(name, served);
    return served;
  }
}

export function authorizationOf({ authorization }: HttpRequest['headers']): string | undefined {
  return typeof authorization === 'string' ? authorization : authorization?.[0];
}

function refused(status: number, message: string): HttpResponse {
  return answers.jsonError(status, 'permission-denied', message);
}
