/**
 * Forwards the page's calls to the members of a remote cluster. The members authorize every call, so the relay adds
 * only credentials.
 *
 * A call goes to the next member if that is safe: always for a read, and for a write only if no member has executed it.
 */

import type { IncomingMessage } from 'node:http';
import { linkSignals } from '@quorate/api';
import type { ErrorBody } from '@quorate/ui/protocol/common';
import type { PageSession } from '@quorate/ui/protocol/session';
import { socketPathIn } from '../common/shared-socket.js';
import { type ClientRequest, RequestFailure, send } from '../http-api/client.js';
import type { CallSecurity } from '../tls/call-security.js';
import { CallError } from './common/errors.js';
import type { PageExchange } from './http/exchange.js';
import { BODY_BYTES_MAX, limitsOf } from './http/handler.js';
import { CALLS } from './tables.js';

/**
 * A member that has sent nothing for this long is probed. A paused process accepts connections, so only a probe reveals
 * it.
 */
const PROBE_AFTER_MS = 1_500;
const PROBE_TIMEOUT_MS = 3_000;
/** Milliseconds for which a failed member is tried only after the others. */
const FAILURE_COOLDOWN_MS = 30_000;
const LOGIN_TIMEOUT_MS = 30_000;
const READ_ONLY = 'this page is read-only: quorate ui was started with --read-only';
const COPY_IS_READ_ONLY = 'this page is read-only: it shows a copy that was read with --offline';

export interface RelayOptions {
  /**
   * Returns the members' client addresses as host:port, the best first, or the socket of a shared directory. It is
   * called for each request.
   */
  readonly endpoints: () => readonly string[];
  readonly security?: CallSecurity | undefined;
  /** The user as whom every caller acts. Without it, callers log in themselves. */
  readonly credentials?: { readonly user: string; readonly password: string } | undefined;
  readonly isReadOnly?: boolean | undefined;
  readonly environment?: PageSession['environment'] | undefined;
  readonly copy?: PageSession['copy'] | undefined;
}

interface Request {
  readonly name: string;
  readonly body: unknown;
  readonly signal: AbortSignal;
  readonly authorization?: string | undefined;
}

interface Reply {
  readonly address: string;
  readonly value: unknown;
  /** The events, if the response is a stream. */
  readonly events: IncomingMessage | undefined;
}

export class Relay {
  readonly #options: RelayOptions;
  readonly #failedAtMs = new Map<string, number>();
  readonly #readOnlyReason: string | undefined;
  #credentials: RelayOptions['credentials'];
  #authorization: string | undefined;
  #login: Promise<void> | undefined;

  constructor(options: RelayOptions) {
    this.#options = options;
    this.#readOnlyReason = options.copy ? COPY_IS_READ_ONLY : options.isReadOnly === true ? READ_ONLY : undefined;
    this.#credentials = options.credentials;
  }

  /** Forwards one call. If `readOnlyReason` is set, refuses a write with that message. */
  readonly respond = async (
    name: string,
    exchange: PageExchange,
    readOnlyReason: string | undefined = this.#readOnlyReason,
  ): Promise<void> => {
    if (!/^[a-z][a-z\d/-]{0,99}$/i.test(name)) throw new CallError(404, 'unknown-call', 'unknown call');
    const kind = kindOf(name);
    if (kind === 'write' && readOnlyReason !== undefined) throw new CallError(403, 'read-only', readOnlyReason);

    const { signal, incoming } = exchange;
    const { authorization } = incoming.headers;
    if (name === 'session') return exchange.respond(await this.session(signal, authorization, readOnlyReason));

    const body = (await exchange.body(BODY_BYTES_MAX[limitsOf(kind, exchange)]))();
    exchange.isWriting = kind === 'write';
    const { value, events } = await this.#call({ name, body, signal, authorization });
    if (events === undefined) exchange.respond(value);
    else await exchange.stream((write) => forwardEvents(events, write));
  };

  /** Asks a member for the session, and logs in first if that is needed. Rejects with a CallError. */
  async session(
    signal: AbortSignal,
    authorization?: string,
    readOnlyReason: string | undefined = this.#readOnlyReason,
  ): Promise<PageSession> {
    const { security, environment, copy } = this.#options;
    const { address, value } = await this.#call({ name: 'session', body: {}, signal, authorization });
    const session = value as PageSession;
    const isOwn = this.#credentials !== undefined && session.user !== undefined;
    return {
      ...session,
      ...(socketPathIn(address) === undefined && {
        endpoint: `${security === undefined ? 'http' : 'https'}://${address}`,
      }),
      ...(environment && { environment }),
      ...(copy && { copy }),
      ...(isOwn && { loginBy: 'host' }),
      ...(readOnlyReason !== undefined && { isReadOnly: true, readOnlyReason }),
    };
  }

  async #call(request: Request): Promise<Reply> {
    if (this.#credentials === undefined) return await this.#failOver(request);
    const attempt = (): Promise<Reply> => this.#failOver({ ...request, authorization: this.#authorization });
    const reply = await attempt().catch((error: unknown) => {
      if (error instanceof CallError && error.code === 'login-needed') return undefined;
      throw error;
    });
    // Log in even if a client certificate was accepted: a given user name takes priority, as in the other CLI commands.
    const session = request.name === 'session' ? (reply?.value as PageSession | undefined) : undefined;
    if (reply !== undefined && (session?.isAuthEnabled !== true || session.loginBy === 'password')) return reply;
    this.#login ??= this.#logIn().finally(() => (this.#login = undefined));
    await this.#login;
    return await attempt();
  }

  async #logIn(): Promise<void> {
    const body = { name: this.#credentials?.user, password: this.#credentials?.password };
    try {
      const { value } = await this.#failOver({ name: 'login', body, signal: AbortSignal.timeout(LOGIN_TIMEOUT_MS) });
      this.#authorization = `Bearer ${(value as { readonly token: string }).token}`;
    } catch (error) {
      // Repeating a wrong password would get the user throttled. Callers log in themselves from now on.
      if (error instanceof CallError && error.code === 'login-failed') this.#credentials = undefined;
      throw error;
    }
  }

  async #failOver(request: Request): Promise<Reply> {
    const reasons: string[] = [];
    for (const [address, atMs] of this.#failedAtMs) {
      if (performance.now() - atMs > FAILURE_COOLDOWN_MS) this.#failedAtMs.delete(address);
    }

    const failedAt = (address: string): number => this.#failedAtMs.get(address) ?? 0;
    for (const address of this.#options.endpoints().toSorted((one, other) => failedAt(one) - failedAt(other))) {
      try {
        return await this.#sendTo(address, request);
      } catch (error) {
        const isFinal = error instanceof CallError ? error.status !== 503 : !(error instanceof RequestFailure);
        if (isFinal) throw error;

        if (!request.signal.aborted) this.#failedAtMs.set(address, performance.now());
        const reason = error instanceof CallError ? `${address}: ${error.message}` : (error as Error).message;
        const isLost = error instanceof CallError ? error.extras.outcome : (error as RequestFailure).kind === 'lost';
        if (isLost && kindOf(request.name) === 'write') {
          throw new CallError(504, 'outcome-unknown', reason, OUTCOME_UNKNOWN);
        }
        reasons.push(reason);
        if (request.signal.aborted) break;
      }
    }

    throw new CallError(503, 'unavailable', reasons.join('; ') || 'no member is running');
  }

  async #sendTo(address: string, { name, body, signal, authorization }: Request): Promise<Reply> {
    const attempt = linkSignals(signal);
    const giveUp = (): void => {
      this.#failedAtMs.set(address, performance.now());
      attempt.abort();
    };
    // Giving up on a write would only make its outcome unknown.
    const watchdog = kindOf(name) === 'write' ? undefined : this.#watchdog(address, giveUp);

    let events: IncomingMessage | undefined;
    const takeOver = (incoming: IncomingMessage): boolean => {
      if (incoming.headers['content-type'] !== 'text/event-stream') return false;
      events = incoming.once('close', () => clearInterval(watchdog)).on('error', () => {});
      incoming.socket.on('data', () => watchdog?.refresh());
      return true;
    };

    const headers = { 'quorate-ui': '1', ...(authorization !== undefined && { authorization }) };
    const request = { ...this.#target(address), method: 'POST', path: `/ui/api/1/${name}`, headers, body, takeOver };
    const response = await send({ ...request, signal: attempt.signal }).finally(() => {
      if (events === undefined) clearInterval(watchdog);
    });
    return { address, events, value: events === undefined ? parseResponse(response.status, response.body) : undefined };
  }

  #target(address: string): Pick<ClientRequest, 'address' | 'socketPath' | 'security'> {
    return { address, socketPath: socketPathIn(address), security: this.#options.security };
  }

  #watchdog(address: string, onSilent: () => void): NodeJS.Timeout {
    const probe = { ...this.#target(address), method: 'GET', path: '/version' };
    return setInterval(
      () => void send({ ...probe, timeoutMs: PROBE_TIMEOUT_MS }).catch(onSilent),
      PROBE_AFTER_MS,
    ).unref();
  }
}

const OUTCOME_UNKNOWN = { outcome: 'unknown' } as const;

/** A call that this release does not know may be a write. */
function kindOf(name: string): keyof typeof BODY_BYTES_MAX {
  return CALLS.get(name)?.kind ?? 'write';
}

/** Returns a member's response, or throws its error. */
function parseResponse(status: number, body: string): unknown {
  let value: Partial<ErrorBody> | undefined;
  try {
    value = JSON.parse(body) as Partial<ErrorBody>;
  } catch {
    // Not JSON, so the response did not come from the page's API.
  }

  if (status === 200 && value !== undefined) return value;
  if (typeof value?.error?.code === 'string') {
    const { code, message, ...extras } = value.error;
    throw new CallError(status, code, message, extras);
  }

  if (status !== 404) {
    throw new CallError(503, 'unavailable', `HTTP ${status}: ${body.trim().slice(0, 200)}`, OUTCOME_UNKNOWN);
  }
  throw new CallError(
    503,
    'unavailable',
    'the server does not provide the web UI: either QUORATE_UI is off, or the server is not Quorate 0.5 or later',
  );
}

/** Writes only whole events, because the exchange sends its heartbeats in between. */
async function forwardEvents(events: IncomingMessage, write: (text: string) => Promise<void>): Promise<void> {
  let rest = '';
  try {
    for await (const chunk of events.setEncoding('utf8')) {
      rest += chunk as string;
      const end = rest.lastIndexOf('\n\n') + 2;
      if (end < 2) continue;
      await write(rest.slice(0, end));
      rest = rest.slice(end);
    }
  } catch {
    throw new CallError(503, 'unavailable', 'the connection to the member was lost');
  }
}
