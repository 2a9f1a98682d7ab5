/**
 * A guest is a store whose member is run by another store, the host. Besides its client's connection, a guest keeps an
 * idle connection to the host. The kernel closes that connection when the host dies, so no timeout has to guess at the
 * host's death.
 */
import { connect, type Socket } from 'node:net';
import { onAbort } from '@quorate/api';
import { StoreError } from '@quorate/member';
import type { Greeting } from './options.js';
import type { SocketFile } from './socket-file.js';

/** The first byte that a guest sends. A gRPC connection begins with another byte. */
export const HELLO: number = 0x0a;
/** The second byte of a guest that never takes over. Other guests send only HELLO. */
export const NEVER_HOSTS: number = 0x01;

export class Guest {
  readonly greeting: Greeting;
  /**
   * Resolves when the host has gone, or after close(). A host that stops with an error of the disk sends that error
   * after its greeting.
   */
  readonly ended: Promise<Error | undefined>;
  readonly #socket: Socket;

  private constructor(socket: Socket, greeting: Greeting, ended: Guest['ended']) {
    this.#socket = socket;
    this.greeting = greeting;
    this.ended = ended;
  }

  /**
   * Attaches to the host. Resolves with undefined if no host listens, or if the signal is aborted before the host
   * responds.
   */
  static attach(file: SocketFile, signal: AbortSignal, mayHost: boolean): Promise<Guest | undefined> {
    return new Promise((resolve, reject) => {
      const socket = connect({ path: file.address });
      let text = '';
      const ended = new Promise((closed) => void socket.once('close', closed)).then(() => {
        const message = text.slice(text.indexOf('\n') + 1);
        return message === '' ? undefined : new Error(message);
      });

      socket.setEncoding('utf8').on('data', (more: string) => {
        text += more;
        if (!text.endsWith('\n')) return;
        removeAbortListener();
        const greeting = parseGreeting(text);
        if (greeting === undefined) socket.destroy();
        else resolve(new Guest(socket, greeting, ended));
      });
      // After any other error, the directory's lock shows whether there is a host.
      socket.on('error', (error: NodeJS.ErrnoException) => {
        if (error.code === 'EACCES') reject(permissionError(file, error));
      });

      socket.write(Uint8Array.from(mayHost ? [HELLO] : [HELLO, NEVER_HOSTS]));
      const removeAbortListener = onAbort(signal, () => socket.destroy());
      void ended.then(() => {
        removeAbortListener();
        resolve(undefined);
      });
    });
  }

  async close(): Promise<void> {
    this.#socket.destroy();
    await this.ended;
  }
}

function parseGreeting(text: string): Greeting | undefined {
  try {
    return (JSON.parse(text) as Greeting | null) ?? undefined;
  } catch {
    return undefined;
  }
}

function permissionError({ folder }: SocketFile, cause: Error): StoreError {
  const message = `${folder} belongs to another user: run all processes that share a directory as one user`;
  return new StoreError('permission-denied', 'rejected', message, { cause });
}
