/** Notifies a request that its client has closed the sending side of the connection. */
import type { Socket } from 'node:net';

/**
 * Calls `listener` asynchronously, even if the input has ended already: a pipelined request may begin long after that
 * event. Returns a function that removes the listener.
 */
export function onInputEnd(socket: Socket, listener: () => void): () => void {
  if (socket.readableEnded) {
    const immediate = setImmediate(listener);
    return () => clearImmediate(immediate);
  }
  socket.once('end', listener);
  return () => void socket.off('end', listener);
}
