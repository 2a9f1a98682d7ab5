/**
 * Collects the finished requests of every protocol, for the log of slow requests and for `quorate top`.
 *
 * A protocol asks wants() at the end of each request, and describes the request only if the result is true. A fast
 * request thus costs two comparisons while nobody measures.
 */
import type { Phases, ReportRequest, Reports, RequestKind, ServerReport } from '@quorate/member/serving';
import { type Callers, fromStoredName, type PresentedCredentials } from '../auth/callers.js';
import type { Config } from '../config/settings.js';
import { Measurements } from './measurements.js';
import { type SlowEntry, type SlowLog, SlowRequests } from './slow-requests.js';

/** Keys and user names are cut to this many bytes. */
export const NAME_BYTES_MAX = 128;

export interface TrafficSource extends PresentedCredentials {
  /** host:port of the client. */
  readonly address: string;
}

export interface EndedRequest {
  readonly protocol: 'grpc' | 'gateway' | 'http';
  readonly method: string;
  /**
   * Undefined for a call that waits by design, such as Lock. Such a call is never slow, and its time does not count as
   * load.
   */
  readonly kind: RequestKind | undefined;
  readonly sender: TrafficSource;
  /** The start of the first key, with one char for each byte. */
  readonly key: string | undefined;
  readonly outcome: string;
  /** False if the request ended without a result from the member, as after a timeout. */
  readonly hasResult: boolean;
  readonly begunMs: number;
  readonly milliseconds: number;
  /** Set if the response was sent over several event loop iterations: the phases until the response began. */
  readonly phases?: Phases | undefined;
  readonly requestBytes: number;
  readonly responseBytes: number;
}

type Thresholds = Pick<Config, 'slowRequestMs' | 'slowApplyMs'>;

const NO_PHASES: Phases = { waitMs: 0, diskMs: 0, replicationMs: 0, applyMs: 0, responseMs: 0 };

export class Traffic {
  readonly slow: SlowRequests;
  readonly measurements: Measurements = new Measurements();
  /** Set once the member is open. */
  progress: Reports['progress'];
  readonly #callers: Pick<Callers, 'isAuthEnabled' | 'identify'>;
  #requestMs = Number.POSITIVE_INFINITY;
  #applyMs = Number.POSITIVE_INFINITY;
  /** The lower of the two thresholds. */
  #leastMs = Number.POSITIVE_INFINITY;

  constructor(callers: Pick<Callers, 'isAuthEnabled' | 'identify'>, log: SlowLog, thresholds: Thresholds) {
    this.#callers = callers;
    this.slow = new SlowRequests(log);
    this.configure(thresholds);
  }

  configure({ slowRequestMs, slowApplyMs }: Thresholds): void {
    this.#requestMs = slowRequestMs || Number.POSITIVE_INFINITY;
    this.#applyMs = slowApplyMs || Number.POSITIVE_INFINITY;
    this.#leastMs = Math.min(this.#requestMs, this.#applyMs);
  }

  wants(milliseconds: number): boolean {
    return milliseconds >= this.#leastMs || this.measurements.isRunning;
  }

  /**
   * Divides the time since `begunMs` into phases. Call this right when the member returns its result, or the phases are
   * wrong.
   */
  phasesOf(kind: RequestKind, begunMs: number, hasResult: boolean): Phases {
    return this.progress?.phasesOf(kind, begunMs, hasResult) ?? { ...NO_PHASES, waitMs: performance.now() - begunMs };
  }

  ended(request: EndedRequest): void {
    const { method, kind, key, begunMs, hasResult, requestBytes, responseBytes } = request;
    const milliseconds = kind === undefined ? 0 : request.milliseconds;
    if (this.measurements.isRunning) {
      const amounts = { requests: 1, bytes: requestBytes + responseBytes, milliseconds };
      this.measurements.count(this.callerOf(request.sender), method, key, amounts);
    }
    if (kind === undefined || milliseconds < this.#leastMs) return;
    const phases = (): Phases => request.phases ?? this.phasesOf(kind, begunMs, hasResult);
    if (milliseconds >= this.#requestMs || phases().applyMs >= this.#applyMs) {
      this.slow.add(() => this.#describe(request, phases()));
    }
  }

  /**
   * Returns the caller's name in a measurement. The name has no port, so that all connections of a client count
   * together.
   */
  callerOf(sender: TrafficSource): string {
    const host = sender.address.slice(0, sender.address.lastIndexOf(':'));
    const user = this.#userOf(sender);
    return user === undefined ? host : `${host} ${user}`;
  }

  report({ withSlowRequests, load }: ReportRequest): Pick<ServerReport, 'slowRequests' | 'load'> {
    return {
      slowRequests: withSlowRequests ? this.slow.latest() : undefined,
      load: load && this.measurements.serve(load),
    };
  }

  /** Returns only verified names, because a name that a caller merely claims may be a password in the wrong field. */
  #userOf(sender: TrafficSource): string | undefined {
    const caller = this.#callers.isAuthEnabled ? this.#callers.identify(sender, sender.address) : undefined;
    return typeof caller === 'object' ? caller.user.slice(0, NAME_BYTES_MAX) : undefined;
  }

  #describe(request: EndedRequest, { waitMs, diskMs, replicationMs, applyMs }: Phases): SlowEntry {
    const { method, protocol, sender, key, outcome, milliseconds, requestBytes, responseBytes } = request;
    const user = this.#userOf(sender);
    return {
      method,
      key: key && fromStoredName(key),
      user: user && fromStoredName(user),
      address: sender.address,
      protocol,
      outcome,
      milliseconds: Math.round(milliseconds),
      waitMs: Math.round(waitMs),
      diskMs: Math.round(diskMs),
      replicationMs: Math.round(replicationMs),
      applyMs: Math.round(applyMs),
      responseMs: Math.max(0, Math.round(milliseconds - waitMs - diskMs - replicationMs - applyMs)),
      requestBytes,
      responseBytes,
    };
  }
}
