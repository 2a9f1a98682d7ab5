/**
 * Sends requests to a cluster, failing over between endpoints.
 *
 * A read can always be retried. A write is retried only if it never reached a member or was rejected without effect (503). A write whose
 * response was lost is never retried.
 */

import { printable } from '@quorate/server/common/printable';
import { parseAddress } from '@quorate/server/config/address';
import { addressList } from '@quorate/server/config/kinds';
import { meaningOf } from '@quorate/server/config/readings';
import { type ClientResponse, RequestFailure, send } from '@quorate/server/http-api/client';
import { plainMessage, withAdvice } from '../common/advice.js';
import { CliFailure, EXIT, type ExitCode } from '../common/io.js';
import { type CommandTls, callSecurity } from './tls-options.js';

export const DEFAULT_ENDPOINT = 'localhost:8888';
export const DEFAULT_TIMEOUT_MS = 30_000;
/** Addresses of the second and third members that `make cluster` starts. */
const NEIGHBOURS: readonly string[] = ['localhost:8889', 'localhost:8890'];

/**
 * Returns the addresses to try if the user gave no endpoint and the default endpoint is down. These are the configured join addresses,
 * followed by the addresses of the members that `make cluster` starts.
 */
export function neighbours(env: Readonly<Record<string, string | undefined>>): readonly string[] {
  const joined = addressList.parse(meaningOf(env['SERVICE_RAFT_JOIN_ADDR'] ?? '')) ?? [];
  return [...new Set([...joined, ...NEIGHBOURS])];
}

export interface Call {
  readonly method: 'GET' | 'POST' | 'PUT' | 'DELETE';
  readonly path: string;
  readonly body?: unknown;
  /** Whether the request changes nothing. Default: true for GET. */
  readonly isRead?: boolean;
  /** Decides whether to retry on the next endpoint. Default: only after status 503. */
  readonly judge?: (answer: ClientResponse) => Verdict;
}

/** How to treat a response: accept it (`final`), try the next endpoint (`elsewhere`), or report an uncertain outcome (`unknown`). */
export type Verdict = 'final' | 'elsewhere' | 'unknown';

/**
 * Returns the endpoints from the flags, falling back to QUORATE_ENDPOINTS and then to the default.
 *
 * Each result is a bare host:port. The scheme (`http://` or `https://`) is not needed here, because commandTls() decides whether to use
 * TLS.
 */
export function endpointsFrom(flags: readonly string[], variable: string | undefined): readonly string[] {
  const texts = flags.length > 0 ? flags : [meaningOf(variable ?? '')];
  const endpoints = texts
    .flatMap((text) => text.split(','))
    .map((text) =>
      text
        .trim()
        .replace(/^https?:\/\//, '')
        .replace(/\/$/, ''),
    )
    .filter((text) => text !== '');
  for (const endpoint of endpoints) {
    const address = parseAddress(endpoint);
    if (address === undefined || address.host === '' || address.port === 0) {
      throw new CliFailure(EXIT.usage, `endpoint ${JSON.stringify(endpoint)} is not host:port`);
    }
  }
  return endpoints.length > 0 ? endpoints : [DEFAULT_ENDPOINT];
}

export class Endpoints {
  readonly addresses: readonly string[];
  readonly #timeoutMs: number;
  readonly #tls: CommandTls;
  readonly #headers: Readonly<Record<string, string>>;

  constructor(addresses: readonly string[], timeoutMs: number, tls?: CommandTls, authorization?: string) {
    this.addresses = addresses;
    this.#timeoutMs = timeoutMs;
    this.#tls = tls;
    this.#headers = authorization === undefined ? {} : { authorization };
  }

  /** Tries the endpoints in turn, and resolves with the first definitive response. Rejects with a CliFailure. */
  async call(call: Call): Promise<ClientResponse> {
    const { method, path, body, isRead = method === 'GET', judge = judgeStatus } = call;
    const reasons: string[] = [];
    const security = await callSecurity(this.#tls);
    for (const address of this.addresses) {
      try {
        const answer = await send({
          address,
          method,
          path,
          body,
          timeoutMs: this.#timeoutMs,
          security,
          headers: this.#headers,
        });
        const verdict = judge(answer);
        if (verdict === 'final') return answer;
        const reason = `${address}: ${messageOf(answer)}`;
        if (verdict === 'unknown') throw outcomeUnknown(reason);
        reasons.push(reason);
      } catch (error) {
        if (!(error instanceof RequestFailure)) throw error;
        if (error.kind === 'lost' && !isRead) throw outcomeUnknown(error.message, error);
        reasons.push(error.message);
      }
    }
    const last = reasons.pop() ?? '';
    throw new CliFailure(EXIT.unavailable, [...reasons, withAdvice(last)].join('; '));
  }

  /** Asks one member. Rejects with a RequestFailure. */
  async ask(address: string, path: string, timeoutMs: number): Promise<ClientResponse> {
    const security = await callSecurity(this.#tls);
    return await send({
      address,
      method: 'GET',
      path,
      timeoutMs: Math.min(timeoutMs, this.#timeoutMs),
      security,
      headers: this.#headers,
    });
  }
}

function judgeStatus({ status }: ClientResponse): Verdict {
  return status === 503 ? 'elsewhere' : 'final';
}

function outcomeUnknown(reason: string, cause?: Error): CliFailure {
  return new CliFailure(EXIT.unknown, `${reason}; outcome unknown: the change may or may not have been made`, {
    cause,
  });
}

/** Extracts the message from an error response, whose body is either `{"error", "message"}` or a line of text. */
export function messageOf(answer: ClientResponse): string {
  try {
    const value: unknown = JSON.parse(answer.body);
    if (typeof value === 'object' && value !== null && 'message' in value) return plainMessage(String(value.message));
  } catch {
    // The body is not JSON. Quorate's HTTP API at /key reports errors as a line of text.
  }
  const line = printable(answer.body.trim());
  return line === '' ? `HTTP ${answer.status}` : line;
}

export function failureOf(call: Call, answer: ClientResponse): CliFailure {
  return new CliFailure(exitCodeOf(call, answer.status), messageOf(answer));
}

function exitCodeOf(call: Call, status: number): ExitCode {
  if (status === 404) return EXIT.notFound;
  if (status === 503) return EXIT.unavailable;
  if (status === 504) return call.method === 'GET' ? EXIT.unavailable : EXIT.unknown;
  return EXIT.failed;
}
