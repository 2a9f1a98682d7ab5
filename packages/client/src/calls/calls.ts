/**
 * Sends calls to an endpoint, and retries them when that is safe.
 *
 * retries.ts of @quorate/store decides which failures are retried. For all other failures, the error's `outcome` says
 * whether the request may have been applied.
 */

import { type DeduplicatedWrite, RequestIdIssuer, systemClock } from '@quorate/api';
import { messageOf } from '@quorate/common/message-of';
import { GRPC_CODES, type MessageInit, type Method, SERVICES, type StatusResponse } from '@quorate/proto';
import { refusalOf } from '@quorate/proto/refusal-texts';
import { REQUEST_ID_PATHS } from '@quorate/proto/request-ids';
import { invalid, onProgressOf, tagAsDeduplicated } from '@quorate/store/common';
import {
  decideRetry,
  mayAbandonMember,
  preserveUnknownOutcome,
  type RetryContext,
  shouldTryOtherMember,
} from '@quorate/store/internal';
import type { ClientConfig, Settings } from '../arguments/client-options.js';
import type { ClientCallOptions } from '../arguments/options.js';
import { explainDenial } from '../common/denials.js';
import type { GrpcError } from '../common/errors.js';
import { type CallFailure, ignoreDenialOfEtcd } from '../common/errors.js';
import { StartingWatches } from '../common/starting-watches.js';
import { WatchedRanges } from '../common/watched-ranges.js';
import { Backoff } from '../transport/backoff.js';
import type { Connection, ConnectionDependencies, LeaseClock } from '../transport/connection.js';
import { Endpoints } from '../transport/endpoints.js';
import { frameOf, withRequestId } from '../transport/framing.js';
import { abandonCall, type GrpcCall, type GrpcRequest, type OnUnresponsive } from '../transport/grpc-call.js';
import { OutageWarning } from '../transport/outage-warning.js';
import { metadataOf } from '../transport/request-headers.js';
import { LARGE_REQUEST_BYTES } from '../transport/unresponsive-detector.js';
import { ConcurrencyLimiter } from './concurrency-limiter.js';
import { headerOf, isBehind, RevisionHighWater } from './high-water.js';
import { Logins } from './logins.js';
import { type PendingCall, PendingCalls } from './pending.js';
import { isRead, type LocalRead, localReadOf, needsVoter } from './reads.js';
import { ClientStream } from './stream.js';
import { type Token, TokenCache } from './tokens.js';
import { tracedError } from './traced-error.js';
import { sendUnary, UnaryAttemptFailure } from './unary.js';
import { WriteRouter } from './write-router.js';

/**
 * Maximum number of times that a call is retried with a new auth token. Without a limit, a call could retry forever,
 * because every change to the cluster's users can invalidate the new token too.
 */
const TOKEN_RENEWALS_MAX = 3;

const NO_OPTIONS: ClientCallOptions = {};
const { Authenticate: AUTHENTICATE } = SERVICES['etcdserverpb.Auth'];
const { Status: STATUS } = SERVICES['etcdserverpb.Maintenance'];

interface UnaryOptions extends ClientCallOptions {
  readonly isRepeatedByCaller?: boolean;
}

interface StreamOptions extends ClientCallOptions {
  /** Called when the member is unresponsive. Set it to abandon the stream only if the caller will reopen the stream. */
  readonly onUnresponsive?: OnUnresponsive | undefined;
  /** Whether the member is checked every second, even while the stream is quiet. */
  readonly isUrgent?: boolean | undefined;
  /** Whether the stream belongs to a channel's subscription. */
  readonly isSubscription?: boolean | undefined;
}

export class Calls {
  readonly settings: Settings;
  /**
   * Returns the user name from the `auth` option, or else from the client certificate, unless credentials in `metadata`
   * override the certificate.
   */
  readonly user: (metadata?: ReadonlyMap<string, string>) => string | undefined;
  readonly highWater: RevisionHighWater = new RevisionHighWater();
  readonly requestIds: RequestIdIssuer = new RequestIdIssuer(systemClock);
  readonly watches: WatchedRanges = new WatchedRanges();
  readonly startingWatches: StartingWatches = new StartingWatches();
  /** Sends writes directly to the leader. Undefined for a client with one endpoint. */
  readonly router: WriteRouter | undefined;
  /** The connection and member that served the last read. The object is replaced whenever either changes. */
  readSource: { readonly connection: Connection; readonly memberId: bigint | undefined } | undefined;
  /**
   * Returns the reason why no member responds, if the code that created the client knows it. Used in error messages.
   */
  outageReason: (() => string | undefined) | undefined;
  hasReachedVoter = false;
  hasAskedForFeatures = false;
  readonly #endpoints: Endpoints;
  readonly #outageWarning: OutageWarning;
  readonly #hasSeveralEndpoints: boolean;
  readonly #tokens: TokenCache;
  readonly #pending = new PendingCalls();
  readonly #closing = new AbortController();
  #isClosed = false;
  #featureDetection: Promise<void> | undefined;
  /** Enforces `callsMax`. Login requests are exempt. */
  readonly #limiter: ConcurrencyLimiter;
  /** Counts subscriptions apart, so that a program with one for each user cannot starve its locks and workers. */
  readonly #subscriptions: ConcurrencyLimiter;
  #hasWarnedOfStreams = false;

  constructor({ origins, security, auth, settings }: ClientConfig, leaseClock: LeaseClock) {
    this.settings = settings;
    security.watchExpiry?.(this.closing);
    this.user = (metadata) =>
      auth?.user ?? (metadata?.has('token') || metadata?.has('authorization') ? undefined : security.commonName);

    this.#outageWarning = new OutageWarning(settings);
    const connected = (): void => this.#outageWarning.connected();
    const deps: ConnectionDependencies = {
      settings,
      security,
      leaseClock,
      connected,
      probe: (one) => this.#probe(one),
    };
    this.#endpoints = new Endpoints(origins, deps, (error) => {
      // The code that knows an `outageReason` has warned already.
      if (!this.#isClosed && this.outageReason?.() === undefined) this.#outageWarning.searchFailed(error);
    });
    this.router = origins.length > 1 ? new WriteRouter(origins, deps, (one) => this.#statusForRoute(one)) : undefined;
    this.#limiter = new ConcurrencyLimiter(settings.callsMax);
    const advice = 'cover many channels with one subscription that has prefix: true';
    this.#subscriptions = new ConcurrencyLimiter(settings.callsMax, `subscriptions (callsMax); ${advice}`);
    this.#hasSeveralEndpoints = origins.length > 1;

    const logins = auth && new Logins(auth, settings.callTimeoutMs, this.closing);
    // A login has its own deadline, because several calls may be waiting for the same token.
    this.#tokens = new TokenCache(
      logins &&
        ((connection) =>
          logins.logIn((login) =>
            this.#internalCall(connection, AUTHENTICATE, login, undefined, settings.callTimeoutMs),
          )),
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

  /**
   * Makes a unary call. `onSend` is called before each attempt, with whether an earlier attempt may have been applied.
   */
  async call<Request, Response>(
    method: Method<Request, Response>,
    request: MessageInit<Request>,
    options: UnaryOptions = NO_OPTIONS,
    onSend?: (isOutcomeUnknown: boolean) => void,
  ): Promise<Response> {
    const frame = encode(method, request);
    const isRepeatable = isRead(method, request);
    const isAnyEndpoint = options.endpoint === undefined;
    const local = isAnyEndpoint && isRepeatable ? localReadOf(method, request) : undefined;
    if (local?.revision === 0) this.router?.disableLeaderRoute();
    const metadata = metadataOf(options.metadata);

    const call = this.#begin(options.deadlineMs ?? this.settings.callTimeoutMs, options.signal);
    const onProgress = onProgressOf(options);
    if (onProgress !== undefined) call.useIdleTimeout(onProgress);
    if (!this.#limiter.tryBeginCall() && !(await this.#limiter.wait(call))) {
      this.#pending.delete(call);
      const failure = call.interruption as CallFailure;
      throw tracedError(failure.grpcCode === GRPC_CODES.DEADLINE_EXCEEDED ? this.#limiter.refusal : failure, false);
    }

    const write = !isRepeatable && REQUEST_ID_PATHS.has(method.path) ? this.requestIds.begin() : undefined;
    const facts = this.#retryContextOf(options, isRepeatable, write);
    const onUnresponsive = isAnyEndpoint ? this.#failoverHandlerOf(facts, frame.length, options) : undefined;
    const router = isAnyEndpoint && write !== undefined ? this.router : undefined;
    /**
     * Id of the cluster that may have applied the write. After a restore, the same endpoints lead to a different
     * cluster.
     */
    let clusterId = 0n;

    try {
      for (;;) {
        try {
          const connection = this.#readyConnection(options) ?? (await this.#connect(call, options));
          if (!maySend(call, connection)) continue;

          const [requestId, isOutcomeUnknown] = [write?.requestId, write?.isOutcomeUnknown === true];
          onSend?.(isOutcomeUnknown);
          if (!isOutcomeUnknown) clusterId = this.highWater.highest?.clusterId ?? 0n;
          const hasRequestId = requestId !== undefined;
          const token = this.#tokens.current;
          const head = { path: method.path, metadata, token, limits: call, onUnresponsive, hasRequestId };
          const message = hasRequestId ? withRequestId(frame, requestId, isOutcomeUnknown ? clusterId : 0n) : frame;
          const send = (to: Connection): Promise<Response> => sendUnary(to, head, message, method.response);

          let response: Response | undefined;
          if (router !== undefined) {
            // Use the preferred endpoint instead of the leader if the write cannot be retried, so that it depends on
            // one member only, or if `metadata` may hold credentials, which the leader would verify again.
            const needsPreferred =
              write?.isDeduplicated !== true || metadata !== undefined || this.watches.mayOverlapWrite(method, request);
            response = await router.send(connection, call, needsPreferred, send);
            if (response === undefined) continue;
          } else {
            const sent = send(connection);
            response = await (local === undefined
              ? sent
              : this.#ensureMonotonicRead(sent, connection, head, method, local));
            connection.memberId = headerOf(response)?.memberId ?? connection.memberId;
            if (isAnyEndpoint && isRepeatable) this.#recordReadSource(connection);
          }

          if (isAnyEndpoint) this.highWater.observe(headerOf(response));
          this.hasReachedVoter ||= needsVoter(method, request);
          write?.succeeded();
          return response;
        } catch (error) {
          await this.#prepareRetry(call, options, error, facts);
        }
      }
    } catch (error) {
      const explained = explainDenial(error, this.user(metadata), request as object);
      throw write?.isDeduplicated === true ? tagAsDeduplicated(explained) : explained;
    } finally {
      write?.end();
      this.#pending.delete(call);
      this.#limiter.endCall();
    }
  }

  /**
   * Opens a stream. There are two timeouts: `openingMs` limits the time to open the stream, and `options.deadlineMs`
   * limits the whole call. Once the stream is open, errors are thrown when the caller reads from it.
   */
  async stream<Request, Response>(
    method: Method<Request, Response>,
    options: StreamOptions = NO_OPTIONS,
    openingMs: number = options.deadlineMs ?? this.settings.callTimeoutMs,
  ): Promise<ClientStream<Request, Response>> {
    const metadata = metadataOf(options.metadata);
    const limiter = options.isSubscription === true ? this.#subscriptions : this.#limiter;
    const call = this.#begin(openingMs, options.signal, limiter);
    limiter.beginStream();

    try {
      for (;;) {
        try {
          const connection = this.#readyConnection(options) ?? (await this.#connect(call, options));
          if (!maySend(call, connection)) continue;

          if (options.deadlineMs === undefined) call.deadlineMs = Infinity;
          const head = { path: method.path, metadata, token: this.#tokens.current, limits: call };
          const request = {
            ...head,
            onUnresponsive: options.onUnresponsive,
            isUrgent: options.isUrgent,
            isLongLived: true,
          };
          return this.#openStream(connection, method, request, call, this.#expectsVoter(options), limiter);
        } catch (error) {
          await this.#prepareRetry(call, options, error, this.#retryContextOf(options, true));
        }
      }
    } catch (error) {
      this.#endStream(call, limiter);
      throw error;
    }
  }

  /** Makes one attempt to open a stream on a dedicated connection, where it cannot queue behind other calls' data. */
  async dedicatedStream<Request, Response>(
    method: Method<Request, Response>,
    options: Pick<ClientCallOptions, 'metadata' | 'signal'>,
  ): Promise<ClientStream<Request, Response>> {
    const connection = await this.#endpoints.openDedicated();
    try {
      if (!this.#tokens.isUsable) await this.#tokens.fetch(connection);
      if (!connection.isOpen) throw notOpenFailure(connection);

      const call = this.#begin(Infinity, options.signal);
      this.#limiter.beginStream();
      const head = {
        path: method.path,
        metadata: metadataOf(options.metadata),
        token: this.#tokens.current,
        limits: call,
      };
      return this.#openStream(connection, method, head, call, true, this.#limiter);
    } finally {
      connection.retire();
    }
  }

  /**
   * Discards the cached auth token if the error says that it is invalid. Returns true if the call can be retried with a
   * new token.
   */
  discardInvalidToken({ refusal }: GrpcError): boolean {
    return this.#tokens.discardIfInvalid(refusal);
  }

  /** Tries each endpoint once, and rejects if none is reachable. See search.ts. */
  async searchOnce(): Promise<void> {
    const call = this.#begin(this.settings.callTimeoutMs, undefined);
    const found = await call.waitFor(this.#endpoints.any()).finally(() => this.#pending.delete(call));
    if (found === undefined) throw interruptionFailure(call);
  }

  /** Makes later calls fail over to another member, if `endpoint` is the current endpoint. */
  avoid(endpoint: string): void {
    const connection = this.#endpoints.ready(endpoint);
    if (connection !== undefined) void this.#endpoints.avoid(connection);
  }

  /**
   * Asks whether the cluster deduplicates retried writes. Concurrent callers share one request. `metadata` may hold
   * credentials.
   */
  detectFeatures(metadata?: ClientCallOptions['metadata']): Promise<void> {
    this.hasAskedForFeatures = true;
    this.#featureDetection ??= this.call(STATUS, { tickets: true }, metadata && { metadata })
      .catch(ignoreDenialOfEtcd)
      .then((status) => (status?.tickets ? this.requestIds.markSupported() : this.requestIds.markUnsupported()))
      .finally(() => {
        this.#featureDetection = undefined;
      });
    return this.#featureDetection;
  }

  /** Ends all calls. Resolves when every socket is closed and nothing keeps the process alive. Idempotent. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#closing.abort(new Error('the client was closed'));
    await Promise.all([this.#pending.close(this.closing.reason), this.#endpoints.close(), this.router?.close()]);
  }

  #begin(timeoutMs: number, signal: AbortSignal | undefined, limiter: ConcurrencyLimiter = this.#limiter): PendingCall {
    if (this.#isClosed) throw tracedError(unsentFailure(GRPC_CODES.CANCELED, 'the client is closed'), false);
    if (limiter.isFullOfStreams) {
      if (limiter === this.#limiter) this.#warnOfStreams();
      throw tracedError(limiter.refusal, false);
    }
    if (timeoutMs <= 0) {
      throw tracedError(unsentFailure(GRPC_CODES.DEADLINE_EXCEEDED, 'the deadline has passed'), false);
    }
    return this.#pending.add(timeoutMs, signal);
  }

  /** Locks and workers retry a refused call for ever, so the program would not see the error. */
  #warnOfStreams(): void {
    if (this.#hasWarnedOfStreams) return;
    this.#hasWarnedOfStreams = true;
    const problem = `watches and other streams take all ${this.settings.callsMax} calls of this client (callsMax)`;
    const effect =
      'so other calls fail, and locks and workers wait; watch a prefix instead of many keys, or raise callsMax';
    process.emitWarning(`${problem}, ${effect}`, { code: 'QUORATE_CONNECT' });
  }

  #endStream(call: PendingCall, limiter: ConcurrencyLimiter): void {
    this.#pending.delete(call);
    limiter.endStream();
  }

  #retryContextOf(
    { endpoint, isRepeatedByCaller = false }: UnaryOptions,
    isRepeatable: boolean,
    write?: DeduplicatedWrite,
  ): RetryContext {
    const expectsVoter = this.#expectsVoter(endpoint === undefined ? NO_OPTIONS : { endpoint });
    return { isRepeatable, isRepeatedByCaller, write, expectsVoter };
  }

  #failoverHandlerOf(facts: RetryContext, requestBytes: number, { metadata }: ClientCallOptions): OnUnresponsive {
    let hasMoved = false;
    const move = (attempt: GrpcCall): void => {
      // Fail a large request over only once. On a very slow link, every upload would look like an unresponsive member,
      // and none would finish.
      const mayBeUploading = hasMoved && attempt.stage === 'sent' && requestBytes > LARGE_REQUEST_BYTES;
      if (mayBeUploading || !mayAbandonMember(attempt.stage, facts)) return;
      hasMoved ||= attempt.stage === 'sent';
      abandonCall(attempt);
    };

    return (attempt) => {
      move(attempt);
      if (attempt.isOver || facts.write?.requestId === undefined || facts.write.isDeduplicated) return;
      // At its first write, the client does not know whether the cluster deduplicates retries. Ask a responsive member,
      // then decide again.
      this.detectFeatures(metadata).then(
        () => move(attempt),
        () => undefined,
      );
    };
  }

  #expectsVoter({ endpoint }: Pick<ClientCallOptions, 'endpoint'>): boolean {
    return endpoint === undefined && (this.#hasSeveralEndpoints || this.hasReachedVoter);
  }

  #recordReadSource(connection: Connection): void {
    const { memberId } = connection;
    if (this.readSource?.connection !== connection || this.readSource.memberId !== memberId) {
      this.readSource = { connection, memberId };
    }
  }

  /**
   * Returns the response to a serializable read. If the member lags behind a revision that the client has seen, repeats
   * the read linearizably.
   */
  async #ensureMonotonicRead<Request, Response>(
    sent: Promise<Response>,
    connection: Connection,
    head: GrpcRequest,
    method: Method<Request, Response>,
    read: LocalRead,
  ): Promise<Response> {
    const { highest } = this.highWater;
    if (highest === undefined) return await sent;

    try {
      const response = await sent;
      if (read.revision > 0 || !isBehind(headerOf(response), highest)) return response;
    } catch (error) {
      const isFuture = error instanceof UnaryAttemptFailure && refusalOf(error.failure) === 'FutureRevision';
      if (!isFuture || read.revision > highest.revision) throw error;
    }

    if (!connection.isOpen) throw notOpenFailure(connection);
    const fresh = await sendUnary(
      connection,
      head,
      encode(method, read.linearizable() as MessageInit<Request>),
      method.response,
    );
    this.highWater.reset(highest, headerOf(fresh));
    return fresh;
  }

  /** Resolves when the call may make its next attempt. Throws the call's error if the call must not be retried. */
  #prepareRetry(call: PendingCall, options: ClientCallOptions, error: unknown, facts: RetryContext): Promise<void> {
    if (!(error instanceof UnaryAttemptFailure)) throw error;
    const { connection } = error;
    const message = (connection === undefined && this.outageReason?.()) || error.failure.message;
    const failure = { ...error.failure, message, expectsVoter: this.#expectsVoter(options) };
    const own = tracedError(failure, facts.isRepeatable, connection?.origin);

    const isRenewed = call.tokenRenewals < TOKEN_RENEWALS_MAX && this.discardInvalidToken(own);
    if (isRenewed) call.tokenRenewals += 1;
    const { verdict, failure: whole } = isRenewed
      ? { verdict: 'resend', failure: preserveUnknownOutcome(facts.write, failure) }
      : decideRetry(failure, facts);
    const clientFailure = whole === failure ? own : tracedError(whole, false, connection?.origin);

    // After a timeout, switch endpoints for the next call, because the member may still be unresponsive.
    const timedOut = failure.grpcCode === GRPC_CODES.DEADLINE_EXCEEDED;
    const failedOver =
      connection && (timedOut || shouldTryOtherMember(failure, facts)) ? this.#endpoints.avoid(connection) : undefined;

    // If the deadline passes before a retry is sent, report the previous attempt's error, which is more useful. A
    // backoff does the same.
    if (timedOut && failure.stage === 'unsent' && call.lastError !== undefined) throw call.lastError;
    if (verdict === 'fail' || verdict === 'unknown') throw clientFailure;
    // The server refused only the request id. That does not concern the caller, so resend without recording it as the
    // last error.
    if (verdict === 'resend' && !isRenewed) return Promise.resolve();

    call.backoff ??= this.backoff();
    const backoffMs = isRenewed ? 0 : call.backoff.nextMs(connection === undefined || options.endpoint !== undefined);
    // A write with an unknown outcome ignores `retry-after`, which is rounded up. Retrying sooner may settle the
    // outcome before the deadline.
    const askedMs =
      failedOver === undefined && facts.write?.isOutcomeUnknown !== true ? failure.retryAfterMs : undefined;
    const pauseMs = askedMs ?? backoffMs;
    if (pauseMs >= call.deadlineMs - performance.now()) throw clientFailure;
    return call.pause(pauseMs, clientFailure, failedOver);
  }

  /** Returns an open connection, or undefined if the call must first wait for a connection or an auth token. */
  #readyConnection({ endpoint }: ClientCallOptions): Connection | undefined {
    return this.#tokens.isUsable ? this.#endpoints.ready(endpoint) : undefined;
  }

  /** Waits for a connection and a token. */
  async #connect(call: PendingCall, options: ClientCallOptions): Promise<Connection> {
    const { endpoint } = options;
    const opening = endpoint === undefined ? this.#endpoints.any() : this.#endpoints.one(endpoint);
    const connection = await call.waitFor(opening).catch((error: unknown) => {
      throw new UnaryAttemptFailure(unsentFailure(GRPC_CODES.UNAVAILABLE, messageOf(error), error), undefined);
    });
    if (connection === undefined) throw interruptionFailure(call);

    if (this.#tokens.isUsable) return connection;
    if (!maySend(call, connection)) return await this.#connect(call, options);

    try {
      await call.waitFor(this.#tokens.fetch(connection));
    } catch (error) {
      if (!(error instanceof UnaryAttemptFailure)) throw error;
      const { failure } = error;
      // The token request failed, so the call that needed the token was never sent and cannot have been applied.
      throw new UnaryAttemptFailure(
        { ...failure, stage: failure.stage === 'answered' ? 'answered' : 'unsent' },
        error.connection,
      );
    }
    return connection;
  }

  #status(connection: Connection): Promise<StatusResponse> {
    return this.#internalCall(connection, STATUS, {}, this.#tokens.current, this.settings.connectTimeoutMs);
  }

  #statusForRoute(connection: Connection): Promise<StatusResponse | undefined> {
    return this.#status(connection).catch((error: unknown) => {
      if (error instanceof UnaryAttemptFailure) {
        this.#tokens.refresh(refusalOf(error.failure), () => this.#readyConnection(NO_OPTIONS));
      }
      return undefined;
    });
  }

  async #probe(connection: Connection): Promise<boolean> {
    try {
      const { header } = await this.#status(connection);
      connection.memberId = header?.memberId;
      return true;
    } catch (error) {
      // A member that only rejects the auth token, or denies permission, is healthy.
      const failure = error instanceof UnaryAttemptFailure ? error.failure : undefined;
      return failure?.stage === 'answered' && !shouldTryOtherMember(failure, this.#retryContextOf(NO_OPTIONS, true));
    }
  }

  /** Makes one attempt at an internal request: a login or a status request. */
  async #internalCall<Request, Response>(
    connection: Connection,
    method: Method<Request, Response>,
    request: MessageInit<Request>,
    token: Token,
    timeoutMs: number,
  ): Promise<Response> {
    if (!connection.isOpen) throw notOpenFailure(connection);

    const call = this.#pending.add(timeoutMs, undefined);
    try {
      const head = { path: method.path, metadata: undefined, token, limits: call, onUnresponsive: abandonCall };
      return await sendUnary(connection, head, encode(method, request), method.response);
    } finally {
      this.#pending.delete(call);
    }
  }

  #openStream<Request, Response>(
    connection: Connection,
    method: Method<Request, Response>,
    head: GrpcRequest,
    call: PendingCall,
    expectsVoter: boolean,
    limiter: ConcurrencyLimiter,
  ): ClientStream<Request, Response> {
    return new ClientStream(connection, head, {
      request: method.request,
      response: method.response,
      isRead: isRead(method, {}),
      expectsVoter,
      onClose: (failure) => {
        this.#endStream(call, limiter);
        if (failure === undefined) return;
        this.#tokens.discardIfInvalid(refusalOf(failure));
        if (shouldTryOtherMember(failure, this.#retryContextOf(NO_OPTIONS, true))) {
          void this.#endpoints.avoid(connection);
        }
      },
    });
  }
}

/**
 * Throws a failure that marks the request as unsent if the call was interrupted, or if the connection has closed in the
 * meantime. Returns false if other calls have filled the connection with streams, so that the call must connect again.
 */
function maySend(call: PendingCall, connection: Connection): boolean {
  if (call.interruption !== undefined) throw interruptionFailure(call);
  if (connection.isOpen) return true;
  if (connection.isSaturated) return false;
  throw notOpenFailure(connection);
}

function notOpenFailure(connection: Connection): UnaryAttemptFailure {
  return new UnaryAttemptFailure(unsentFailure(GRPC_CODES.UNAVAILABLE, 'the connection is not open'), connection);
}

/** Returns the failure of a call that was interrupted before it was sent. */
function interruptionFailure(call: PendingCall): UnaryAttemptFailure {
  const failure = call.interruption as CallFailure;
  const isLate = failure.grpcCode === GRPC_CODES.DEADLINE_EXCEEDED;
  return new UnaryAttemptFailure(
    isLate ? { ...failure, message: 'no connection was established before the deadline' } : failure,
    undefined,
  );
}

function unsentFailure(grpcCode: number, message: string, cause?: unknown): CallFailure {
  return { grpcCode, message, stage: 'unsent', cause };
}

function encode<Request>(method: Method<Request, unknown>, request: MessageInit<Request>): Uint8Array {
  try {
    return frameOf(method.request, request);
  } catch (error) {
    throw invalid(messageOf(error), error);
  }
}
