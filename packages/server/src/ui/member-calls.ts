/**
 * Executes the page's calls on a member. Each call is authenticated and rate-limited like any other client's request, and then takes the
 * page's own steps:
 *
 *     admit() -> read-only? -> concurrency limit -> read body -> wait in queue -> run -> authorize again
 */

import type { IncomingMessage } from 'node:http';
import { type ClientGate, inDoubt } from '@quorate/core';
import type { Member, ServedDoor, UserDoor } from '@quorate/replica';
import { servedDoor, storeError, toError } from '@quorate/replica/serving';
import type { PageSession } from '@quorate/ui/protocol/session';
import { admit, type ServerGuards } from '../auth/admit.js';
import { auditTrail } from '../auth/audit-trail.js';
import type { Callers } from '../auth/callers.js';
import { hostOf } from '../auth/password-checks.js';
import type { AnyTable, PageCall } from './common/call.js';
import { CallError, callErrorOf } from './common/errors.js';
import { contextOf } from './guards/context.js';
import { type DoorRules, PageDoor } from './guards/page-door.js';
import { FairQueue, Slots } from './guards/slots.js';
import { Trail } from './guards/trail.js';
import { Visitor } from './guards/visitor.js';
import type { BodyParser, PageExchange } from './http/exchange.js';
import { BODY_BYTES_MAX, execute } from './http/handler.js';
import { catchUp, type SessionContext } from './session.js';
import { CALLS } from './tables.js';

/** The longest request of a call that needs no login. */
const OPEN_BODY_BYTES_MAX = 8 * 1024;
const DENIED: ReadonlySet<number> = new Set([401, 403]);

/** The access that the hosting server or application grants to one request. */
export interface AccessDecision {
  /** A sentence that says why writes are refused. Undefined allows them. */
  readonly readOnlyReason: string | undefined;
  /** Whether the caller has every permission without a login. */
  readonly isOwner?: boolean;
}

export interface MemberCallsOptions extends ServerGuards {
  /** Returns the member, or undefined until it is open. */
  readonly member: () => Pick<Member, 'door' | 'cluster'> | undefined;
  readonly callers: Callers;
  /** May throw a CallError to refuse the request. */
  readonly access: (incoming: IncomingMessage) => AccessDecision | Promise<AccessDecision>;
  readonly environment?: PageSession['environment'] | undefined;
  /** Additional calls besides the standard ones. */
  readonly calls?: AnyTable | undefined;
}

/** One call in progress. */
interface Visit {
  readonly call: PageCall<unknown, unknown, SessionContext>;
  readonly exchange: PageExchange;
  readonly visitor: Visitor;
  readonly access: AccessDecision;
  trail?: Trail;
}

export class MemberCalls {
  readonly #options: MemberCallsOptions;
  readonly #calls: typeof CALLS;
  readonly #slots: Readonly<Record<PageCall['kind'], Slots>> = {
    read: new Slots('reads', 32, 128),
    write: new Slots('writes', 8, 16),
    stream: new Slots('streams', 16, 64),
  };
  readonly #lines = { slow: new FairQueue(), read: new FairQueue(), write: new FairQueue() };

  constructor(options: MemberCallsOptions) {
    this.#options = options;
    this.#calls = new Map([...CALLS, ...Object.entries(options.calls ?? {})]);
  }

  readonly respond = async (name: string, exchange: PageExchange): Promise<void> => {
    const { callers } = this.#options;
    const access = await this.#options.access(exchange.incoming);
    const call = this.#calls.get(name);
    if (call === undefined)
      throw new CallError(404, 'unknown-call', `there is no call ${JSON.stringify(name.slice(0, 100))}`);
    const visitor = new Visitor(exchange.incoming, callers, access.isOwner === true);
    const visit: Visit = { call, exchange, visitor, access };
    await this.#admit(name, visit).catch((error: unknown) => exchange.fail(error));
    const { error } = exchange;
    if (error !== undefined && DENIED.has(error.status) && visit.trail?.hasRefusal === false) {
      visit.trail.record(error.message, undefined, true);
    }
  };

  async #admit(name: string, visit: Visit): Promise<void> {
    const { call, visitor } = visit;
    const { callers } = this.#options;
    const member = this.#options.member();
    if (member === undefined)
      throw new CallError(503, 'starting', 'this member is starting, or looking for its cluster');
    const door = servedDoor(member.door);
    const gate = callers.gateOf(door);
    const serve = (): Promise<void> =>
      this.#serve(visit, (body) => this.#run(visit, body, { door, gate, cluster: member.cluster }));
    await admit(this.#options, {
      sender: visitor,
      rule: { isLimited: true, isLasting: true, ignoresCredentials: visitor.isOwner, refusalOf: lackOfLogin },
      way: { callers, door, gate, handlersOf: (caller) => ({ door: visitor.become(caller, door) }) },
      purpose: call.purpose ?? 'data',
      catchesUp: () => Boolean(visitor.authorization ?? visitor.certificateName) && door.hasLeader(),
      audit: (log) => {
        visit.trail = new Trail(auditTrail(log, `ui/${name}`, visitor, () => ({ user: visitor.user })));
      },
      serve,
      refuse: (refusal) => {
        if (refusal.outcome === 'unavailable') throw toError(refusal.failure);
        if (refusal.outcome === 'limited') {
          const retryAfterMs = Math.ceil(refusal.waitMs);
          throw new CallError(429, 'too-many-requests', 'too many requests', { retryAfterMs });
        }
        const code = 'code' in refusal ? refusal.code : undefined;
        if (code === 'invalid') visitor.become(undefined, door);
        else if (code !== 'user-empty') throw storeError({ kind: 'error', code: 'permission-denied' });
        if (call.needs !== 'nobody') throw visitor.refusal;
        return serve();
      },
    });
  }

  async #serve({ call, exchange, visitor, access }: Visit, run: (body: BodyParser) => Promise<void>): Promise<void> {
    // A call without a login takes no concurrency slot, so that unauthenticated callers cannot use the slots up.
    if (call.needs === 'nobody') return await run(await exchange.body(OPEN_BODY_BYTES_MAX));
    if (call.kind === 'write' && access.readOnlyReason !== undefined) {
      throw new CallError(403, 'read-only', access.readOnlyReason);
    }
    await this.#slots[call.kind].during(callerOf(visitor), async () => {
      await run(await exchange.body(BODY_BYTES_MAX[call.kind]));
      // An unread response occupies memory, so it keeps its slot.
      await exchange.closed;
    });
  }

  async #run(
    { call, exchange, visitor, access, trail }: Visit,
    body: BodyParser,
    member: Pick<Member, 'cluster'> & { readonly door: ServedDoor; readonly gate: ClientGate },
  ): Promise<void> {
    const { callers, environment } = this.#options;
    const { readOnlyReason } = access;
    const isReadOnly = readOnlyReason !== undefined;
    // If the permission was denied because the login has ended, report that instead, so that the page shows its login form.
    const fail = (error: unknown): void =>
      exchange.fail((callErrorOf(error)?.code === 'permission-denied' && visitor.loss()) || error);
    const rules: DoorRules = {
      mayWrite: call.kind === 'write' && !isReadOnly,
      isOpen: () => member.gate.isOpen,
      trail,
      fail,
    };
    const door = new PageDoor(member.door, visitor.caller, rules);
    const { isOwner, user } = visitor;
    const { signal } = exchange;
    const facts = {
      ...(environment && { environment }),
      ...(isReadOnly && { readOnlyReason }),
      offersSample: this.#calls.has('sample-data'),
    };
    const context = Object.assign(
      contextOf({ door, rules, cluster: member.cluster, isOwner, callers, signal, user, isReadOnly }),
      { visitor, callers, trail, facts },
    );
    const judge = (): void => {
      const loss = call.needs === 'nobody' ? undefined : visitor.loss();
      if (loss !== undefined) throw loss;
      if (call.needs === 'root') door.demand({ kind: 'root' });
    };
    const stop = member.door.onStop(() => exchange.interrupt(503, 'stopped', 'this member has stopped'));
    let forgetQuarantine: (() => void) | undefined;
    try {
      if (call.purpose !== 'status') {
        await catchUp(door);
        const interrupt = (): void => exchange.interrupt(503, 'no-leader', inDoubt.message);
        forgetQuarantine = servedDoor(member.door).onQuarantine?.(interrupt);
      }
      // Join the wait queue only after catching up, so that a call that waits for a leader does not block the others.
      const work = async (): Promise<void> => {
        judge();
        await execute(call, body(), context, exchange, judge);
      };
      await (this.#lineOf(call)?.during(callerOf(visitor), signal, work) ?? work());
    } catch (error) {
      fail(error);
    } finally {
      stop();
      forgetQuarantine?.();
    }
  }

  #lineOf({ kind, isSlow, usesRecords }: Visit['call']): FairQueue | undefined {
    if (isSlow === true) return this.#lines.slow;
    return usesRecords === true && kind !== 'stream' ? this.#lines[kind] : undefined;
  }
}

/** Reports any problem with the caller's user as a missing login, so that the page shows its login form. */
function lackOfLogin(door: UserDoor): 'user-empty' | undefined {
  return door.refusalOf({ kind: 'user' }) && 'user-empty';
}

function callerOf({ user, address }: Visitor): string {
  return user ?? hostOf(address);
}
