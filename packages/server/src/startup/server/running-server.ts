/**
 * A server that has started, and its shutdown.
 *
 * Shutdown takes at most SERVER_SHUTDOWN_TIMEOUT. First the server fails `/readyz` and stops accepting connections.
 * Requests in flight then get up to half of the timeout to finish. Finally the member transfers leadership and stops,
 * responding to any remaining requests. Only a last upload that no disk makes up for may take longer.
 */
import { waitAtMost } from '@quorate/io/node';
import type { Member } from '@quorate/member';
import { servedExecutor } from '@quorate/member/serving';
import { errorFields } from '../../common/error-fields.js';
import type { Config } from '../../config/settings.js';
import type { EtcdEndpoint } from '../../etcd/transport/endpoint.js';
import type { HttpServer } from '../../http/server.js';
import type { HttpApi } from '../../http-api/api.js';
import type { PageRoute } from '../../ui/server-route.js';
import type { Log } from '../log.js';
import type { ServerUsers } from '../open-users.js';
import type { SplitBrainDetector } from '../split-brain-detector.js';

export interface RunningServer {
  /** The host:port that the HTTP server is actually bound to. */
  readonly address: string;
  readonly member: Member;
  /**
   * Resolves once the server has stopped, and never rejects. The value is the error that stopped the member, or
   * undefined after close().
   */
  readonly stopped: Promise<Error | undefined>;
  /** Stops the server. It is safe to call this more than once. */
  close(): Promise<void>;
}

/**
 * Grace period at shutdown, during which responses carry `connection: close`. Idle connections are closed afterwards.
 */
const LINGER_MS = 100;

export interface ServerServices {
  readonly api: HttpApi;
  readonly http: HttpServer;
  readonly etcd: EtcdEndpoint;
  readonly page: PageRoute;
  readonly splitBrainDetector: SplitBrainDetector;
  readonly users: ServerUsers;
}

export class Server implements RunningServer {
  readonly address: string;
  readonly member: Member;
  readonly stopped: Promise<Error | undefined>;
  readonly #config: Config;
  readonly #log: Log;
  readonly #services: ServerServices;
  #closing: Promise<void> | undefined;

  constructor(config: Config, log: Log, services: ServerServices, member: Member, address: string) {
    this.#config = config;
    this.#log = log;
    this.#services = services;
    this.member = member;
    this.address = address;
    this.stopped = this.#finish();
  }

  close(): Promise<void> {
    this.#closing ??= this.#stop();
    return this.#closing;
  }

  /** Stops the server when the member stops, for whatever reason. */
  async #finish(): Promise<Error | undefined> {
    const error = await this.member.stopped;
    if (error !== undefined) this.#log.error(errorFields(error), 'the member stopped itself');
    await this.close();
    return error;
  }

  async #stop(): Promise<void> {
    const startedAtMs = performance.now();
    const timeoutMs = this.#config.shutdownTimeoutMs;
    const leftMs = (): number => Math.max(0, timeoutMs - (performance.now() - startedAtMs));
    const { api, http, etcd, page, splitBrainDetector, users } = this.#services;

    splitBrainDetector.close();
    page.close();
    api.beginStop();

    // Close gRPC first: its connections share the HTTP listeners, which cannot finish closing while connections are
    // open.
    const etcdClosed = etcd.close(timeoutMs / 2);
    const drained = Promise.all([http.drain(Math.min(LINGER_MS, timeoutMs / 4)), etcdClosed]);
    await waitAtMost(timeoutMs / 2, drained);

    const lastUploadMs = servedExecutor(this.member.executor).lastUploadMs?.() ?? 0;
    await this.member.close({ timeoutMs: Math.max(leftMs(), lastUploadMs) });
    const clean = await waitAtMost(leftMs(), drained);
    if (!clean) {
      this.#log.warn({ timeoutMs }, 'SERVER_SHUTDOWN_TIMEOUT is over: closing the remaining connections');
      http.destroyConnections();
      await drained;
    }

    await users.audit.close();
    this.#log.info({ tookMs: Math.round(performance.now() - startedAtMs) }, 'stopped');
  }
}

export async function closeHttp(http: HttpServer, graceMs: number): Promise<void> {
  const drained = http.drain();
  if (await waitAtMost(graceMs, drained)) return;
  http.destroyConnections();
  await drained;
}
