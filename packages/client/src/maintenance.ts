/** Status, backups, alarms and leadership: `client.maintenance`. */

import { systemClock } from '@quorate/api';
import { type AlarmType, GRPC_CODES, SERVICES } from '@quorate/proto';
import type { Check, OptionChecks } from '@quorate/store/arguments';
import { checks } from '@quorate/store/arguments';
import { shareDeadline } from '@quorate/store/common';
import type { ClientCallOptions } from './arguments/options.js';
import { CALL_CHECKS, memberId } from './arguments/options.js';
import type { Calls } from './calls/calls.js';
import { retryStreamOpen } from './calls/stream-retry.js';
import { grpcError } from './common/errors.js';
import { bufferOf } from './common/results.js';

/** The status of the member that responded. */
export interface Status {
  readonly clusterId: bigint;
  readonly memberId: bigint;
  readonly version: string;
  /**
   * The member's revision. Without `options.endpoint`, it includes a write of this client that the member is about to
   * apply.
   */
  readonly revision: number;
  /** ID of the leader, or 0n if the member knows of no leader. */
  readonly leaderId: bigint;
  readonly raftTerm: number;
  readonly raftIndex: number;
  readonly raftAppliedIndex: number;
  readonly isLearner: boolean;
  readonly storeBytes: number;
  readonly storeBytesInUse: number;
  readonly errors: readonly string[];
}

export interface MemberAlarm {
  readonly memberId: bigint;
  readonly alarm: AlarmType;
}

export interface HashResult {
  readonly hash: number;
  readonly revision: number;
  readonly compactRevision: number;
}

export interface HashOptions extends ClientCallOptions {
  /** Revision up to which to hash. Default: the newest. */
  readonly revision?: number | undefined;
}

/** One chunk of a backup. The backup's last 32 bytes are the SHA-256 of all preceding bytes. */
export interface SnapshotPiece {
  readonly bytes: Buffer;
  /** Approximate number of bytes remaining after this chunk. */
  readonly remainingBytes: number;
}

const METHODS = SERVICES['etcdserverpb.Maintenance'];

const HASH_CHECKS: OptionChecks<HashOptions> = { ...CALL_CHECKS, revision: checks.count };

/** Validates an alarm type. Also accepts numbers, for alarm types added by newer servers. */
const alarmType: Check<AlarmType> = (name, value) =>
  Number.isInteger(value) ? (value as number) : checks.oneOf('NONE', 'NOSPACE', 'CORRUPT')(name, value);

const ALARM_CHECKS: OptionChecks<MemberAlarm> = { memberId, alarm: alarmType };

export class Maintenance {
  readonly #calls: Calls;

  constructor(calls: Calls) {
    this.#calls = calls;
  }

  /** Returns the status of one member. Any member may respond, unless `options.endpoint` names one. */
  async status(options?: ClientCallOptions): Promise<Status> {
    const validated = checks.optionsOf('status', options, CALL_CHECKS);
    const lastWrite = validated.endpoint === undefined ? this.#calls.router?.lastWrite() : undefined;
    const response = await this.#calls.call(METHODS.Status, {}, validated);

    const { header, version, leader, raftTerm, raftIndex, raftAppliedIndex, isLearner, errors } = response;
    return {
      clusterId: header?.clusterId ?? 0n,
      memberId: header?.memberId ?? 0n,
      version,
      revision: Math.max(header?.revision ?? 0, lastWrite?.(header) ?? 0),
      leaderId: leader,
      raftTerm,
      raftIndex,
      raftAppliedIndex,
      isLearner,
      storeBytes: response.dbSize,
      storeBytesInUse: response.dbSizeInUse,
      errors,
    };
  }

  /**
   * Streams a backup of one revision in chunks. If the connection is lost, the iterator throws and you must restart the
   * backup.
   */
  snapshotPieces(options?: ClientCallOptions): AsyncGenerator<SnapshotPiece, void, undefined> {
    return readSnapshot(this.#calls, checks.optionsOf('snapshotPieces', options, CALL_CHECKS));
  }

  /** Like snapshotPieces(), but yields only the bytes of each chunk. */
  snapshot(options?: ClientCallOptions): AsyncGenerator<Buffer, void, undefined> {
    return bytesOf(readSnapshot(this.#calls, checks.optionsOf('snapshot', options, CALL_CHECKS)));
  }

  /** Returns a hash of one member's keys and their history. Members with the same data return the same hash. */
  async hash(options?: HashOptions): Promise<HashResult> {
    const validated = checks.optionsOf('hash', options, HASH_CHECKS);
    const { revision } = validated;
    const left = await catchUp(this.#calls, validated);
    const { header, hash, compactRevision } = await this.#calls.call(METHODS.HashKV, { revision }, left);
    return { hash, compactRevision, revision: revision ?? header?.revision ?? 0 };
  }

  async alarms(options?: ClientCallOptions): Promise<readonly MemberAlarm[]> {
    return await this.#alarms(checks.optionsOf('alarms', options, CALL_CHECKS));
  }

  /** Clears the given alarm, or all alarms if `alarm` is omitted. */
  async disarm(alarm?: MemberAlarm, options?: ClientCallOptions): Promise<void> {
    const validated = checks.optionsOf('disarm', options, CALL_CHECKS);
    const active = alarm === undefined ? await this.#alarms(validated) : [alarmOf(alarm)];
    for (const { memberId: memberID, alarm: kind } of active) {
      await this.#calls.call(METHODS.Alarm, { action: 'DEACTIVATE', memberID, alarm: kind }, validated);
    }
  }

  /** Defragments the store of the member at `options.endpoint`. Only etcd servers need defragmentation. */
  async defragment(options?: ClientCallOptions): Promise<void> {
    await this.#calls.call(METHODS.Defragment, {}, checks.optionsOf('defragment', options, CALL_CHECKS));
  }

  /**
   * Makes another member the leader. Without `options.endpoint` the client looks for the current leader among its
   * endpoints.
   */
  async moveLeader(targetId: bigint, options?: ClientCallOptions): Promise<void> {
    const validated = checks.optionsOf('moveLeader', options, CALL_CHECKS);
    const request = { targetID: memberId('targetId', targetId) };
    const endpoint = validated.endpoint ?? (await this.#leaderEndpoint(validated));
    await this.#calls.call(METHODS.MoveLeader, request, { ...validated, endpoint });
  }

  async #alarms(options: ClientCallOptions): Promise<readonly MemberAlarm[]> {
    const { alarms } = await this.#calls.call(METHODS.Alarm, { action: 'GET' }, options);
    return alarms.map(({ memberID, alarm }) => ({ memberId: memberID, alarm }));
  }

  async #leaderEndpoint({ deadlineMs = STATUS_TIMEOUT_MS, ...options }: ClientCallOptions): Promise<string> {
    const call = { ...options, deadlineMs: Math.min(deadlineMs, STATUS_TIMEOUT_MS) };
    const results = await Promise.allSettled(
      this.#calls.origins.map(async (endpoint) => ({ endpoint, ...(await this.status({ ...call, endpoint })) })),
    );

    const leaders = results
      .flatMap((result) => (result.status === 'fulfilled' ? [result.value] : []))
      .filter(({ memberId: id, leaderId }) => id === leaderId)
      // A deposed leader may still claim leadership, so prefer the highest term.
      .toSorted((a, b) => b.raftTerm - a.raftTerm);
    const [leader] = leaders;
    if (leader !== undefined) return leader.endpoint;

    const reasons = results.flatMap((result) => (result.status === 'rejected' ? [String(result.reason)] : []));
    const message = `none of the endpoints is the leader${reasons.length > 0 ? `: ${reasons.join('; ')}` : ''}`;
    throw grpcError(GRPC_CODES.FAILED_PRECONDITION, 'rejected', message);
  }
}

/** Timeout for each member's status request while looking for the leader. */
const STATUS_TIMEOUT_MS = 2_000;

function alarmOf(given: unknown): MemberAlarm {
  const { memberId: id, alarm } = checks.optionsOf('alarm', given, ALARM_CHECKS);
  return { memberId: memberId('alarm.memberId', id), alarm: ALARM_CHECKS.alarm('alarm.alarm', alarm) };
}

/** Longest wait for a quorum in catchUp(). A backup must also work without one. */
const CATCH_UP_MS = 1_000;

/**
 * Waits until the preferred endpoint has applied the writes that went directly to the leader. Returns the options with
 * the remaining time.
 */
async function catchUp(calls: Calls, options: ClientCallOptions): Promise<ClientCallOptions> {
  if (options.endpoint !== undefined || !calls.router?.lastWrite()(calls.highWater.highest)) return options;
  const left = shareDeadline(systemClock, options);
  const brief = { ...options, deadlineMs: Math.min(CATCH_UP_MS, (options.deadlineMs ?? Infinity) / 2) };
  // The list of alarms is a linearizable read that needs no permission on a key.
  await calls.call(METHODS.Alarm, { action: 'GET' }, brief).catch(() => undefined);
  return { ...options, ...left() };
}

async function* readSnapshot(calls: Calls, given: ClientCallOptions): AsyncGenerator<SnapshotPiece, void, undefined> {
  const options = await catchUp(calls, given);
  const { stream, first } = await retryStreamOpen(
    calls,
    options,
    ({ refusal }) => refusal === 'RateLimited',
    async (deadlineMs) => {
      const opened = await calls.stream(
        METHODS.Snapshot,
        options.deadlineMs === undefined ? options : { ...options, deadlineMs },
      );
      await opened.send({});
      opened.end();
      return { stream: opened, first: await opened.next() };
    },
  );

  try {
    for (let next = first; next.done !== true; next = await stream.next()) {
      const { blob, remainingBytes } = next.value;
      if (blob.length > 0) yield { bytes: bufferOf(blob), remainingBytes };
    }
  } finally {
    await stream.return();
  }
}

async function* bytesOf(pieces: AsyncIterable<SnapshotPiece>): AsyncGenerator<Buffer, void, undefined> {
  for await (const { bytes } of pieces) yield bytes;
}
