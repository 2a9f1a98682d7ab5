/**
 * Serves a loaded copy to this process alone, as the host of a shared directory serves its store. The commands so run
 * their usual code.
 */
import type { Socket } from 'node:net';
import { Duplex } from 'node:stream';
import { systemClock } from '@quorate/api';
import { Standalone } from '@quorate/member/serving';
import { inProcessServers } from '@quorate/runtime/in-process';
import { socketEndpoint } from '@quorate/server/common';
import { TrustedEndpoint } from '@quorate/server/etcd/transport/trusted-endpoint';
import { TrustedHttpServer } from '@quorate/server/ui/trusted-http';
import { type CliIo, faultPrinter } from '../common/io.js';
import type { ServedCopy } from '../connection/client-command.js';
import type { LoadedCopy } from './load.js';

const SOCKET_NAME = 'offline';
/** The services derive their timeouts from this. A copy has no elections. */
const ELECTION_MS = 1_000;

export function serveCopy(io: CliIo, { state, about }: LoadedCopy): ServedCopy {
  const onFault = faultPrinter(io);
  const member = Standalone.readOnly(state, onFault);
  const grpc = new TrustedEndpoint(member, { electionMs: ELECTION_MS, onFault });
  let http: TrustedHttpServer | undefined;

  inProcessServers.set(SOCKET_NAME, (protocol) => {
    const [near, far] = MemorySocket.pair();
    if (protocol === 'grpc') grpc.accept(far, Buffer.alloc(0));
    else (http ??= new TrustedHttpServer(member, onFault)).accept(far);
    return near;
  });

  // A job's wait and a schedule's next run count from the copy's time, in every store of this process.
  const { writtenMs } = about;
  if (writtenMs !== undefined) systemClock.dateMs = () => writtenMs;
  const { epochMs, timeMs } = state.store;
  return { endpoint: socketEndpoint(SOCKET_NAME), about, leaseDateMs: epochMs === 0 ? undefined : epochMs + timeMs };
}

/** One end of a connection, with the methods of a socket that our clients and servers use. */
class MemorySocket extends Duplex {
  #peer: MemorySocket = this;

  static pair(): readonly [Socket, Socket] {
    const [near, far] = [new MemorySocket({ allowHalfOpen: false }), new MemorySocket({ allowHalfOpen: false })];
    [near.#peer, far.#peer] = [far, near];
    setImmediate(() => near.emit('connect'));
    return [near, far] as Duplex[] as [Socket, Socket];
  }

  override _read(): void {}

  // The writer may reuse its buffer, and expects no response during the call.
  override _write(chunk: Buffer, _encoding: string, done: () => void): void {
    setImmediate((copy) => this.#peer.push(copy), Buffer.from(chunk));
    done();
  }

  override _final(done: () => void): void {
    setImmediate(() => this.#peer.push(null));
    done();
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this._final(() => done(error));
  }

  setNoDelay(): void {}
  ref(): void {}
  unref(): void {}
}
