/**
 * A gRPC call on an HTTP/2 stream. The call sends frames, receives messages and always ends with exactly one status.
 *
 * A failed call counts as unsent, and is safe to retry, in three cases:
 *
 * - None of the call's data was written.
 * - The server refused the stream.
 * - The server sent a GOAWAY saying that it will not process the stream (RFC 9113 section 8.7).
 */
import { type ClientHttp2Stream, constants, type IncomingHttpHeaders } from 'node:http2';
import { GRPC_CODES } from '@quorate/proto';
import type { CallFailure } from '../common/errors.js';
import type { Connection } from './connection.js';
import { FrameError, FrameReader } from './framing.js';
import { afterReading } from './patience.js';
import type { Request } from './session.js';

export interface GrpcCallOptions {
  readonly path: string;
  readonly metadata: Readonly<Record<string, string>>;
  /** Timeout in milliseconds, or undefined for none. */
  readonly timeoutMs: number | undefined;
  readonly messageBytesMax: number;
  /** Returns whether the call has been canceled. Checked just before the call's data is sent. */
  readonly isCanceled: () => boolean;
}

export interface GrpcCallOwner {
  /** Called for each received message. The callee may keep `bytes`. */
  message(bytes: Uint8Array): void;
  /** Called once, at the end. `failure` is undefined if the call succeeded. */
  end(failure: CallFailure | undefined): void;
}

/** Matches metadata keys that are reserved for gRPC and HTTP. */
const RESERVED = /^(?::|grpc-|te$|content-type$|connection$)/;

export class GrpcCall {
  readonly #request: Request;
  readonly #stream: ClientHttp2Stream;
  readonly #owner: GrpcCallOwner;
  readonly #frames: FrameReader;
  #stopTimer: (() => void) | undefined;
  #status: { readonly code: number; readonly message: string } | undefined;
  #problem: CallFailure | undefined;
  #isOver = false;

  /** Starts the call. Throws if the connection is not open. */
  constructor(connection: Connection, options: GrpcCallOptions, owner: GrpcCallOwner) {
    this.#owner = owner;
    this.#frames = new FrameReader(options.messageBytesMax);
    this.#request = connection.request(headersOf(options), options.isCanceled);
    const { stream } = this.#request;
    this.#stream = stream;
    stream.on('response', (headers) => this.#onResponse(headers));
    stream.on('trailers', (trailers) => this.#readStatus(trailers));
    stream.on('data', (chunk: Buffer) => this.#onData(chunk));
    stream.on('error', (error: Error) => {
      this.#problem ??= this.#lost(error.message, error);
    });
    stream.once('close', () => this.#onClose());
    const { timeoutMs } = options;
    if (timeoutMs !== undefined) {
      const message = `no response within ${Math.ceil(timeoutMs)} ms`;
      this.#stopTimer = afterReading(timeoutMs, () => this.cancel(GRPC_CODES.DEADLINE_EXCEEDED, message));
    }
  }

  /** Sends a frame. Returns false if the caller should wait for onDrain(). */
  send(frame: Uint8Array): boolean {
    return this.#stream.destroyed || this.#stream.writableEnded || this.#stream.write(frame);
  }

  onDrain(listener: () => void): void {
    this.#stream.on('drain', listener);
  }

  /** Ends this side of the stream, after an optional last frame. Responses may still arrive. */
  halfClose(frame?: Uint8Array): void {
    if (this.#stream.destroyed || this.#stream.writableEnded) return;
    if (frame === undefined) this.#stream.end();
    else this.#stream.end(frame);
  }

  /** Cancels the call locally and on the server. Drops received messages that have not been delivered yet. */
  cancel(grpcCode: number, message: string, cause?: unknown): void {
    if (this.#isOver) return;
    // Close the stream first. Closing flushes any buffered data, which can change whether #stage() reports the request as sent.
    this.#stream.close(constants.NGHTTP2_CANCEL);
    this.#problem = { grpcCode, message, stage: this.#stage(), cause };
    this.#finish();
  }

  pause(): void {
    this.#stream.pause();
  }

  resume(): void {
    this.#stream.resume();
  }

  #onResponse(headers: IncomingHttpHeaders & { readonly ':status'?: number | undefined }): void {
    const status = headers[':status'] ?? 0;
    if (headers['grpc-status'] !== undefined) {
      this.#readStatus(headers);
      // The server has sent its final status and reads no more of the request. Destroy the stream, or the rest of the request would wait
      // forever for flow-control credit.
      if (!this.#stream.writableFinished) this.#stream.destroy();
    } else if (status !== 200 || !String(headers['content-type']).startsWith('application/grpc')) {
      const code = CODES_BY_HTTP_STATUS.get(status) ?? GRPC_CODES.UNKNOWN;
      this.#status = { code, message: `HTTP status ${status} instead of a gRPC response` };
      this.#stream.close(constants.NGHTTP2_CANCEL);
    }
  }

  #readStatus(headers: IncomingHttpHeaders): void {
    const code = Number(headers['grpc-status'] ?? GRPC_CODES.UNKNOWN);
    this.#status = { code, message: decodeMessage(String(headers['grpc-message'] ?? '')) };
  }

  #onData(chunk: Uint8Array): void {
    if (this.#isOver) return;
    try {
      this.#frames.push(chunk, (message) => {
        if (!this.#isOver) this.#owner.message(message);
      });
    } catch (error) {
      if (!(error instanceof FrameError)) throw error;
      this.cancel(GRPC_CODES.RESOURCE_EXHAUSTED, error.message);
    }
  }

  #onClose(): void {
    const status = this.#status;
    if (status === undefined) {
      this.#problem ??= this.#lost('the stream ended without a status', undefined);
    } else if (status.code !== GRPC_CODES.OK) {
      this.#problem = { grpcCode: status.code, message: status.message, stage: 'answered' };
    } else if (!this.#frames.isEmpty) {
      this.#problem = { grpcCode: GRPC_CODES.INTERNAL, message: 'the response ended within a message', stage: 'sent' };
    } else {
      // Ignore any stream reset, because the server has already sent its status. A server may reset the stream at that point just to stop
      // the client's upload.
      this.#problem = undefined;
    }
    this.#finish();
  }

  #lost(message: string, cause: unknown): CallFailure {
    return { grpcCode: GRPC_CODES.UNAVAILABLE, message: `connection lost: ${message}`, stage: this.#stage(), cause };
  }

  #stage(): 'unsent' | 'sent' {
    const isRefused = this.#stream.rstCode === constants.NGHTTP2_REFUSED_STREAM;
    return isRefused || !this.#request.hasLeft ? 'unsent' : 'sent';
  }

  #finish(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#stopTimer?.();
    this.#owner.end(this.#problem);
  }
}

/** Maps HTTP statuses to gRPC status codes, as specified in gRPC's http-grpc-status-mapping.md. */
const CODES_BY_HTTP_STATUS: ReadonlyMap<number, number> = new Map([
  [400, GRPC_CODES.INTERNAL],
  [401, GRPC_CODES.UNAUTHENTICATED],
  [403, GRPC_CODES.PERMISSION_DENIED],
  [404, GRPC_CODES.UNIMPLEMENTED],
  [429, GRPC_CODES.UNAVAILABLE],
  [502, GRPC_CODES.UNAVAILABLE],
  [503, GRPC_CODES.UNAVAILABLE],
  [504, GRPC_CODES.UNAVAILABLE],
]);

function headersOf({ path, metadata, timeoutMs }: GrpcCallOptions): Record<string, string> {
  const own = Object.entries(metadata).map(([name, value]) => [name.toLowerCase(), value] as const);
  return {
    ...Object.fromEntries(own.filter(([name]) => !RESERVED.test(name))),
    ':method': 'POST',
    ':path': path,
    'content-type': 'application/grpc',
    te: 'trailers',
    ...(timeoutMs === undefined ? {} : { 'grpc-timeout': grpcTimeout(timeoutMs) }),
  };
}

/** Returns the timeout in gRPC's format, which has at most eight digits and a unit. */
function grpcTimeout(timeoutMs: number): string {
  const wholeMs = Math.max(1, Math.ceil(timeoutMs));
  return wholeMs < 100_000_000 ? `${wholeMs}m` : `${Math.ceil(wholeMs / 1000)}S`;
}

/** Decodes percent-encoded UTF-8. Returns malformed input unchanged. */
function decodeMessage(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}
