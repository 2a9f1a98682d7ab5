/**
 * Makes this member's report, and exchanges reports with the other members over their own connections. That needs no
 * leader, no log entry and no client's credentials. Nothing is computed until somebody asks.
 */

import type { Clock, Network } from '@quorate/io';
import type { WatchHub } from '@quorate/state-machine';
import { encodeReportFrame, type ReportFrameKind } from '@quorate/transport/wire';
import type { MemberStatus } from '../interface/api.js';
import type { MemberMetrics } from '../interface/metrics.js';
import type { Journal } from './journal.js';
import type { LogProgress } from './log-progress.js';
import {
  type DiskHang,
  decodeReport,
  decodeReportRequest,
  type MemberReport,
  type ReportedWatcher,
  type ReportRequest,
  type ServerReport,
} from './report.js';
import { RequestTimes } from './request-times.js';

/** Limits of the list of watchers. They keep a report small enough to share a connection with heartbeats. */
export const WATCHERS_MAX = 50;
const KEY_BYTES_MAX = 200;

export interface ReportNetwork extends Pick<Network, 'send'> {
  /** The protocol version of the connection to a member, or undefined without a connection. */
  versionWith(id: number): number | undefined;
}

export interface ReportSources {
  readonly clock: Clock;
  readonly journal: Journal;
  readonly watches: WatchHub;
  /** Undefined for a member that opens no port. */
  readonly network?: ReportNetwork | undefined;
  /** Undefined for a member without a log. */
  readonly progress?: Pick<LogProgress, 'phasesOf'>;
  diskHang?(): DiskHang | undefined;
  status(): MemberStatus;
  metrics(): MemberMetrics;
  roundTripMs(): MemberReport['roundTripMs'];
}

export class Reports {
  readonly writeTimes: RequestTimes;
  readonly readTimes: RequestTimes;
  /** Number of reads of either consistency. */
  reads = 0;
  /** Set by the server around this member. */
  server: ((request: ReportRequest) => ServerReport) | undefined;
  readonly #sources: ReportSources;
  readonly #run = Date.now();
  readonly #startedMs: number;
  readonly #listeners = new Set<(from: number, report: MemberReport) => void>();

  constructor(sources: ReportSources) {
    this.#sources = sources;
    this.#startedMs = sources.clock.nowMs();
    this.writeTimes = new RequestTimes(sources.clock);
    this.readTimes = new RequestTimes(sources.clock);
  }

  /** This member's status, which includes the member list. */
  status(): MemberStatus {
    return this.#sources.status();
  }

  get progress(): ReportSources['progress'] {
    return this.#sources.progress;
  }

  get diskHang(): DiskHang | undefined {
    return this.#sources.diskHang?.();
  }

  own(request: ReportRequest): MemberReport {
    const { run, eventNumber, withWatchers } = request;
    const { clock, journal } = this.#sources;
    const { members: _members, reachedAt: _reachedAt, ...status } = this.status();
    const { walSyncSeconds, watchers, slowWatchers, work } = this.#sources.metrics();

    return {
      run: this.#run,
      uptimeMs: Math.round(clock.nowMs() - this.#startedMs),
      status,
      processBytes: process.memoryUsage.rss(),
      reads: this.reads,
      readSeconds: this.readTimes.report(),
      writeSeconds: this.writeTimes.report(),
      syncSeconds: walSyncSeconds,
      diskHang: this.diskHang,
      isReceivingSnapshot: work?.isReceivingSnapshot === true,
      roundTripMs: this.#sources.roundTripMs(),
      files: this.#sources.metrics().files,
      watchers,
      slowWatchers,
      worstWatchers: withWatchers ? this.#worstWatchers() : undefined,
      leaderships: journal.leaderships(),
      events: journal.eventsAfter(run === this.#run ? eventNumber : 0),
      server: this.server?.(request),
    };
  }

  /** The protocol version of the connection to a member, or undefined without a connection. */
  versionWith(id: number): number | undefined {
    return this.#sources.network?.versionWith(id);
  }

  /**
   * Asks a member for its report, which goes to the listeners. Returns false if that member is not connected or gives
   * no reports.
   */
  ask(id: number, request: ReportRequest): boolean {
    return this.#send(id, 'report-request', () => request);
  }

  /** Returns a function that removes the listener. */
  onReport(listener: (from: number, report: MemberReport) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /**
   * Takes a frame from another member. Content that this release cannot read is ignored, because the connection also
   * carries Raft.
   */
  receive(from: number, kind: ReportFrameKind, frame: Uint8Array): void {
    const json = frame.subarray(1);
    if (kind === 'report-request') {
      const request = decodeReportRequest(json);
      if (request !== undefined) this.#send(from, 'report', () => this.own(request));
      return;
    }
    const report = this.#listeners.size === 0 ? undefined : decodeReport(json);
    if (report !== undefined) for (const listener of this.#listeners) listener(from, report);
  }

  #send(to: number, kind: ReportFrameKind, content: () => object): boolean {
    if (this.versionWith(to) === undefined) return false;
    this.#sources.network?.send(to, 'control', encodeReportFrame(kind, content()));
    return true;
  }

  #worstWatchers(): readonly ReportedWatcher[] {
    return this.#sources.watches.listSlowest(WATCHERS_MAX).map(({ key, rangeEnd, behind, isPaused, client }) => ({
      key: key.slice(0, KEY_BYTES_MAX),
      rangeEnd: rangeEnd?.slice(0, KEY_BYTES_MAX),
      isCut: Math.max(key.length, rangeEnd?.length ?? 0) > KEY_BYTES_MAX,
      behind,
      isPaused,
      address: client?.address,
      user: client?.user?.slice(0, KEY_BYTES_MAX),
    }));
  }
}
