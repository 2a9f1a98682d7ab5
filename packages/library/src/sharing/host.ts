/**
 * The host is the store that has locked a shared data directory. It runs the member, and serves all stores and commands
 * at the socket.
 */

import { once } from 'node:events';
import { createServer, type Server, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { type BackupStatus, type OpenOptions, StoreError } from '@quorate/member';
import { deferredErrorHandler, servedExecutor } from '@quorate/member/serving';
import {
  type HostCallbacks,
  memberSettings,
  open as openMember,
  unusableDirectoryError,
} from '@quorate/member/starting';
import { TrustedEndpoint } from '@quorate/server/etcd/transport/trusted-endpoint';
import type { TrustedHttpServer } from '@quorate/server/ui/trusted-http';
import { HELLO, NEVER_HOSTS } from './guest.js';
import { greetingOf } from './options.js';
import type { SocketFile } from './socket-file.js';

type Member = Awaited<ReturnType<typeof openMember>>;

/** Milliseconds for which a closing host waits for the calls of a guest. The other guests have no host meanwhile. */
const GRACE_MS = 1_000;

/** Milliseconds between two checks that the socket is still there. */
const SOCKET_CHECK_INTERVAL_MS = 1_000;

/** Matches the start of an HTTP/1 request. A gRPC (HTTP/2) connection starts with `PRI`. */
const HTTP_1 = /^(?:GET|POST|PUT|DELETE) /;

/** Milliseconds that a closing member gets for its last upload. */
const CLOSE_MS = 5_000;

const VERSION_WAIT_MS = 2_000;
const VERSION_POLL_MS = 5;

export class Host {
  /**
   * Resolves when the directory is unlocked: with undefined after close(), with an error if the member stopped by
   * itself.
   */
  readonly ended: Promise<Error | undefined>;
  readonly #member: Member;
  readonly #file: SocketFile;
  readonly #endpoint: TrustedEndpoint;
  readonly #greeting: string;
  readonly #server: Server = createServer((socket) => this.#accept(socket));
  /** The connections that do not belong to the gRPC server. */
  readonly #sockets = new Set<Socket>();
  /** The idle connections of guests, among #sockets, and whether each guest may take over. */
  readonly #guests = new WeakMap<Socket, boolean>();
  #socketCheckTimer: NodeJS.Timeout | undefined;
  readonly #onFault: (error: unknown) => void;
  /** The HTTP handler, loaded at the first HTTP request, because most hosts never get one. */
  #http: Promise<TrustedHttpServer> | undefined;
  #stoppedServing: Promise<void> | undefined;

  private constructor(member: Member, options: OpenOptions, file: SocketFile) {
    const { electionMs, onFault } = memberSettings(options);
    this.#member = member;
    this.#file = file;
    this.#onFault = deferredErrorHandler(onFault);
    this.#endpoint = new TrustedEndpoint(member, { electionMs, onFault: this.#onFault });
    this.#greeting = `${JSON.stringify(greetingOf(options))}\n`;

    // Ignore a failure to accept a connection, for example for lack of file descriptors. The guest connects again.
    this.#server.on('error', () => {});
    member.executor.onStop(() => void this.#stopServing());

    // Disconnect the guests only once the member has stopped, because none could lock the directory and take over
    // earlier.
    this.ended = member.stopped.then(async (error) => {
      // Forward a disk error to the guests: it affects every process, and may explain how to recover the data.
      const isDiskError = error instanceof StoreError && error.code === 'disk';
      for (const socket of this.#sockets) {
        if (isDiskError && this.#guests.has(socket)) socket.write(error.message);
        socket.destroy();
      }
      await this.#stopServing();
      return error;
    });
  }

  /** Opens the member. Rejects like open() if the directory is in use. */
  static async start(options: OpenOptions, file: SocketFile): Promise<Host> {
    const callbacks: HostCallbacks = { hasSuccessor: () => host.#hasSuccessor };
    const host: Host = new Host(await openMember({ ...options, ...callbacks }, { mayAttach: true }), options, file);
    try {
      await host.#awaitVersion(memberSettings(options).clusterVersionMax);
      await host.#listen();
      if (host.#stoppedServing === undefined) {
        host.#socketCheckTimer = setInterval(() => host.#restoreSocket(), SOCKET_CHECK_INTERVAL_MS).unref();
      }
      return host;
    } catch (error) {
      await host.close();
      throw unusableDirectoryError(error);
    }
  }

  get backupStatus(): BackupStatus | undefined {
    return this.#member.cluster.status().backup;
  }

  get #hasSuccessor(): boolean {
    return [...this.#sockets].some((socket) => this.#guests.get(socket));
  }

  /** `timeoutMs` can only lengthen the member's time, and only while no guest waits to take over. */
  async close(timeoutMs?: number): Promise<void> {
    await this.#stopServing();
    const wantedMs = timeoutMs ?? servedExecutor(this.#member.executor).lastUploadMs?.() ?? 0;
    await this.#member.close({ timeoutMs: Math.max(CLOSE_MS, this.#hasSuccessor ? 0 : wantedMs) });
    await this.ended;
  }

  /**
   * Waits until a new directory has its cluster version. Before that, writes carry no request id, so they could not be
   * retried if this host died.
   */
  async #awaitVersion(version: number): Promise<void> {
    for (let waitedMs = 0; waitedMs < VERSION_WAIT_MS; waitedMs += VERSION_POLL_MS) {
      const { clusterVersion = 0, members } = this.#member.cluster.status();
      if (clusterVersion >= version || members.length > 1) return;
      await sleep(VERSION_POLL_MS);
    }
  }

  async #listen(): Promise<void> {
    this.#file.makeFolder();
    // Without `exclusive`, node:cluster would listen in its primary process, and the socket would outlive this worker.
    this.#server.listen({ path: this.#file.address, exclusive: true });
    await once(this.#server, 'listening');
  }

  /**
   * Listens again if the socket is gone, because nobody could reach this host or take over from it. A cleaner of
   * temporary files deletes sockets, and so does a former host that learns late that it has lost the directory. Open
   * connections stay.
   */
  #restoreSocket(): void {
    if (this.#file.exists) return;
    this.#server.close();
    // The next check tries again. If the whole directory is gone, the member stops.
    this.#listen().catch(() => {});
  }

  #accept(socket: Socket): void {
    this.#sockets.add(socket);
    socket.on('error', () => socket.destroy());
    socket.once('close', () => this.#sockets.delete(socket));

    socket.once('data', (head: Buffer) => {
      if (head[0] === HELLO) {
        this.#guests.set(socket, head[1] !== NEVER_HOSTS);
        socket.write(this.#greeting);
      } else if (HTTP_1.test(head.toString('latin1', 0, 8))) {
        socket.pause().unshift(head);
        void this.#serveHttp(socket);
      } else {
        this.#sockets.delete(socket);
        this.#endpoint.accept(socket, head);
      }
    });
  }

  async #serveHttp(socket: Socket): Promise<void> {
    try {
      this.#http ??= import('@quorate/server/ui/trusted-http').then(
        ({ TrustedHttpServer: OwnerHttp }) => new OwnerHttp(this.#member, this.#onFault),
      );
      const http = await this.#http;
      if (this.#stoppedServing !== undefined) http.close();
      if (!socket.destroyed) http.accept(socket);
    } catch (error) {
      socket.destroy();
      this.#onFault(error);
    }
  }

  /**
   * Removes the socket and finishes the calls in progress. This must begin before the member unlocks the directory for
   * the next host.
   */
  #stopServing(): Promise<void> {
    if (this.#stoppedServing !== undefined) return this.#stoppedServing;
    clearInterval(this.#socketCheckTimer);
    this.#server.close();
    this.#http?.then((http) => http.close()).catch(() => {});
    try {
      this.#file.removeFolder();
    } catch {
      // The next host removes the folder, or reports why it cannot.
    }
    this.#stoppedServing = this.#endpoint.close(GRACE_MS);
    return this.#stoppedServing;
  }
}
