/**
 * Serves keys, leases and watches over gRPC to trusted local processes. These callers have every permission, and the
 * limits of an embedded member instead of etcd's. The code that accepts the sockets must therefore keep everyone else
 * out.
 */
import type { Socket } from 'node:net';
import { onAbort } from '@quorate/api';
import type { GrpcServer } from '@quorate/grpc';
import type { Member } from '@quorate/member';
import { privilegedExecutor } from '@quorate/member/serving';
import { COMMAND_BYTES_MAX } from '@quorate/replica';
import { readDirectly } from '@quorate/transport/tcp';
import type { EtcdDependencies } from '../common/dependencies.js';
import { Headers } from '../common/header.js';
import { ETCD_DEFAULTS, TXN_OPERATIONS_CEILING } from '../common/settings.js';
import { KvService } from '../kv/kv.js';
import { LeaseService } from '../lease/lease.js';
import { WatchService } from '../watch/watch.js';
import { CallCounts } from './call-counts.js';
import { grpcServer } from './grpc-binding.js';

/**
 * Largest request, in bytes. A request is larger than its command in the log, and the member enforces the limit on
 * commands itself.
 */
const REQUEST_BYTES_MAX = 2 * COMMAND_BYTES_MAX;

/**
 * Milliseconds between the progress notifications of an idle watch. After a failover, a watch resumes at the last
 * revision reported to it. With etcd's ten minutes, a busy store would have compacted that revision.
 */
const PROGRESS_INTERVAL_MS = 1_000;

export interface TrustedEndpointOptions {
  readonly electionMs: number;
  readonly onFault: (error: unknown) => void;
}

export class TrustedEndpoint {
  readonly #server: GrpcServer;
  readonly #stopping = new AbortController();

  constructor(
    { executor: given, cluster }: Pick<Member, 'executor' | 'cluster'>,
    { electionMs, onFault }: TrustedEndpointOptions,
  ) {
    const executor = privilegedExecutor(given);
    const counts = new CallCounts();
    const limits = { txnOperationsMax: TXN_OPERATIONS_CEILING, requestBytesMax: REQUEST_BYTES_MAX };
    const deps: EtcdDependencies = {
      executor,
      cluster,
      headers: new Headers(executor),
      settings: { ...ETCD_DEFAULTS, ...limits, electionMs, progressIntervalMs: PROGRESS_INTERVAL_MS },
      watchTimes: counts.watchTimes,
      onStop: (listener) => onAbort(this.#stopping.signal, listener),
    };

    const served = [KvService, LeaseService, WatchService].flatMap((Service) => new Service(deps).methods());
    this.#server = grpcServer(served, counts, {
      messageBytesMax: REQUEST_BYTES_MAX,
      txnOperationsMax: limits.txnOperationsMax,
      // A trusted caller may cancel any number of calls without losing its connection.
      cancelBurst: Number.MAX_SAFE_INTEGER,
      onHandlerError: onFault,
    });
  }

  /** Takes over a gRPC connection. `head` contains the bytes already read from the socket. */
  accept(socket: Socket, head: Buffer): void {
    readDirectly(socket);
    this.#server.accept(socket, head);
  }

  /** Ends watches and other streams, and lets the calls in progress finish. Resolves after `graceMs` at the latest. */
  async close(graceMs: number): Promise<void> {
    const closed = this.#server.close(graceMs);
    this.#stopping.abort();
    await closed;
  }
}
