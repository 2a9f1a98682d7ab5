/**
 * The service `grpc.health.v1.Health` (grpc/doc/health-checking.md): reports whether the server, or one of its
 * services, accepts calls. Its messages are so small that this file encodes and decodes them itself.
 */

import { GrpcStatus } from './common/status.js';
import type { StreamCall, UnaryCall } from './grpc/api.js';
import type { GrpcServer } from './server.js';

/** The values of the `HealthCheckResponse.ServingStatus` enum in gRPC's health protocol. */
export const ServingStatus = { unknown: 0, serving: 1, notServing: 2, serviceUnknown: 3 } as const;
export type ServingStatus = (typeof ServingStatus)[keyof typeof ServingStatus];

/** Called when a call begins. Returns a function that is called with the status when the call ends. */
export type HealthObserver = (
  method: HealthMethod,
  call: Pick<UnaryCall, 'metadata' | 'startedMs'>,
) => (status: GrpcStatus) => void;
export type HealthMethod = 'Check' | 'List' | 'Watch';

const ignoreCalls: HealthObserver = () => () => {};

/** A Health.Watch call. A slow client gets only the latest status, so updates do not pile up. */
interface HealthWatcher {
  readonly service: string;
  readonly call: StreamCall;
  sent: ServingStatus | undefined;
  isBlocked: boolean;
}

export class HealthService {
  readonly #statuses = new Map<string, ServingStatus>();
  readonly #watchers = new Set<HealthWatcher>();

  /**
   * Registers the health service on `server`. The status of the whole server is kept under the empty service name, and
   * starts as NOT_SERVING.
   */
  constructor(server: GrpcServer, observe: HealthObserver = ignoreCalls) {
    this.#statuses.set('', ServingStatus.notServing);

    server.unary('/grpc.health.v1.Health/Check', (call, request) => {
      const ended = observe('Check', call);
      const fail = (code: GrpcStatus, message: string): void => {
        ended(code);
        call.fail(code, message);
      };

      const service = parseService(request);
      const status = service === undefined ? undefined : this.#statuses.get(service);
      if (service === undefined) fail(GrpcStatus.internal, 'malformed HealthCheckRequest');
      else if (status === undefined) fail(GrpcStatus.notFound, 'unknown service');
      else {
        ended(GrpcStatus.ok);
        call.reply(response(status));
      }
    });

    server.unary('/grpc.health.v1.Health/List', (call) => {
      observe('List', call)(GrpcStatus.ok);
      call.reply(listResponse(this.#statuses));
    });

    server.serverStream('/grpc.health.v1.Health/Watch', (call, request) => {
      this.#watch(call, parseService(request), observe('Watch', call));
    });
  }

  /** Sets a service's status and sends it to the watchers. */
  set(service: string, status: ServingStatus): void {
    this.#statuses.set(service, status);
    for (const watcher of this.#watchers) if (watcher.service === service) this.#send(watcher);
  }

  #watch(call: StreamCall, service: string | undefined, ended: (status: GrpcStatus) => void): void {
    if (service === undefined) {
      ended(GrpcStatus.internal);
      call.end(GrpcStatus.internal, 'malformed HealthCheckRequest');
      return;
    }

    const watcher: HealthWatcher = { service, call, sent: undefined, isBlocked: false };
    this.#watchers.add(watcher);
    call.onCancel(() => {
      this.#watchers.delete(watcher);
      ended(GrpcStatus.cancelled);
    });
    call.onDrain(() => {
      watcher.isBlocked = false;
      this.#send(watcher);
    });

    this.#send(watcher);
  }

  #send(watcher: HealthWatcher): void {
    const status = this.#statuses.get(watcher.service) ?? ServingStatus.serviceUnknown;
    if (watcher.isBlocked || watcher.sent === status) return;
    watcher.sent = status;
    watcher.isBlocked = !watcher.call.send(response(status));
  }
}

function response(status: ServingStatus): Uint8Array {
  return Uint8Array.of(0x08, status);
}

/**
 * Encodes `HealthListResponse { map<string, HealthCheckResponse> statuses = 1; }`. Protobuf encodes each map entry as a
 * message with a key and a value.
 */
function listResponse(statuses: ReadonlyMap<string, ServingStatus>): Uint8Array {
  const entries = Array.from(statuses, ([service, status]) =>
    field(1, Buffer.concat([field(1, Buffer.from(service)), field(2, response(status))])),
  );
  return Buffer.concat(entries);
}

/** Encodes a field of type bytes, string or message. */
function field(number: number, content: Uint8Array): Uint8Array {
  const length: number[] = [];
  let rest = content.length;
  for (; rest > 0x7f; rest >>>= 7) length.push((rest & 0x7f) | 0x80);
  return Buffer.concat([Buffer.of((number << 3) | 2, ...length, rest), content]);
}

/**
 * Parses `HealthCheckRequest { string service = 1; }`. Returns undefined if the message is malformed or has an unknown
 * field.
 */
function parseService(request: Uint8Array): string | undefined {
  if (request.length === 0) return '';
  let length = 0;
  let at = 1;
  for (let shift = 0; shift <= 21; shift += 7) {
    const byte = request[at++];
    if (byte === undefined) return undefined;
    length |= (byte & 0x7f) << shift;
    if (byte < 0x80) break;
  }
  if (request[0] !== 0x0a || at + length !== request.length) return undefined;
  return Buffer.from(request.subarray(at)).toString('utf8');
}
