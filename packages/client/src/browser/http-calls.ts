/** Calls the JSON gateway with fetch(), because browsers cannot speak gRPC. */

import { bounded, type CallOptions, StoreError, systemClock } from '@quorate/api';
import { messageOf } from '@quorate/common/message-of';
import type { AnyMethod, Codec, MessageInit, Method } from '@quorate/proto';
import { parseJson } from '@quorate/proto/json/parse';
import { SERVICES } from '@quorate/proto/messages/services.generated';
import type { ErrorStatus } from '@quorate/proto/refusal-texts';
import { needsNewToken, REFUSAL_TRAILER } from '@quorate/proto/refusals';
import { GRPC_CODES } from '@quorate/proto/status';
import { onProgressOf, pause } from '@quorate/store/common';
import { isRead, needsVoter } from '../calls/reads.js';
import { explainDenial } from '../common/denials.js';
import { clientError, grpcError, isGrpcError, isTransient, tooLargeErrorOf } from '../common/errors.js';
import { type Password, passwordOf } from '../common/password.js';

export interface HttpOptions<Secret = string> {
  /**
   * Member URLs, such as `https://store.example.org`. An empty string means this page's origin. A failed call is
   * retried at the next URL, unless the retry could apply a write twice.
   */
  readonly endpoints: readonly string[];
  readonly auth?: { readonly user: string; readonly password: Secret } | undefined;
  /** Timeout for calls without `deadlineMs`. Default: 10,000 ms. */
  readonly callTimeoutMs?: number | undefined;
}

interface GatewayResponse {
  readonly result?: unknown;
  readonly error?: unknown;
  readonly code?: unknown;
  readonly grpc_code?: unknown;
  readonly message?: unknown;
  readonly refusal?: string;
}

/** A call in progress. */
interface HttpCall {
  readonly method: Pick<AnyMethod, 'path' | 'httpPaths'>;
  readonly body: string;
  readonly isReadOnly: boolean;
  readonly signal: AbortSignal;
  /** The call's deadline, in milliseconds of systemClock. A rate-limited call is retried only until then. */
  readonly endMs: number;
  /** Index of the endpoint used by the latest attempt. */
  endpointIndex?: number;
}

const CALL_TIMEOUT_MS = 10_000;
/**
 * Delay before retrying a rate-limited call. A member never asks for longer, and a cross-origin page cannot read
 * `retry-after`.
 */
const RATE_LIMIT_MS = 1_000;

export class HttpCalls {
  readonly #options: HttpOptions<Password>;
  readonly #closing = new AbortController();
  #token: Promise<string | undefined> | undefined;
  #isLoggingIn = false;
  #hasReachedVoter = false;
  /** Index of the endpoint that the next call tries first. */
  #currentIndex = 0;

  constructor(options: HttpOptions<Password>) {
    this.#options = options;
  }

  get callTimeoutMs(): number {
    return this.#options.callTimeoutMs ?? CALL_TIMEOUT_MS;
  }

  close(): void {
    this.#closing.abort();
  }

  async call<Request, Response>(
    method: Method<Request, Response>,
    request: MessageInit<Request>,
    options: CallOptions = {},
  ): Promise<Response> {
    const { deadlineMs = this.callTimeoutMs, signal } = options;
    const onProgress = onProgressOf(options);
    const isReadOnly = isRead(method, request);
    const limits = { deadlineMs, ...(signal === undefined ? {} : { signal }) };

    const ended = new AbortController();
    const exchange = {
      method,
      body: JSON.stringify(method.request.toJson(request)),
      isReadOnly,
      signal: ended.signal,
      endMs: systemClock.nowMs() + deadlineMs,
    };

    try {
      return await bounded(systemClock, limits, isReadOnly ? 'rejected' : 'unknown', (restart) =>
        this.#send(exchange, async (response) => {
          let text = '';
          for await (const piece of textChunksOf(response, isReadOnly)) {
            text += piece;
            if (onProgress === undefined) continue;
            restart?.();
            onProgress(text.length);
          }

          const [line = ''] = text.split('\n');
          this.#hasReachedVoter ||= needsVoter(method, request);
          return decodeResponse(method.response, line, response.url);
        }),
      );
    } catch (error) {
      this.#failOver(exchange, error);
      throw explainDenial(error, this.#options.auth?.user, request as object);
    } finally {
      ended.abort();
    }
  }

  /**
   * Sends all messages in one HTTP request and yields the responses. The generator always ends by throwing, even if the
   * server ends the stream normally. The caller must then abort `signal` to release the HTTP request.
   */
  async *stream<Request, Response>(
    method: Method<Request, Response>,
    requests: readonly MessageInit<Request>[],
    signal: AbortSignal,
  ): AsyncGenerator<Response, void, undefined> {
    const body = requests.map((request) => JSON.stringify(method.request.toJson(request))).join('\n');
    const exchange = { method, body, isReadOnly: true, signal, endMs: 0 };
    const limits = { deadlineMs: this.callTimeoutMs, signal };

    try {
      const response = await bounded(systemClock, limits, 'rejected', () => this.#send(exchange, async (same) => same));
      this.#hasReachedVoter = true;

      let rest = '';
      for await (const piece of textChunksOf(response, true)) {
        const lines = (rest + piece).split('\n');
        rest = lines.pop() ?? '';
        for (const line of lines) if (line !== '') yield decodeResponse(method.response, line, response.url);
      }
      throw grpcError(GRPC_CODES.UNAVAILABLE, 'rejected', 'the stream has ended', { endpoint: response.url });
    } catch (error) {
      this.#failOver(exchange, error);
      throw error;
    }
  }

  /**
   * Discards the auth token if the error says that it is invalid. Returns true if the request can be retried with a new
   * token.
   */
  discardInvalidToken(error: unknown): boolean {
    if (this.#options.auth === undefined || !isGrpcError(error) || !needsNewToken(error.refusal)) {
      return false;
    }
    // Many calls may fail with the same stale token. If a login is already in progress, do not start another one.
    if (!this.#isLoggingIn) this.#token = undefined;
    return true;
  }

  /**
   * Makes later calls use the next endpoint. If several calls fail on the same endpoint, only the first failure causes
   * a switch.
   */
  #failOver({ endpointIndex: position, signal }: HttpCall, error: unknown): void {
    if (signal.aborted || position !== this.#currentIndex || !(error instanceof StoreError)) return;
    if (error.code === 'timeout' || error.code === 'busy' || (isGrpcError(error) && isTransient(error))) {
      this.#currentIndex = (position + 1) % this.#options.endpoints.length;
    }
  }

  /**
   * Sends the request and passes the response to `consume`. Tries the next endpoint, or a new token, when a retry is
   * safe.
   */
  async #send<Result>(exchange: HttpCall, consume: (response: Response) => Promise<Result>): Promise<Result> {
    const { endpoints } = this.#options;
    const isLogin = exchange.method.path === SERVICES['etcdserverpb.Auth'].Authenticate.path;
    let mayRenew = !isLogin;
    for (let failures = 0; ; ) {
      // Log in before choosing the endpoint, because a login switches to the next endpoint if the current one is down.
      const token = isLogin ? undefined : await this.#getToken();
      exchange.endpointIndex ??= this.#currentIndex;

      try {
        return await consume(await this.#post(endpoints[exchange.endpointIndex] ?? '', exchange, token));
      } catch (error) {
        if (mayRenew && this.discardInvalidToken(error)) {
          mayRenew = false;
          continue;
        }

        failures += 1;
        const mayRepeat = isGrpcError(error) && error.outcome === 'rejected' && error.kind === 'unavailable';
        if (!mayRepeat || exchange.signal.aborted) throw error;
        if (failures % endpoints.length === 0) {
          if (error.refusal !== 'RateLimited' || systemClock.nowMs() + RATE_LIMIT_MS >= exchange.endMs) throw error;
          await pause(systemClock, RATE_LIMIT_MS, exchange.signal);
        }

        this.#failOver(exchange, error);
        exchange.endpointIndex = (exchange.endpointIndex + 1) % endpoints.length;
      }
    }
  }

  async #post(endpoint: string, { method, body, isReadOnly, signal }: HttpCall, token?: string): Promise<Response> {
    if (this.#closing.signal.aborted) {
      throw grpcError(GRPC_CODES.UNAVAILABLE, 'rejected', 'the store was closed');
    }
    const headers = token === undefined ? {} : { authorization: token };
    const sent = fetch(`${endpoint}${method.httpPaths[0]}`, { method: 'POST', body, signal, headers });
    const response = await wrapNetworkError(sent, isReadOnly, endpoint);
    if (response.ok) return response;
    const parsed = parseResponse(await wrapNetworkError(response.text(), isReadOnly, endpoint));
    const failure: ErrorStatus = failureOf(parsed) ??
      tooLargeErrorOf(response.status) ?? { grpcCode: GRPC_CODES.UNAVAILABLE, message: `HTTP ${response.status}` };
    const expectsVoter = this.#hasReachedVoter || this.#options.endpoints.length > 1;
    const refusal = response.headers.get(REFUSAL_TRAILER) ?? failure.refusal;
    throw clientError({ ...failure, refusal, stage: 'answered', expectsVoter }, isReadOnly, endpoint);
  }

  #getToken(): Promise<string | undefined> {
    const { auth } = this.#options;
    if (auth === undefined) return Promise.resolve(undefined);
    if (this.#token !== undefined) return this.#token;

    this.#isLoggingIn = true;
    this.#token = passwordOf(auth, { deadlineMs: this.callTimeoutMs })
      .then((password) => this.call(SERVICES['etcdserverpb.Auth'].Authenticate, { name: auth.user, password }))
      .then(
        ({ token }) => token,
        (error: unknown) => {
          if (isGrpcError(error) && error.refusal === 'AuthNotEnabled') return undefined;
          throw error;
        },
      )
      .finally(() => {
        this.#isLoggingIn = false;
      });

    this.#token.catch(() => {
      this.#token = undefined;
    });
    return this.#token;
  }
}

/** Yields the text of a response as it arrives. React Native's fetch() has no `body`. */
async function* textChunksOf(response: Response, isReadOnly: boolean): AsyncGenerator<string, void, undefined> {
  const reader = response.body?.getReader();
  if (reader === undefined) {
    yield await wrapNetworkError(response.text(), isReadOnly, response.url);
    return;
  }
  for (const decoder = new TextDecoder(); ; ) {
    const { value, done } = await wrapNetworkError(reader.read(), isReadOnly, response.url);
    if (done) return;
    yield decoder.decode(value, { stream: true });
  }
}

/** Decodes one response. In a stream, each line wraps its message in a `result` field. */
function decodeResponse<Response>(codec: Codec<Response>, line: string, endpoint: string): Response {
  const parsed = parseResponse(line);
  if (parsed.error !== undefined) {
    const { grpcCode, message, refusal } = failureOf(parsed) ?? { grpcCode: GRPC_CODES.UNKNOWN, message: line };
    throw grpcError(grpcCode, 'rejected', message, { endpoint, refusal });
  }
  return codec.fromJson(parsed.result ?? parsed);
}

/** Extracts the error from a gateway response, if any. Streaming responses wrap the error in an `error` field. */
function failureOf(parsed: GatewayResponse): ErrorStatus | undefined {
  const failure: GatewayResponse = typeof parsed.error === 'object' && parsed.error !== null ? parsed.error : parsed;
  const { code: grpcCode = failure.grpc_code, message, refusal } = failure;
  return typeof grpcCode === 'number' && typeof message === 'string' ? { grpcCode, message, refusal } : undefined;
}

/** Turns a failure of fetch(), or of reading its response, into a StoreError. */
async function wrapNetworkError<Result>(work: Promise<Result>, isReadOnly: boolean, endpoint: string): Promise<Result> {
  try {
    return await work;
  } catch (cause) {
    // Assume that the request was sent, because browsers do not report whether it was.
    const message = messageOf(cause);
    throw clientError({ grpcCode: GRPC_CODES.UNAVAILABLE, message, stage: 'sent', cause }, isReadOnly, endpoint);
  }
}

function parseResponse(text: string): GatewayResponse {
  try {
    return Object(parseJson(text)) as GatewayResponse;
  } catch {
    return {};
  }
}
