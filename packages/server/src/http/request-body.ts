/** Reads or discards the body of a request, for the HTTP API, the JSON gateway and the web page. */
import type { IncomingMessage, ServerResponse } from 'node:http';
import { GatheredBytes } from './gathered-bytes.js';
import { reservationOf } from './reservations.js';

/**
 * Time limit for discarding the body of a rejected request. Closing at once would reset the connection, and lose the
 * response.
 */
export const LINGER_MS = 1000;

export type Body = Buffer | 'too-large' | 'too-slow';

export function declaredBytesOf({ headers }: IncomingMessage): number {
  return Number(headers['content-length'] ?? 0);
}

/**
 * Reads a body within the limits and the memory budget. Calls `done` once, unless the request is evicted, the response
 * closes or the returned function is called first. The request's reservation stays `waiting`, and so evictable, until
 * the caller changes its state.
 */
export function readBody(
  incoming: IncomingMessage,
  outgoing: ServerResponse,
  { bytesMax, timeoutMs }: { readonly bytesMax: number; readonly timeoutMs?: number },
  done: (body: Body) => void,
): () => void {
  if (declaredBytesOf(incoming) > bytesMax) {
    done('too-large');
    return () => {};
  }

  const reservation = reservationOf(incoming);
  const gathered = new GatheredBytes();
  const stop = (): void => {
    clearTimeout(timer);
    incoming.off('data', onData).off('end', onEnd);
    outgoing.off('close', stop);
    // Drop the buffered bytes, because the caller may keep this closure alive.
    gathered.take();
  };
  const finish = (body: Body): void => {
    stop();
    done(body);
  };

  const onData = (chunk: Buffer): void => {
    if (gathered.length + chunk.length > bytesMax) finish('too-large');
    else if (reservation?.keep(gathered.length + chunk.length) === false) stop();
    else gathered.push(chunk);
  };
  const onEnd = (): void => finish(gathered.take());

  const timer = timeoutMs === undefined ? undefined : setTimeout(() => finish('too-slow'), timeoutMs);
  reservation?.enter('waiting');
  outgoing.once('close', stop);
  incoming.on('data', onData).once('end', onEnd);
  return stop;
}

/**
 * Discards the rest of a body before its connection closes. Calls `close` once: at the body's end, after `bytesMax` or
 * LINGER_MS, or when the returned function is called.
 */
export function discardBody(incoming: IncomingMessage, bytesMax: number, close: () => void): () => void {
  let bytes = 0;
  let isFinished = false;
  const finish = (): void => {
    if (isFinished) return;
    isFinished = true;
    clearTimeout(timer);
    close();
  };

  const timer = setTimeout(finish, LINGER_MS).unref();
  incoming.on('data', (chunk: Buffer) => {
    bytes += chunk.length;
    if (bytes > bytesMax) finish();
  });
  incoming.once('end', finish).once('close', finish).resume();
  return finish;
}

/**
 * Closes the connection if a body that nobody reads is still arriving after `timeoutMs`. node:http would discard it for
 * ever.
 */
export function limitUnreadBody(incoming: IncomingMessage, timeoutMs: number): void {
  if (incoming.complete) return;
  const timer = setTimeout(() => void (incoming.complete || incoming.socket.destroy()), timeoutMs).unref();
  incoming.once('close', () => clearTimeout(timer));
}
