/** Detects the protocol of a connection, so that one port serves HTTP/1.1, HTTP/2 and TLS. */
import type { Socket } from 'node:net';
import { throttledStep } from './input-throttle.js';

/** The beginning of HTTP/2's preface (RFC 9113 3.4). No HTTP/1.1 request starts with these bytes. */
const PREFACE_START = Buffer.from('PRI ', 'latin1');
/** The first byte of a TLS connection, which is the record type for a handshake (RFC 8446 5.1). */
const TLS_HANDSHAKE = 0x16;

export type Protocol = 'http1' | 'http2' | 'tls';

/**
 * Calls `onDetected` with the protocol and the bytes read so far. Closes the socket if the protocol is still unknown
 * after `timeoutMs`.
 */
export function detectProtocol(
  socket: Socket,
  timeoutMs: number,
  onDetected: (protocol: Protocol, head: Buffer) => void,
): void {
  let head: Buffer = Buffer.alloc(0);

  const cleanUp = (): void => {
    clearTimeout(timer);
    socket.off('readable', read);
    socket.off('end', hangUp);
    socket.off('error', cleanUp);
    socket.off('close', cleanUp);
  };
  const hangUp = (): void => socket.destroySoon();

  const read = throttledStep(socket, () => {
    const chunk = socket.read() as Buffer | null;
    if (chunk === null) return;
    head = head.length === 0 ? chunk : Buffer.concat([head, chunk]);
    const start = head.subarray(0, PREFACE_START.length);
    const isHttp2 = start.equals(PREFACE_START.subarray(0, start.length));
    if (isHttp2 && start.length < PREFACE_START.length) return;

    cleanUp();
    onDetected(isHttp2 ? 'http2' : head[0] === TLS_HANDSHAKE ? 'tls' : 'http1', head);
  });

  // Unread bytes mean that the client has sent in time, and waits behind a burst.
  const timer: NodeJS.Timeout = setTimeout(() => {
    if (socket.readableLength > 0) timer.refresh();
    else socket.destroy();
  }, timeoutMs);
  socket.on('readable', read);
  socket.on('end', hangUp);
  socket.on('error', cleanUp);
  socket.on('close', cleanUp);
}
