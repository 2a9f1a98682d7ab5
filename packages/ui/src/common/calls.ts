/** Makes calls to the member that served the page. The page contacts no other host. */
import { type Signal, signal } from '@preact/signals';
import type { ProtocolCalls } from '../protocol/calls.js';
import { markDisconnected } from './connection.js';
import { persistedSignal } from './preferences.js';

type CallNameWith<Field extends string> = {
  [Name in keyof ProtocolCalls]: Field extends keyof ProtocolCalls[Name] ? Name : never;
}[keyof ProtocolCalls];

export type CallName = CallNameWith<'response'>;
export type StreamName = CallNameWith<'message'>;
export type PageRequestOf<Name extends keyof ProtocolCalls> = ProtocolCalls[Name]['request'];
export type PageResponseOf<Name extends CallName> = ProtocolCalls[Name]['response'];
export type MessageOf<Name extends StreamName> = ProtocolCalls[Name]['message'];

/** Milliseconds after which a call times out. The server's own deadlines are shorter. */
const TIMEOUT_MS = 60_000;

/** The login token. It is not a cookie, because browsers send cookies to every port of a host. */
export const token: Signal<string | undefined> = persistedSignal<string | undefined>(
  'token',
  undefined,
  'sessionStorage',
);
export const needsLogin: Signal<boolean> = signal(false);

/** Shows the login form. The token goes too, because a member that lags or restarts might accept it again. */
export function endLogin(): void {
  token.value = undefined;
  needsLogin.value = true;
}

export class CallError extends Error {
  /** The HTTP status, or 0 if no response arrived. */
  readonly status: number;
  readonly code: string;
  readonly details: unknown;

  constructor(status: number, code: string, message: string, details?: unknown) {
    super(message);
    this.status = status;
    this.code = code;
    this.details = details;
  }
}

/** Returns an error's message as a sentence. */
export function messageOf(error: unknown): string {
  const text = (error instanceof Error ? error.message : String(error)).replace(/^etcdserver: /, '');
  // A first word such as node1 is a name, and keeps its case.
  return text.replace(/^[a-z](?=[a-z]*[ ,])/, (first) => first.toUpperCase()).replace(/[^.?!]$/, '$&.');
}

/** Whether the same request may succeed later. */
export function isTransient(error: unknown): boolean {
  return error instanceof CallError && (error.status === 0 || error.status === 429 || error.status >= 500);
}

/** Notes that the connection is lost, and returns the error for the caller. */
export function reportUnreachable(): CallError {
  markDisconnected();
  return new CallError(
    0,
    'unreachable',
    'The member did not respond. If you requested a change, check whether it was applied.',
  );
}

/** Reads the body of a failed response, or the last message of a failed stream. */
export function errorOf(body: unknown, status: number = 503): CallError {
  const { error } = (body ?? {}) as { error?: { code: string; message: string; details?: unknown } };
  // Any other body comes from a proxy, or from the application in which the page is mounted.
  if (error?.code === undefined) {
    return status >= 502
      ? reportUnreachable()
      : new CallError(status, 'refused', `The server responded with status ${status}.`);
  }
  if (error.code === 'login-needed') endLogin();
  return new CallError(status, error.code, error.message, error.details);
}

function throwFetchFailure(abort: AbortSignal): never {
  throw abort.aborted && (abort.reason as Error).name !== 'TimeoutError' ? abort.reason : reportUnreachable();
}

/** Sends a request, and returns the response if it reports success. */
export async function post(name: string, request: unknown, abort: AbortSignal): Promise<Response> {
  const bearer = token.peek();
  const headers = {
    'content-type': 'application/json',
    'quorate-ui': '1',
    ...(bearer && { authorization: `Bearer ${bearer}` }),
  };
  const sent = fetch(`api/1/${name}`, { method: 'POST', headers, body: JSON.stringify(request), signal: abort });
  const response = await sent.catch(() => throwFetchFailure(abort));
  if (!response.ok) throw errorOf(await response.json().catch(() => undefined), response.status);
  return response;
}

export async function call<Name extends CallName>(
  name: Name,
  request: PageRequestOf<Name>,
  abort?: AbortSignal,
): Promise<PageResponseOf<Name>> {
  const ending = AbortSignal.any([AbortSignal.timeout(TIMEOUT_MS), ...(abort ? [abort] : [])]);
  const response = await post(name, request, ending);
  return (await response.json().catch(() => throwFetchFailure(ending))) as PageResponseOf<Name>;
}
