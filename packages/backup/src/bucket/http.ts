/**
 * One HTTP request with bounded time and size. It uses node:http, because fetch() takes no CA and follows redirects.
 */
import { once } from 'node:events';
import { Agent, type IncomingHttpHeaders, type IncomingMessage, request } from 'node:http';
import { Agent as SecureAgent, request as secureRequest } from 'node:https';

/**
 * A request's total time limit, as a multiple of its idle timeout, so that a trickle of bytes cannot keep it open for
 * ever.
 */
const TOTAL_TIMEOUT_FACTOR = 30;
const ERROR_BYTES_MAX = 64 * 1024;
/** Connections are dropped before servers drop them. An idle connection does not keep the process alive. */
const AGENT_OPTIONS = { keepAlive: true, timeout: 4000 };
const HTTP_AGENT = new Agent(AGENT_OPTIONS);
const HTTPS_AGENT = new SecureAgent(AGENT_OPTIONS);

export interface BucketRequest {
  readonly method: string;
  readonly url: URL;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Uint8Array | undefined;
  readonly ca: string | undefined;
  /** The limit for the body of a successful response. */
  readonly bytesMax: number;
  /** Milliseconds without any progress after which the request fails. */
  readonly timeoutMs: number;
  readonly signal: AbortSignal | undefined;
}

export interface BucketResponse {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  /** Undefined if the body exceeds its limit. */
  readonly body: Buffer | undefined;
}

async function readBody(response: IncomingMessage, bytesMax: number): Promise<Buffer | undefined> {
  const contentLength = Number(response.headers['content-length'] ?? 0);
  if (contentLength > bytesMax) return void response.destroy();
  // With a known length, each piece is copied as it arrives, and no long copy holds up the event loop.
  const whole = contentLength > 0 ? Buffer.allocUnsafeSlow(contentLength) : undefined;
  const pieces: Buffer[] = [];
  let bytes = 0;
  for await (const piece of response as AsyncIterable<Buffer>) {
    if (bytes + piece.length > bytesMax) return undefined;
    if (whole === undefined) pieces.push(piece);
    else whole.set(piece, bytes);
    bytes += piece.length;
  }
  return whole?.subarray(0, bytes) ?? Buffer.concat(pieces);
}

export async function send(options: BucketRequest): Promise<BucketResponse> {
  const { method, url, headers, body, ca, timeoutMs, signal } = options;
  const common = { method, headers, timeout: timeoutMs, signal };
  const outgoing =
    url.protocol === 'https:'
      ? secureRequest(url, { ...common, agent: HTTPS_AGENT, ca })
      : request(url, { ...common, agent: HTTP_AGENT });

  let timeout: Error | undefined;
  const giveUp = (problem: string): void => {
    timeout = new Error(problem);
    outgoing.destroy(timeout);
  };
  const totalMs = timeoutMs * TOTAL_TIMEOUT_FACTOR;
  const deadline = setTimeout(giveUp, totalMs, `the request did not finish within ${totalMs} ms`);
  outgoing.on('timeout', () => giveUp(`no response for ${timeoutMs} ms`));
  // An error after the response has begun reaches the reader of the body too.
  outgoing.on('error', () => undefined);

  try {
    const [response] = (await once(outgoing.end(body), 'response')) as [IncomingMessage];
    const status = response.statusCode ?? 0;
    const bytesMax = status === 200 ? options.bytesMax : ERROR_BYTES_MAX;
    // The length in a response to HEAD is the file's, and no body follows.
    if (method === 'HEAD') delete response.headers['content-length'];
    const received = await readBody(response, bytesMax);

    // A server may refuse a request before it has read the body.
    if (!outgoing.writableFinished) outgoing.destroy();
    return { status, headers: response.headers, body: received };
  } catch (error) {
    throw timeout ?? error;
  } finally {
    clearTimeout(deadline);
  }
}
