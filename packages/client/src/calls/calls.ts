/**
 * Sends calls to an endpoint, and retries them when that is safe.
 *
 * As in etcd's clients, a read is retried on another endpoint after UNAVAILABLE; a write is retried only if it was never sent. For all
 * other failures, the error's `outcome` says whether the request may have been applied.
 */
import { type Codec, etcdErrorNameOf, GRPC_CODES, type MessageInit, type Method, SERVICES } from '@quorate/proto';
import { type ClientConfig, DURATION_MAX_MS, type Settings } from '../arguments/client-options.js';
import type { CallOptions } from '../arguments/options.js';
import { type CallFailure, type ClientError, clientError, invalidRequest } from '../common/errors.js';
import { Backoff, pause } from '../transport/backoff.js';
import { Cancellation } from '../transport/cancellation.js';
import type { Connection } from '../transport/connection.js';
import { Endpoints } from '../transport/endpoints.js';
import { frameOf } from '../transport/framing.js';
import { GrpcCall } from '../transport/grpc-call.js';
import { afterReading } from '../transport/patience.js';
import type { LeaseClock } from '../transport/session.js';
import { isRead } from './reads.js';
import { ClientStream } from './stream.js';
import { type Token, Tokens } from './tokens.js';

/** The failure of one attempt to send a call. */
class AttemptFailure extends Error {
  readonly failure: CallFailure;
  readonly connection: Connection | undefined;
  constructor(failure: CallFailure, connection: Connection | undefined) {
    super(failure.message);
    this.failure = failure;
    this.connection = connection;
  }
}

/** The limits of a call: its deadline, and the signals that cancel it. */
interface Bounds {
  readonly cancellation: Cancellation;
  readonly remainingMs: () => number;
}

type Attempt<T> = (connection: Connection, metadata: Readonly<Record<string, string>>) => Promise<T>;

export class Calls {
  readonly settings: Settings;
  readonly #leaseClock: LeaseClock;
  readonly #endpoints: Endpoints;
  readonly #tokens: Tokens;
  /** Aborted when the client closes. The signal has one listener per open call, so at most `callsMax` listeners. */
  readonly #closing = new AbortController();
  #callCount = 0;
  #idle: (() => void)[] = [];

  constructor({ origins, security, auth, settings }: ClientConfig, leaseClock: LeaseClock) {
    this.settings = settings;
    this.#leaseClock = leaseClock;
    this.#endpoints = new Endpoints(origins, { settings, security, leaseClock });
    this.#tokens = new Tokens(
      auth === undefined
        ? undefined
        : (connection) => this.#authenticate(connection, { name: auth.user, password: auth.password }),
    );
  }

  get origins(): readonly string[] {
    return this.#endpoints.origins;
  }

  /** Aborted when the client is closed. */
  get closing(): AbortSignal {
    return this.#closing.signal;
  }

  backoff(): Backoff {
    return new Backoff(this.settings, this.origins.length);
  }

  /** Makes a unary call. `onSend` is called before each attempt. */
  async call<Request, Response>(
    method: Method<Request, Response>,
    request: MessageInit<Request>,
    options: CallOptions = {},
    onSend?: () => void,
  ): Promise<Response> {
    const frame = encode(method, request);
    const timeoutMs = options.deadlineMs ?? this.settings.callTimeoutMs;
    return await this.#tracked(options, timeoutMs, (bounds) =>
      this.#repeat(isRead(method, request), options, bounds, (connection, metadata) => {
        this.#checkBeforeSending(bounds, connection);
        onSend?.();
        return this.#unary(connection, method, frame, metadata, bounds);
      }),
    );
  }

  /**
   * Opens a stream. There are two timeouts: `openingMs` limits the time to open the stream, and `options.deadlineMs` limits the whole call.
   * Once the stream is open, errors are thrown when the caller reads from it.
   */
  async stream<Request, Response>(
    method: Method<Request, Response>,
    options: CallOptions = {},
    openingMs: number = options.deadlineMs ?? this.settings.callTimeoutMs,
  ): Promise<ClientStream<Request, Response>> {
    return await this.#tracked(options, openingMs, (bounds) =>
      this.#repeat(true, options, bounds, async (connection, metadata) => {
        this.#checkBeforeSending(bounds, connection);
        const { deadlineMs } = options;
        const timeoutMs = deadlineMs === undefined || deadlineMs === Infinity ? undefined : bounds.remainingMs();
        return this.#openStream(connection, method, metadata, timeoutMs, options.signal);
      }),
    );
  }

  /** Discards the cached auth token if the error says that it is invalid. Returns true if the call can be retried with a new token. */
  renewsToken({ etcdName }: ClientError): boolean {
    return this.#tokens.renew(etcdName);
  }

  /** Ends all calls. Resolves when every socket is closed and nothing keeps the process alive. Idempotent. */
  async close(): Promise<void> {
    this.#closing.abort(new Error('the client was closed'));
    await this.#endpoints.close();
    if (this.#callCount > 0) {
      await new Promise<void>((resolve) => {
        this.#idle.push(resolve);
      });
    }
  }

  async #tracked<T>(options: CallOptions, timeoutMs: number, work: (bounds: Bounds) => Promise<T>): Promise<T> {
    const { closing, settings } = this;
    if (closing.aborted) throw clientError(unsent(GRPC_CODES.CANCELED, 'the client is closed'), false);
    if (this.#callCount >= settings.callsMax) {
      throw clientError(
        unsent(GRPC_CODES.RESOURCE_EXHAUSTED, `the client already has ${settings.callsMax} calls`),
        false,
      );
    }
    if (timeoutMs <= 0) throw clientError(unsent(GRPC_CODES.DEADLINE_EXCEEDED, 'the deadline has passed'), false);
    this.#began();
    try {
      return await work(this.#boundsOf(timeoutMs, options.signal));
    } finally {
      this.#ended();
    }
  }

  #boundsOf(timeoutMs: number, signal?: AbortSignal): Bounds {
    const deadlineMs = performance.now() + timeoutMs;
    const remainingMs = (): number => Math.min(deadlineMs - performance.now(), DURATION_MAX_MS);
    return { cancellation: new Cancellation(this.closing, signal), remainingMs };
  }

  #began(): void {
    this.#callCount += 1;
  }

  #ended(): void {
    this.#callCount -= 1;
    if (this.#callCount === 0) for (const resolve of this.#idle.splice(0)) resolve();
  }

  async #repeat<T>(isRepeatable: boolean, options: CallOptions, bounds: Bounds, attempt: Attempt<T>): Promise<T> {
    const backoff = this.backoff();
    let renewals = 0;
    for (;;) {
      try {
        const connection = await this.#connect(options, bounds);
        const token = await this.#tokenFor(connection, bounds);
        return await attempt(connection, { ...options.metadata, ...(token === undefined ? {} : { token }) });
      } catch (error) {
        if (!(error instanceof AttemptFailure)) throw error;
        const { failure, connection } = error;
        const clientFailure = clientError(failure, isRepeatable, connection?.origin);
        const isRenewed = renewals < TOKEN_RENEWALS_MAX && this.renewsToken(clientFailure);
        if (isRenewed) renewals += 1;
        const mayWorkElsewhere = this.#mayWorkElsewhere(clientFailure, options);
        // After a timeout, switch endpoints for the next call, because the member may still be unresponsive.
        const timedOut = failure.grpcCode === GRPC_CODES.DEADLINE_EXCEEDED;
        if ((mayWorkElsewhere || timedOut) && connection !== undefined) this.#endpoints.avoid(connection);
        const mayRepeat = isRenewed || (mayWorkElsewhere && (isRepeatable || isUnbegun(failure, clientFailure)));
        if (!mayRepeat || bounds.cancellation.isCanceled) throw clientFailure;
        const pauseMs = isRenewed ? 0 : backoff.nextMs(connection === undefined || options.endpoint !== undefined);
        if (pauseMs >= bounds.remainingMs()) throw clientFailure;
        await pause(pauseMs, bounds.cancellation);
        if (bounds.cancellation.isCanceled) throw clientFailure;
      }
    }
  }

  /** Returns whether the failed call may succeed at a different endpoint. */
  #mayWorkElsewhere({ grpcCode, etcdName }: ClientError, { endpoint }: CallOptions): boolean {
    if (grpcCode === GRPC_CODES.UNAVAILABLE) return true;
    return etcdName === 'NotSupportedForLearner' && endpoint === undefined && this.origins.length > 1;
  }

  async #connect({ endpoint }: CallOptions, bounds: Bounds): Promise<Connection> {
    const opening = endpoint === undefined ? this.#endpoints.any() : this.#endpoints.one(endpoint);
    try {
      return await within(opening, bounds);
    } catch (error) {
      if (error instanceof AttemptFailure) throw error;
      throw new AttemptFailure(unsent(GRPC_CODES.UNAVAILABLE, messageOf(error), error), undefined);
    }
  }

  async #tokenFor(connection: Connection, bounds: Bounds): Promise<Token> {
    try {
      return await within(this.#tokens.get(connection), bounds);
    } catch (error) {
      if (!(error instanceof AttemptFailure)) throw error;
      const { failure } = error;
      // The token request failed, so the call that needed the token was never sent and cannot have been applied.
      throw new AttemptFailure({ ...failure, stage: failure.stage === 'answered' ? 'answered' : 'unsent' }, connection);
    }
  }

  /** Fetches an auth token. The request has its own deadline, because several calls may be waiting for the same token. */
  async #authenticate(
    connection: Connection,
    request: { readonly name: string; readonly password: string },
  ): Promise<Token> {
    const method = SERVICES['etcdserverpb.Auth'].Authenticate;
    const bounds = this.#boundsOf(this.settings.callTimeoutMs);
    try {
      return (await this.#unary(connection, method, encode(method, request), {}, bounds)).token;
    } catch (error) {
      if (error instanceof AttemptFailure && etcdErrorNameOf(error.message) === 'AuthNotEnabled') return undefined;
      throw error;
    }
  }

  /**
   * Throws if the call is canceled. A lease's signal can cancel the call, so this method first aborts the signals of all expired leases.
   */
  #checkBeforeSending({ cancellation }: Bounds, connection: Connection): void {
    this.#leaseClock.endExpired();
    if (!cancellation.isCanceled) return;
    throw new AttemptFailure(unsent(GRPC_CODES.CANCELED, cancellation.message, cancellation.reason), connection);
  }

  #unary<Request, Response>(
    connection: Connection,
    method: Method<Request, Response>,
    frame: Uint8Array,
    metadata: Readonly<Record<string, string>>,
    { cancellation, remainingMs }: Bounds,
  ): Promise<Response> {
    return new Promise((resolve, reject) => {
      let response: Uint8Array | undefined;
      let stop: (() => void) | undefined;
      const options = {
        path: method.path,
        metadata,
        timeoutMs: Math.max(1, remainingMs()),
        messageBytesMax: this.settings.messageBytesMax,
        isCanceled: () => cancellation.isCanceled,
      };
      const call = start(
        connection,
        () =>
          new GrpcCall(connection, options, {
            message: (bytes) => {
              response = bytes;
            },
            end: (failure) => {
              stop?.();
              if (failure !== undefined) reject(new AttemptFailure(failure, connection));
              else decode(method.response, response, connection, resolve, reject);
            },
          }),
      );
      call.halfClose(frame);
      stop = cancellation.listen(() => call.cancel(GRPC_CODES.CANCELED, cancellation.message, cancellation.reason));
    });
  }

  #openStream<Request, Response>(
    connection: Connection,
    method: Method<Request, Response>,
    metadata: Readonly<Record<string, string>>,
    timeoutMs: number | undefined,
    signal: AbortSignal | undefined,
  ): ClientStream<Request, Response> {
    const cancellation = new Cancellation(this.closing, signal);
    let stop: (() => void) | undefined;
    const options = {
      path: method.path,
      metadata,
      timeoutMs,
      messageBytesMax: this.settings.messageBytesMax,
      isCanceled: () => cancellation.isCanceled,
    };
    const stream = start(
      connection,
      () =>
        new ClientStream(connection, options, {
          request: method.request,
          response: method.response,
          isRead: isRead(method, {}),
          onClose: (failure) => {
            stop?.();
            this.#ended();
            if (failure === undefined) return;
            this.#tokens.renew(etcdErrorNameOf(failure.message));
            if (failure.grpcCode === GRPC_CODES.UNAVAILABLE) this.#endpoints.avoid(connection);
          },
        }),
    );
    this.#began();
    stop = cancellation.listen(() => stream.cancel(cancellation.reason));
    return stream;
  }
}

/**
 * Maximum number of times that a call is retried with a new auth token. Without a limit, a call could retry forever, because every change
 * to the cluster's users can invalidate the new token too.
 */
const TOKEN_RENEWALS_MAX = 3;

/** Starts a request on a connection. If the connection has closed in the meantime, throws a failure that marks the request as unsent. */
function start<T>(connection: Connection, make: () => T): T {
  try {
    return make();
  } catch (error) {
    throw new AttemptFailure(unsent(GRPC_CODES.UNAVAILABLE, messageOf(error), error), connection);
  }
}

/** Returns true if the request was certainly not executed: it was never sent, or a learner rejected it. */
function isUnbegun({ stage }: CallFailure, { etcdName }: ClientError): boolean {
  return stage === 'unsent' || etcdName === 'NotSupportedForLearner';
}

function unsent(grpcCode: number, message: string, cause?: unknown): CallFailure {
  return { grpcCode, message, stage: 'unsent', cause };
}

function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

function encode<Request>(method: Method<Request, unknown>, request: MessageInit<Request>): Uint8Array {
  try {
    return frameOf(method.request, request);
  } catch (error) {
    throw invalidRequest(messageOf(error), error);
  }
}

/** Resolves with the decoded response. Rejects if it is missing or malformed. */
function decode<Response>(
  codec: Codec<Response>,
  response: Uint8Array | undefined,
  connection: Connection,
  resolve: (response: Response) => void,
  reject: (failure: AttemptFailure) => void,
): void {
  const useless = (message: string, cause?: unknown): void =>
    reject(new AttemptFailure({ grpcCode: GRPC_CODES.INTERNAL, message, stage: 'sent', cause }, connection));
  if (response === undefined) {
    useless('the response has no message');
    return;
  }
  try {
    resolve(codec.decode(response));
  } catch (error) {
    useless(`the response is malformed: ${messageOf(error)}`, error);
  }
}

/** Awaits `work` until the call times out or is canceled. The work itself is not canceled, because other calls may share it. */
async function within<T>(work: Promise<T>, { cancellation, remainingMs }: Bounds): Promise<T> {
  let finish: (() => void) | undefined;
  const stopped = new Promise<never>((_, reject) => {
    const give = (grpcCode: number, message: string, cause?: unknown): void =>
      reject(new AttemptFailure(unsent(grpcCode, message, cause), undefined));
    const stopTimer = afterReading(Math.max(1, remainingMs()), () =>
      give(GRPC_CODES.DEADLINE_EXCEEDED, 'no connection before the deadline'),
    );
    const stopListening = cancellation.listen(() =>
      give(GRPC_CODES.CANCELED, cancellation.message, cancellation.reason),
    );
    finish = () => {
      stopTimer();
      stopListening();
    };
  });
  try {
    return await Promise.race([work, stopped]);
  } finally {
    finish?.();
  }
}
