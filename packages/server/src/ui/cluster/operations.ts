/**
 * Turns a round of reports into the contents of the pages Backups, Checks and Slow requests, and into the problems that
 * they show.
 */
import type { BackupStatus, CheckStatus, MemberStatus } from '@quorate/member';
import type { SlowRequest } from '@quorate/member/serving';
import type { Problem } from '@quorate/ui/protocol/cluster';
import type { BackupView, CheckView, Phase, SlowRequestView } from '@quorate/ui/protocol/operations';
import { isFirstStart, redactLocation } from '../../common/backup-problems.js';
import { memberIdText } from '../../common/member-id.js';
import { NAME_BYTES_MAX } from '../../traffic/traffic.js';
import type { PollRound } from './report-poller.js';

const SLOW_REQUESTS_MAX = 100;
/** The overview warns at this many slow requests within SLOW_PERIOD_MS. */
const SLOW_WARNING = 10;
const SLOW_PERIOD_MS = 60_000;

const PHASES: readonly Phase[] = ['wait', 'disk', 'replication', 'apply', 'response'];
const SLOW_CAUSES: Readonly<Record<Phase, string>> = {
  wait: 'waiting for a leader, a password check or a busy member',
  disk: 'writing to the disk',
  replication: 'waiting for other members',
  apply: 'reading or changing the store',
  response: 'sending large responses',
};

function redacted<Status extends Pick<MemberStatus, 'backup'>>(status: Status): Status {
  const { backup } = status;
  if (backup === undefined) return status;
  // Without its text, the note on a first start would pass for a problem.
  const warning = isFirstStart({ title: '', remedy: backup.warning ?? '' }) ? undefined : backup.warning;
  return { ...status, backup: redactLocation({ ...backup, warning }) };
}

/** Returns the round as a user without the permission `monitor` may see it. */
export function withoutBackupLocation(round: PollRound): PollRound {
  const members = round.members.map(({ report, ...member }) => ({
    ...member,
    report: report && { ...report, status: redacted(report.status) },
  }));
  return { ...round, status: redacted(round.status), members };
}

export function backupViewOf(backup: BackupStatus): BackupView {
  const { url, state, timeline, pendingMs, lastUploadMs, lastFullMs, earliestMs, verifiedMs } = backup;
  const { isInBucket, uploadedBytes, errors, gaps } = backup;
  return {
    url,
    isInBucket,
    state,
    timeline,
    pendingMs,
    lastUploadMs,
    lastFullMs,
    earliestMs,
    verifiedMs,
    uploadedBytes,
    errors,
    gaps,
  };
}

export function checkViewOf({ result, revision, dateMs, equalDateMs, members }: CheckStatus): CheckView {
  const views = members.map((member) => ({
    id: memberIdText(member.id),
    name: member.name || memberIdText(member.id),
    result: member.result,
    hash: member.hash?.toString(16).padStart(8, '0'),
  }));
  return { result, revision, dateMs, equalDateMs, members: views };
}

/** The latest slow requests of all members, the newest first. */
export function slowRequestsOf({ members }: PollRound): readonly SlowRequestView[] {
  // Add a counter to make the ids unique: requests of one connection can end together with the same duration.
  const counts = new Map<string, number>();
  const numbered = (view: SlowRequestView): SlowRequestView => {
    const count = (counts.get(view.id) ?? 0) + 1;
    counts.set(view.id, count);
    return { ...view, id: `${view.id}-${count}` };
  };

  return members
    .flatMap(({ info, report, reportAgoMs = 0 }) =>
      (report?.server?.slowRequests ?? []).map((request) => slowViewOf(memberIdText(info.id), request, reportAgoMs)),
    )
    .map(numbered)
    .toSorted((left, right) => left.agoMs - right.agoMs)
    .slice(0, SLOW_REQUESTS_MAX);
}

function slowViewOf(memberId: string, request: SlowRequest, reportAgoMs: number): SlowRequestView {
  const { method, protocol, key, user, address, outcome, milliseconds, requestBytes, responseBytes } = request;
  const phases = Object.fromEntries(PHASES.map((phase) => [phase, request[`${phase}Ms`]])) as Record<Phase, number>;
  return {
    id: [memberId, address, milliseconds].join('-'),
    memberId,
    agoMs: Math.round(request.agoMs + reportAgoMs),
    method,
    protocol,
    key,
    isKeyCut: Buffer.byteLength(key ?? '') >= NAME_BYTES_MAX,
    user,
    address,
    outcome,
    milliseconds,
    phases,
    longestPhase: longestPhaseOf([request]),
    requestBytes,
    responseBytes,
  };
}

function longestPhaseOf(requests: readonly SlowRequest[]): Phase {
  const sumOf = (phase: Phase): number => requests.reduce((sum, request) => sum + request[`${phase}Ms`], 0);
  return PHASES.reduce((longest, phase) => (sumOf(phase) > sumOf(longest) ? phase : longest));
}

/** Slow requests are past events, so they leave the cluster healthy. */
export function slowRequestProblems({ members }: PollRound): readonly Problem[] {
  const slow = members
    .flatMap(({ report }) => report?.server?.slowRequests ?? [])
    .filter(({ agoMs }) => agoMs < SLOW_PERIOD_MS);
  if (slow.length < SLOW_WARNING) return [];
  const remedy = `the requests spent the most time ${SLOW_CAUSES[longestPhaseOf(slow)]}. \`quorate top\` shows where the load comes from`;
  return [{ level: 'warn', title: 'requests were slow in the last minute', remedy, page: 'slow-requests' }];
}
