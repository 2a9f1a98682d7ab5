/**
 * Admits a client's request. etcd's API, the HTTP API and the web page all take these steps, and differ only in how they report the
 * outcome:
 *
 *     rate limits -> audit trail -> ClientGate -> identity -> permission -> the caller's handlers
 *
 * The handlers reach the member through the caller's UserDoor, which authorizes each operation on the store.
 */

import type { ClientGate, Purpose } from '@quorate/core';
import type { Caller, Result, ServedDoor, UserDoor } from '@quorate/replica';
import type { AuthErrorCode } from '@quorate/store';
import type { Audit } from './audit.js';
import type { Callers, Checked, Requester } from './callers.js';
import type { RequestLimits } from './request-limits.js';

export interface ServerGuards {
  readonly requestLimits?: RequestLimits | undefined;
  readonly audit?: Audit | undefined;
}

/** One protocol's access to an open member. */
export interface WayIn<Handlers> {
  readonly callers: Callers;
  /** The member's callback API, without permission checks. */
  readonly door: ServedDoor;
  readonly gate: ClientGate;
  handlersOf(caller: Caller | undefined): Handlers & { readonly door: UserDoor };
}

/** The checks that apply to one kind of request. */
export interface AdmissionRule {
  readonly isLimited: boolean;
  /** Whether the request may last so long that the audit log is turned on meanwhile. */
  readonly isLasting?: boolean;
  readonly ignoresCredentials?: boolean | undefined;
  /** Checks the permission that the request needs before its handler runs. */
  refusalOf(door: UserDoor, request: unknown): AuthErrorCode | undefined;
}

type Later<Answer> = Answer | Promise<Answer>;
/** Callers.identify() explains `invalid` and `unchecked`. */
type Denial = AuthErrorCode | 'invalid' | 'unchecked';

/** `failed` means that the check of a password has thrown, for example a PasswordsBusyError. */
export type AdmissionRefusal =
  | { readonly outcome: 'denied'; readonly code: Denial }
  | { readonly outcome: 'unavailable'; readonly failure: Extract<Result<never>, { ok: false }> }
  | { readonly outcome: 'failed'; readonly error: unknown }
  | Exclude<Checked, { outcome: 'ok' | 'disabled' }>;

/** One request, as its protocol presents it. */
export interface ArrivedRequest<Handlers, Answer> {
  readonly sender: Requester;
  readonly rule: AdmissionRule;
  /** The argument for `rule.refusalOf()`. */
  readonly request?: unknown;
  /** Access to the member, or a function that builds a response that is the same for every user, as for a health probe. */
  readonly way: WayIn<Handlers> | (() => Later<Answer>);
  /** The category of the request, by which ClientGate decides whether it may run. Undefined skips that check. */
  readonly purpose: Purpose | undefined;
  /** Starts recording the request in the audit log. */
  audit(log: Audit): void;
  /** Whether the member catches up before it denies the request, because the member may lack a recent user, grant or password. */
  catchesUp?(): boolean;
  serve(handlers: Handlers): Later<Answer>;
  refuse(refusal: AdmissionRefusal): Later<Answer>;
}

/** Serves or refuses a request. A request that is served without a wait costs no promise. */
export function admit<Handlers, Answer>(
  guards: ServerGuards,
  arrival: ArrivedRequest<Handlers, Answer>,
): Later<Answer> {
  const { requestLimits, audit } = guards;
  const { sender, rule } = arrival;
  // The limits come first, so that a flood does not fill the audit log.
  const waitMs = rule.isLimited ? requestLimits?.refuseFor(sender, sender.address ?? '') : undefined;
  if (waitMs !== undefined) return arrival.refuse({ outcome: 'limited', waitMs });
  if (audit !== undefined && (audit.isOff !== true || rule.isLasting)) arrival.audit(audit);
  return proceed(arrival);
}

/** Runs admit() from the ClientGate step on. A request that is already rate-limited and audited starts here to be authorized again. */
export function proceed<Handlers, Answer>(arrival: ArrivedRequest<Handlers, Answer>): Later<Answer> {
  const { way, sender, rule, purpose } = arrival;
  if (typeof way === 'function') return way();
  // A backup contains all secrets, so even an open gate first catches up with the leader, in case the user was deleted.
  if (purpose === undefined || (way.gate.isOpen && purpose !== 'backup')) {
    const verdict = judge(way, sender, rule, arrival.request);
    return typeof verdict === 'string' ? reconsider(way, arrival, verdict) : arrival.serve(verdict);
  }
  return new Promise<Result<undefined>>((resolve) => way.gate.pass(purpose, resolve)).then((passed) =>
    passed.ok
      ? reconsider(way, arrival, judge(way, sender, rule, arrival.request))
      : arrival.refuse({ outcome: 'unavailable', failure: passed }),
  );
}

/**
 * Authorizes the request against the member's current state, and returns the caller's handlers or a denial. A new guard belongs before the
 * last line, where the fast paths run it too. A request may be authorized several times. `isChecked` says that its password has just been
 * verified.
 */
function judge<Handlers>(
  way: WayIn<Handlers>,
  sender: Requester,
  rule: AdmissionRule,
  request: unknown,
  isChecked = false,
): (Handlers & object) | Denial {
  // Credentials cannot be verified while authentication is disabled, so every caller is anonymous then.
  const isAnonymous = rule.ignoresCredentials || !way.callers.isNeeded;
  const caller = isAnonymous ? undefined : way.callers.identify(sender, isChecked ? undefined : (sender.address ?? ''));
  if (typeof caller === 'string') return caller;
  const handlers = way.handlersOf(caller);
  return rule.refusalOf(handlers.door, request) ?? handlers;
}

/** Serves or refuses the request. A denial may first be overturned by catching up with the leader, or by verifying a password. */
async function reconsider<Handlers, Answer>(
  way: WayIn<Handlers>,
  arrival: ArrivedRequest<Handlers, Answer>,
  first: (Handlers & object) | Denial,
): Promise<Answer> {
  const { sender, rule } = arrival;
  let verdict = first;
  if (typeof verdict === 'string' && verdict !== 'unchecked' && arrival.catchesUp?.()) {
    const read = await new Promise<Result<undefined>>((resolve) => way.door.read('linearizable', resolve));
    if (!read.ok) return arrival.refuse({ outcome: 'unavailable', failure: read });
    verdict = judge(way, sender, rule, arrival.request);
  }
  if (verdict === 'unchecked') {
    const checked = await way.callers
      .check(sender.authorization ?? '', sender.address ?? '', rule.isLimited, () => !sender.isCancelled)
      .catch((error: unknown) => ({ outcome: 'failed', error }) as const);
    if (checked.outcome !== 'ok' && checked.outcome !== 'disabled') return arrival.refuse(checked);
    verdict = judge(way, sender, rule, arrival.request, true);
  }
  return typeof verdict === 'string' ? arrival.refuse({ outcome: 'denied', code: verdict }) : arrival.serve(verdict);
}

/**
 * The fast path, which needs no IncomingRequest. Returns the caller's handlers if admit() would only authorize the request and serve it.
 */
export function admittedAtOnce<Handlers>(
  { requestLimits, audit }: ServerGuards,
  way: WayIn<Handlers>,
  sender: Requester,
  rule: AdmissionRule,
  request?: unknown,
): Handlers | undefined {
  if (requestLimits?.isOff === false || (audit && audit.isOff !== true) || !way.gate.isOpen) return undefined;
  const verdict = judge(way, sender, rule, request);
  return typeof verdict === 'string' ? undefined : verdict;
}
