/**
 * A member's report on itself, for the web page. Times are ages in milliseconds, because the members' clocks may
 * differ. Counters and histograms count from the member's start.
 */
import {
  CHECK_STATUS,
  hasShape,
  isFlag,
  isInteger,
  isText,
  type JsonCheck,
  type JsonShape,
  parseWithShape,
} from '@quorate/replica';
import type { MemberStatus } from '../interface/api.js';
import type { FileDamage, FileMetrics } from '../interface/files.js';
import type { HistogramSnapshot } from '../interface/metrics.js';
import {
  areSlowRequests,
  isLoad,
  isLoadRequest,
  type Load,
  type LoadRequest,
  type SlowRequest,
} from './traffic-report.js';

export interface ReportRequest {
  /** The `run` of the latest report that the requester has. */
  readonly run: number;
  /** Number of the latest event that the requester has of that run. */
  readonly eventNumber: number;
  readonly withWatchers: boolean;
  readonly withSlowRequests?: boolean | undefined;
  readonly load?: LoadRequest | undefined;
}

export interface JournalEvent {
  /** Position among the events since the member's start, from 1. */
  readonly number: number;
  readonly agoMs: number;
  readonly name: string;
  readonly data: Readonly<Record<string, unknown>>;
}

/** The time in which a member knew the leader of one term. */
export interface Leadership {
  readonly term: number;
  readonly leaderId: number;
  readonly fromAgoMs: number;
  /** Undefined while the leadership lasts. */
  readonly toAgoMs?: number | undefined;
}

export interface ReportedWatcher {
  /** The range, with one char for each byte. Long keys are cut, and `isCut` is then set. */
  readonly key: string;
  readonly rangeEnd?: string | undefined;
  readonly isCut: boolean;
  /** Number of the store's revisions that the watcher has yet to pass. */
  readonly behind: number;
  readonly isPaused: boolean;
  /** The client's host:port. Undefined for a watcher inside the member's process. */
  readonly address?: string | undefined;
  readonly user?: string | undefined;
}

/** The part of a report that only the server around a member knows. */
export interface ServerReport {
  readonly release: string;
  /** The reason why the member yields to another cluster after a split brain, if it does. */
  readonly givesWay?: string | undefined;
  /** The latest slow requests, the oldest first, if they were asked for. */
  readonly slowRequests?: readonly SlowRequest[] | undefined;
  /** The result of the measurement that the request has ended. */
  readonly load?: Load | undefined;
}

/** An operation on the data directory that has taken longer than `diskTimeoutMs`, and has not ended. */
export interface DiskHang {
  /** Such as `write` or `sync`. */
  readonly operation: string;
  readonly milliseconds: number;
}

export type ReportedFiles = Pick<FileMetrics, 'checkedAtMs' | 'damaged' | 'repairs' | 'repairedAtMs'>;

export type ReportedStatus = Omit<MemberStatus, 'members' | 'reachedAt'>;

export interface MemberReport {
  /** A number that changes with each start of the member. */
  readonly run: number;
  readonly uptimeMs: number;
  readonly status: ReportedStatus;
  /** Resident memory of the member's process. */
  readonly processBytes: number;
  readonly reads: number;
  /** Durations of the linearizable reads and of the writes that this member served while reports were asked for. */
  readonly readSeconds: HistogramSnapshot;
  readonly writeSeconds: HistogramSnapshot;
  readonly syncSeconds: HistogramSnapshot;
  readonly diskHang?: DiskHang | undefined;
  readonly isReceivingSnapshot: boolean;
  readonly files?: ReportedFiles | undefined;
  /** The latest round-trip time to each other member, by member id. */
  readonly roundTripMs: Readonly<Record<number, number>>;
  readonly watchers: number;
  readonly slowWatchers: number;
  /** The watchers that are furthest behind, if they were asked for. */
  readonly worstWatchers?: readonly ReportedWatcher[] | undefined;
  readonly leaderships: readonly Leadership[];
  readonly events: readonly JournalEvent[];
  readonly server?: ServerReport | undefined;
}

const isNumber: JsonCheck = (value) => typeof value === 'number';
const isObjectOrArray: JsonCheck = (value) => typeof value === 'object' && value !== null;
const areNumbers: JsonCheck = (value) => isObjectOrArray(value) && Object.values(value as object).every(isNumber);

function listOf<Item>(shape: JsonShape<Item>): JsonCheck {
  return (value) => Array.isArray(value) && value.every((item) => hasShape(item, shape));
}

const isNumberList: JsonCheck = (value) => Array.isArray(value) && value.every(isNumber);
const HISTOGRAM_SHAPE: JsonShape<HistogramSnapshot> = { bounds: isNumberList, cumulative: isNumberList, sum: isNumber };

const STATUS_SHAPE: JsonShape<ReportedStatus> = {
  clusterId: isNumber,
  id: isNumber,
  name: isText,
  role: isText,
  term: isInteger,
  leaderId: isNumber,
  commitIndex: isInteger,
  appliedIndex: isInteger,
  lastIndex: isInteger,
  lastTerm: [isInteger],
  firstIndex: isInteger,
  persistedIndex: isInteger,
  revision: isInteger,
  compactRevision: isNumber,
  keys: isInteger,
  storeBytes: isNumber,
  historyBytes: isNumber,
  quotaBytes: isNumber,
  alarms: listOf<MemberStatus['alarms'][number]>({ alarm: isText, member: isNumber }),
  leases: isInteger,
  logBytes: isNumber,
  snapshotIndex: isInteger,
  clusterVersion: [isInteger],
  slowSyncMs: [isNumber],
  commitStall: [
    (value) =>
      hasShape<NonNullable<MemberStatus['commitStall']>>(value, {
        waitedMs: isNumber,
        lacking: (names) => Array.isArray(names) && names.every(isText),
        hasLostConnection: isFlag,
      }),
  ],
  stuckFollowers: [(names) => Array.isArray(names) && names.every(isText)],
  expiringCertificates: [
    listOf<NonNullable<MemberStatus['expiringCertificates']>[number]>({
      file: isText,
      expireAt: isText,
      isUrgent: isFlag,
    }),
  ],
  fileDamage: [
    (value) => hasShape<FileDamage>(value, { file: isText, reason: isText, timeMs: isNumber, isReplaced: isFlag }),
  ],
  check: [(value) => hasShape(value, CHECK_STATUS)],
  forces: [listOf<{ timeMs: number; revision: number }>({ timeMs: isInteger, revision: isInteger })],
  matchIndex: areNumbers,
  backup: [isObjectOrArray],
  hasBackupEnded: [isFlag],
};

const FILES_SHAPE: JsonShape<ReportedFiles> = {
  checkedAtMs: isNumber,
  damaged: isInteger,
  repairs: isInteger,
  repairedAtMs: isNumber,
};

const REPORT_SHAPE: JsonShape<MemberReport> = {
  run: isNumber,
  uptimeMs: isNumber,
  status: STATUS_SHAPE,
  processBytes: isNumber,
  reads: isInteger,
  readSeconds: HISTOGRAM_SHAPE,
  writeSeconds: HISTOGRAM_SHAPE,
  syncSeconds: HISTOGRAM_SHAPE,
  diskHang: [(value) => hasShape<DiskHang>(value, { operation: isText, milliseconds: isNumber })],
  isReceivingSnapshot: isFlag,
  files: [(value) => hasShape(value, FILES_SHAPE)],
  roundTripMs: areNumbers,
  watchers: isInteger,
  slowWatchers: isInteger,
  worstWatchers: [
    listOf<ReportedWatcher>({
      key: isText,
      rangeEnd: [isText],
      isCut: isFlag,
      behind: isInteger,
      isPaused: isFlag,
      address: [isText],
      user: [isText],
    }),
  ],
  leaderships: listOf<Leadership>({ term: isInteger, leaderId: isNumber, fromAgoMs: isNumber, toAgoMs: [isNumber] }),
  events: listOf<JournalEvent>({ number: isInteger, agoMs: isNumber, name: isText, data: isObjectOrArray }),
  server: [
    (value) =>
      hasShape<ServerReport>(value, {
        release: isText,
        givesWay: [isText],
        slowRequests: [areSlowRequests],
        load: [isLoad],
      }),
  ],
};

/** Returns undefined if the JSON is malformed. */
export function decodeReport(json: Uint8Array): MemberReport | undefined {
  return parseWithShape(json, REPORT_SHAPE);
}

/** Returns undefined if the JSON is malformed. */
export function decodeReportRequest(json: Uint8Array): ReportRequest | undefined {
  return parseWithShape<ReportRequest>(json, {
    run: isNumber,
    eventNumber: isInteger,
    withWatchers: isFlag,
    withSlowRequests: [isFlag],
    load: [isLoadRequest],
  });
}
