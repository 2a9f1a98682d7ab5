/** Calls over fetch() to the JSON gateway, for browsers: they cannot speak gRPC. */
import {
  type AnyMethod,
  type Codec,
  GRPC_CODES,
  type MessageInit,
  type Method,
  parseJson,
  SERVICES,
} from '@quorate/proto';
import { bounded, type CallOptions, systemClock } from '@quorate/recipes';
import { type CallFailure, ClientError, clientError } from '../common/errors.js';
import { isRead } from '../reads.js';

export interface HttpOptions {
  /**
   * Addresses of members: `https://store.example.org`, or '' for the server of this page. After a failure the next address is tried, unless
   * a repeated call could write twice.
   */
  readonly endpoints: readonly string[];
  readonly auth?: { readonly user: string; readonly password: string };
  /** Timeout for calls without `deadlineMs`. Default: 10,000 ms. */
  readonly callTimeoutMs?: number;
}

interface Answer {
  readonly result?: unknown;
  readonly error?: unknown;
  readonly code?: unknown;
  readonly message?: unknown;
}

export class HttpCalls {
  readonly #options: HttpOptions;
  readonly #closing = new AbortController();
  #token: Promise<string> | undefined;
  /** Position of the endpoint that answered last. */
  #present = 0;

  constructor(options: HttpOptions) {
    this.#options = options;
  }

  close(): void {
    this.#closing.abort();
  }

  async call<Request, Response>(
    method: Method<Request, Response>,
    request: MessageInit<Request>,
    { deadlineMs = this.#options.callTimeoutMs ?? 10_000, signal }: CallOptions = {},
  ): Promise<Response> {
    const isQuestion = isRead(method, request);
    const limits = { deadlineMs, ...(signal === undefined ? {} : { signal }) };
    const ended = new AbortController();
    try {
      return await bounded(systemClock, limits, isQuestion ? 'rejected' : 'unknown', async () => {
        const response = await this.#send(method, request, isQuestion, ended.signal);
        const [line = ''] = (await response.text()).split('\n');
        return read(method.response, line, response.url);
      });
    } finally {
      ended.abort();
    }
  }

  /** Sends one request and yields the streamed responses. */
  async *stream<Request, Response>(
    method: Method<Request, Response>,
    request: MessageInit<Request>,
    signal: AbortSignal,
  ): AsyncGenerator<Response, void, undefined> {
    const response = await this.#send(method, request, true, signal);
    const decoder = new TextDecoder();
    let rest = '';
    const reader = response.body?.getReader();
    for (;;) {
      const { value, done } = (await reader?.read()) ?? { value: undefined, done: true };
      if (value === undefined || done) break;
      const lines = (rest + decoder.decode(value, { stream: true })).split('\n');
      rest = lines.pop() ?? '';
      for (const line of lines) if (line !== '') yield read(method.response, line, response.url);
    }
    throw new ClientError(GRPC_CODES.UNAVAILABLE, 'rejected', 'the stream has ended', { endpoint: response.url });
  }

  /** Sends the request, failing over to the next endpoint when a retry is safe. Resolves with the first successful response. */
  async #send<Request>(
    method: Method<Request, unknown>,
    request: MessageInit<Request>,
    isQuestion: boolean,
    signal: AbortSignal,
  ): Promise<Response> {
    const { endpoints } = this.#options;
    const body = JSON.stringify(method.request.toJson(request));
    let last: unknown;
    for (let attempt = 0; attempt < endpoints.length; attempt += 1) {
      const endpoint = endpoints[this.#present] ?? '';
      try {
        return await this.#ask(endpoint, method, body, isQuestion, signal);
      } catch (error) {
        last = error;
        const mayRepeat = error instanceof ClientError && error.outcome === 'rejected' && error.kind === 'unavailable';
        if (!mayRepeat || signal.aborted) throw error;
        this.#present = (this.#present + 1) % endpoints.length;
      }
    }
    throw last;
  }

  async #ask(
    endpoint: string,
    { path, httpPaths }: Pick<AnyMethod, 'path' | 'httpPaths'>,
    body: string,
    isQuestion: boolean,
    signal: AbortSignal,
  ): Promise<Response> {
    if (this.#closing.signal.aborted) {
      throw new ClientError(GRPC_CODES.UNAVAILABLE, 'rejected', 'the store was closed');
    }
    const fail = (failure: CallFailure): ClientError => clientError(failure, isQuestion, endpoint);
    const isLogin = path === SERVICES['etcdserverpb.Auth'].Authenticate.path;
    const token = isLogin ? undefined : await this.#authenticated();
    let response: Response;
    try {
      response = await fetch(`${endpoint}${httpPaths[0]}`, {
        method: 'POST',
        body,
        signal,
        headers: token === undefined ? {} : { authorization: token },
      });
    } catch (cause) {
      // A browser does not say whether the request was sent.
      const message = cause instanceof Error ? cause.message : String(cause);
      throw fail({ grpcCode: GRPC_CODES.UNAVAILABLE, message, stage: 'sent', cause });
    }
    if (response.ok) return response;
    const { code, message } = answerOf(await response.text());
    if (code === GRPC_CODES.UNAUTHENTICATED) this.#token = undefined;
    const isAnswer = typeof code === 'number' && typeof message === 'string';
    throw fail({
      grpcCode: isAnswer ? code : GRPC_CODES.UNAVAILABLE,
      message: isAnswer ? message : `HTTP ${response.status}`,
      stage: 'answered',
    });
  }

  #authenticated(): Promise<string | undefined> {
    const { auth } = this.#options;
    if (auth === undefined) return Promise.resolve(undefined);
    const request = { name: auth.user, password: auth.password };
    this.#token ??= this.call(SERVICES['etcdserverpb.Auth'].Authenticate, request).then(({ token }) => token);
    this.#token.catch(() => {
      this.#token = undefined;
    });
    return this.#token;
  }
}

/** Decodes one response. In a stream, each line wraps its message in a `result` field. */
function read<Response>(codec: Codec<Response>, line: string, endpoint: string): Response {
  const answer = answerOf(line);
  const failure = answer.error === undefined ? undefined : (Object(answer.error) as Answer);
  if (failure !== undefined) {
    const { grpc_code: grpcCode, code = grpcCode, message } = failure as Answer & { readonly grpc_code?: unknown };
    throw new ClientError(Number(code ?? GRPC_CODES.UNKNOWN), 'rejected', String(message), { endpoint });
  }
  return codec.fromJson(answer.result ?? answer);
}

function answerOf(text: string): Answer {
  try {
    return Object(parseJson(text)) as Answer;
  } catch {
    return {};
  }
}
