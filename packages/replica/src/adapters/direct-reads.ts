/**
 * Lets a socket emit the data that it receives without going through its read buffer.
 *
 * For each chunk, a Node.js stream updates its buffer state and schedules a process.nextTick() to ask for more data. A flowing socket needs
 * neither, because it reads on until push() returns false. With one small message per chunk, the stream costs as much as the message.
 */
import { Readable } from 'node:stream';

/** The part of a socket that readDirectly() changes. Packages without Node's types see this declaration too. */
export interface Pushable {
  push(chunk: unknown): boolean;
}

/** The socket must not have an encoding. While the socket is paused, its read buffer and backpressure work as usual. */
export function readDirectly(socket: Pushable): void {
  socket.push = push;
}

function push(this: Readable, chunk: unknown): boolean {
  if (chunk === null || this.readableFlowing !== true || this.readableLength > 0) {
    return Readable.prototype.push.call(this, chunk);
  }
  this.emit('data', chunk);
  return true;
}
