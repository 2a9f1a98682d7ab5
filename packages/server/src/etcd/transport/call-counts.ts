/**
 * Counts gRPC and JSON gateway calls by method and outcome, for metrics. The cost per call is a few additions and a
 * clock read.
 */
import { GRPC_CODES, type MethodKind } from '@quorate/proto';
import type { Traffic } from '../../traffic/traffic.js';
import { CallTimes } from '../common/call-times.js';
import type { WatchTimes } from '../common/dependencies.js';
import type { ServedMethod } from '../common/service.js';
import { CallTraffic } from './call-traffic.js';

export type CountedMethod = Pick<ServedMethod['method'], 'path' | 'service' | 'name' | 'kind'>;

export class CallCount {
  readonly service: string;
  readonly name: string;
  readonly kind: MethodKind;
  readonly traffic: CallTraffic | undefined;
  readonly #versions: ClientVersions;
  started = 0;
  /** Number of ended calls by gRPC code. */
  readonly ended: number[] = Array.from({ length: GRPC_CODES.UNAUTHENTICATED + 1 }, () => 0);
  /** Durations of successful and failed calls, respectively. */
  readonly succeeded: CallTimes = new CallTimes();
  readonly failed: CallTimes = new CallTimes();
  /** Numbers of messages received and sent. Only streaming calls update these counters. */
  streamedIn = 0;
  streamedOut = 0;

  constructor({ service, name, kind }: CountedMethod, versions: ClientVersions, traffic?: Traffic) {
    this.traffic = traffic && new CallTraffic(traffic, name);
    this.service = service;
    this.name = name;
    this.kind = kind;
    this.#versions = versions;
  }

  /** Records the start of a call. `clientVersion` is the value of CLIENT_VERSION_HEADER. */
  begin(clientVersion: string | undefined): void {
    this.started += 1;
    this.#versions.count(clientVersion, this.kind === 'unary');
  }

  /**
   * Records the end of a call, and returns its duration in milliseconds. `startedMs` is the call's start time, from
   * `performance.now()`.
   */
  end(code: number, startedMs: number): number {
    const milliseconds = performance.now() - startedMs;
    const known = code < this.ended.length ? code : GRPC_CODES.UNKNOWN;
    this.ended[known] = (this.ended[known] ?? 0) + 1;
    (known === GRPC_CODES.OK ? this.succeeded : this.failed).observe(milliseconds / 1000);
    return milliseconds;
  }

  /** Number of calls that have not ended. */
  get open(): number {
    return this.ended.reduce((left, ended) => left - ended, this.started);
  }

  get messagesReceived(): number {
    return this.kind === 'duplex' ? this.streamedIn : this.started;
  }

  get messagesSent(): number {
    return this.kind === 'unary' ? (this.ended[GRPC_CODES.OK] ?? 0) : this.streamedOut;
  }
}

/** The request header in which etcd clients send their version. */
export const CLIENT_VERSION_HEADER = 'client-api-version';
const VERSION = /^[\w.+-]{1,32}$/;
/**
 * Maximum number of client versions that are counted separately; any others count as unknown. The limit is needed
 * because a client can send any text as its version.
 */
const VERSIONS_MAX = 32;
const UNKNOWN_VERSION = 'unknown';

export interface VersionCount {
  readonly version: string;
  unary: number;
  streams: number;
}

/** Counts calls by client version. */
export class ClientVersions {
  readonly #counts = new Map<string, VersionCount>();
  #last: VersionCount = this.#of(UNKNOWN_VERSION);

  count(version: string = UNKNOWN_VERSION, isUnary: boolean): void {
    if (version !== this.#last.version) this.#last = this.#of(version);
    if (isUnary) this.#last.unary += 1;
    else this.#last.streams += 1;
  }

  all(): readonly VersionCount[] {
    return [...this.#counts.values()];
  }

  #of(version: string): VersionCount {
    const known = this.#counts.get(version);
    if (known !== undefined) return known;
    const isCounted = this.#counts.size < VERSIONS_MAX && VERSION.test(version);
    if (!isCounted) return this.#counts.get(UNKNOWN_VERSION) as VersionCount;
    const count = { version, unary: 0, streams: 0 };
    this.#counts.set(version, count);
    return count;
  }
}

export class CallCounts {
  readonly watchTimes: WatchTimes = { control: new CallTimes(), progress: new CallTimes() };
  readonly versions: ClientVersions = new ClientVersions();
  readonly #counts = new Map<string, CallCount>();
  readonly #traffic: Traffic | undefined;

  constructor(traffic?: Traffic) {
    this.#traffic = traffic;
  }

  of(method: CountedMethod): CallCount {
    const { path } = method;
    const count = this.#counts.get(path) ?? new CallCount(method, this.versions, this.#traffic);
    this.#counts.set(path, count);
    return count;
  }

  all(): readonly CallCount[] {
    return [...this.#counts.values()];
  }
}
