/**
 * Serves `/health`, `/livez` and `/readyz` with the same responses as etcd [E46], so that probes and dashboards made
 * for etcd work.
 *
 *     /livez?verbose     [+]serializable_read ok
 *                        ok
 *     /readyz (503)      [+]data_corruption ok
 *                        [-]linearizable_read failed: no leader
 *
 * A member that is still starting is alive but not ready.
 */
import { messageOf } from '@quorate/common/message-of';
import type { Member, ReadOptions } from '@quorate/member';
import type { DiskHang } from '@quorate/member/serving';
import { text, textError } from '../http/responses.js';
import { type HttpResponse, JSON_TYPE } from '../http/types.js';

/** A health check. Resolves with the failure reason, or with undefined if the check passes. */
type Check = (member: Member) => Promise<string | undefined>;

/** The key that the health checks read. It need not exist, because any response counts as success. */
const PROBE_KEY = 'health';
const AWAITS_AUTH = 'authentication is not enabled yet';

function readCheck(options: ReadOptions): Check {
  return async (member) => {
    try {
      await member.kv.get(PROBE_KEY, options);
      return undefined;
    } catch (error) {
      return reasonOf(error);
    }
  };
}

const localRead = readCheck({ consistency: 'serializable' });
/**
 * A member that differs from the majority refuses reads. It still counts as alive, because the quorum may need its
 * vote.
 */
const serializableRead: Check = async (member) => {
  const reason = await localRead(member);
  if (reason === undefined) return undefined;
  const { id, check } = member.cluster.status();
  return check?.differing.includes(id) === true ? undefined : reason;
};
const leaderRead = readCheck({ consistency: 'linearizable' });

/** Maximum probes waiting for the leader: about as many as fit in the memory budget for probes. */
const WAITING_PROBES_MAX = 512;
const waitingProbes = new Set<(reason: string) => void>();

/**
 * Reads through the leader. The memory budget evicts the oldest probe for a new one, so the oldest wait ends too, which
 * frees its request.
 */
const linearizableRead: Check = (member) =>
  new Promise((resolve) => {
    const end = (reason: string | undefined): void => {
      waitingProbes.delete(end);
      resolve(reason);
    };
    const [oldest] = waitingProbes;
    if (waitingProbes.size >= WAITING_PROBES_MAX) {
      oldest?.(`too many probes: at most ${WAITING_PROBES_MAX} can wait for the leader at once`);
    }
    waitingProbes.add(end);
    void leaderRead(member).then(end);
  });

/**
 * Checks only whether the CORRUPT alarm is raised. The member's own data is not scanned, because a member that finds
 * corruption stops itself.
 */
const dataCorruption: Check = (member) => {
  const isRaised = alarmsOf(member).includes('CORRUPT');
  return Promise.resolve(isRaised ? 'alarm activated: CORRUPT' : undefined);
};

type AlarmName = 'NOSPACE' | 'CORRUPT';

/** The active alarms, with etcd's names and in etcd's order. */
function alarmsOf(member: Member): readonly AlarmName[] {
  return member.executor
    .store()
    .alarms()
    .map(({ alarm }) => (alarm === 'no-space' ? 'NOSPACE' : 'CORRUPT'));
}

const nonLearner: Check = (member) => {
  const { role } = member.cluster.status();
  if (role === 'learner') return Promise.resolve('this member is a learner');
  return Promise.resolve(role === 'removed' ? 'this member is removed' : undefined);
};

const LIVEZ_CHECKS: ReadonlyMap<string, Check> = new Map([['serializable_read', serializableRead]]);
const READYZ_CHECKS: ReadonlyMap<string, Check> = new Map([
  ['data_corruption', dataCorruption],
  ['serializable_read', serializableRead],
  ['linearizable_read', linearizableRead],
  ['non_learner', nonLearner],
]);

/** State of the server that the checks need. */
export interface ServerCondition {
  readonly member: Member | undefined;
  readonly stopping: boolean;
}

/** Results of one check of `/livez` or `/readyz`. */
export interface CheckCounts {
  readonly type: 'livez' | 'readyz';
  readonly name: string;
  successes: number;
  failures: number;
  hasSucceeded: boolean;
}

export interface HealthCounts {
  readonly successes: number;
  readonly failures: number;
}

export class HealthChecks {
  #successes = 0;
  #failures = 0;
  /**
   * The reason why this member refuses clients because of a second cluster (split brain), for example because it runs
   * alone while its former cluster still lists it. Normally undefined.
   */
  misplaced: string | undefined;
  /** Whether the member would bootstrap after the loss of its disk, without asking another member. */
  lacksJoinAddress = false;
  /** Whether the member refuses clients because it has yet to enable authentication. */
  awaitsAuth: () => boolean = () => false;
  /** Whether a changed QUORATE_ROOT_PASSWORD may not have ended the old password yet. */
  awaitsPassword = false;
  diskHang: () => DiskHang | undefined = () => undefined;

  /** All checks by type and name, including those that never ran. */
  readonly checks: readonly CheckCounts[] = [
    ...[...LIVEZ_CHECKS.keys()].map((name) => noCounts('livez', name)),
    ...[...READYZ_CHECKS.keys()].map((name) => noCounts('readyz', name)),
  ];

  /** Counts of healthy and unhealthy `/health` responses. */
  get counts(): HealthCounts {
    return { successes: this.#successes, failures: this.#failures };
  }

  /**
   * Responds to `/health` with the cluster's health as this member sees it. With `?serializable=true`, reports only
   * this member's health. Each `exclude` parameter names an alarm to ignore, as in `?exclude=NOSPACE`.
   */
  async health(serverState: ServerCondition, query: string): Promise<HttpResponse> {
    const parameters = new URLSearchParams(query);
    const reason =
      this.misplaced ??
      (this.awaitsAuth() ? AWAITS_AUTH : undefined) ??
      this.#diskFailure(query) ??
      (await healthReason(serverState, parameters.get('serializable') === 'true', parameters.getAll('exclude')));
    const body = JSON.stringify({ health: reason === '' ? 'true' : 'false', reason });
    if (reason !== '') {
      this.#failures += 1;
      return textError(503, body);
    }
    this.#successes += 1;
    return { status: 200, contentType: JSON_TYPE, body };
  }

  /** Serves `/livez` or one of its checks. Returns undefined for an unknown check. */
  async livez(
    serverState: ServerCondition,
    check: string | undefined,
    query: string,
  ): Promise<HttpResponse | undefined> {
    const checks = select(LIVEZ_CHECKS, check);
    if (checks === undefined) return undefined;
    // A member that is still replaying its log counts as alive: a restart would not help.
    return serverState.member === undefined ? text(200, 'ok\n') : this.#run('livez', checks, serverState.member, query);
  }

  /** Serves `/readyz` or one of its checks. Returns undefined for an unknown check. */
  async readyz(
    serverState: ServerCondition,
    check: string | undefined,
    query: string,
  ): Promise<HttpResponse | undefined> {
    const checks = select(READYZ_CHECKS, check);
    if (checks === undefined) return undefined;
    if (serverState.stopping) return textError(503, '[-]running failed: this member is stopping');
    if (serverState.member === undefined) return textError(503, '[-]running failed: starting');
    if (this.misplaced !== undefined) return textError(503, `[-]own_cluster failed: ${this.misplaced}`);
    if (this.awaitsAuth()) return textError(503, `[-]running failed: ${AWAITS_AUTH}`);
    const disk = check === undefined ? this.#diskFailure(query) : undefined;
    if (disk !== undefined) return textError(503, `[-]disk failed: ${disk}`);
    const response = await this.#run('readyz', checks, serverState.member, query);
    // The change needs a leader. A probe that asks for none must pass without it, or a lone survivor would be killed.
    const needsLeader =
      check === undefined && !new URLSearchParams(query).getAll('exclude').includes('linearizable_read');
    if (response.status !== 200 || !needsLeader || !this.awaitsPassword) return response;
    return textError(503, "[-]running failed: checking root's password");
  }

  /**
   * Describes a hanging disk, without the file path, because probes need no login. `/livez` ignores the disk, because a
   * restart does not help.
   */
  #diskFailure(query: string): string | undefined {
    const hang = this.diskHang();
    if (hang === undefined || new URLSearchParams(query).getAll('exclude').includes('disk')) return undefined;
    return `the disk is stalled: a ${hang.operation} has not completed after ${hang.milliseconds} ms`;
  }

  async #run(
    type: CheckCounts['type'],
    checks: ReadonlyMap<string, Check>,
    member: Member,
    query: string,
  ): Promise<HttpResponse> {
    return await runChecks(checks, member, query, (name, isOk) => {
      const counts = this.checks.find((one) => one.type === type && one.name === name);
      if (counts === undefined) return;
      counts.hasSucceeded = isOk;
      if (isOk) counts.successes += 1;
      else counts.failures += 1;
    });
  }
}

function noCounts(type: CheckCounts['type'], name: string): CheckCounts {
  return { type, name, successes: 0, failures: 0, hasSucceeded: false };
}

async function healthReason(
  serverState: ServerCondition,
  serializable: boolean,
  excluded: readonly string[],
): Promise<string> {
  if (serverState.member === undefined) return 'RAFT NO LEADER';
  const before = alarmReason(serverState.member, excluded);
  if (before !== undefined) return before;
  if (!serializable && serverState.member.cluster.status().leaderId === 0) return 'RAFT NO LEADER';
  const failure = await (serializable ? serializableRead : linearizableRead)(serverState.member);
  // Check the alarms again: after a linearizable read, this member knows about every alarm that was raised before the
  // request.
  return alarmReason(serverState.member, excluded) ?? (failure === undefined ? '' : `RANGE ERROR:${failure}`);
}

function alarmReason(member: Member, excluded: readonly string[]): string | undefined {
  const alarm = alarmsOf(member).find((name) => !excluded.includes(name));
  return alarm && `ALARM ${alarm}`;
}

function select(checks: ReadonlyMap<string, Check>, name: string | undefined): ReadonlyMap<string, Check> | undefined {
  if (name === undefined) return checks;
  const check = checks.get(name);
  return check === undefined ? undefined : new Map([[name, check]]);
}

async function runChecks(
  checks: ReadonlyMap<string, Check>,
  member: Member,
  query: string,
  ended: (name: string, isOk: boolean) => void,
): Promise<HttpResponse> {
  const parameters = new URLSearchParams(query);
  const excluded = new Set(parameters.getAll('exclude'));

  const lines = await Promise.all(
    [...checks].map(async ([name, check]) => {
      if (excluded.has(name)) return `[+]${name} excluded: ok`;
      const failure = await check(member);
      ended(name, failure === undefined);
      return failure === undefined ? `[+]${name} ok` : `[-]${name} failed: ${failure}`;
    }),
  );

  if (lines.some((line) => line.startsWith('[-]'))) return textError(503, lines.join('\n'));
  return text(200, parameters.has('verbose') ? `${lines.join('\n')}\nok\n` : 'ok\n');
}

function reasonOf(error: unknown): string {
  return messageOf(error).replaceAll('\n', ' ');
}
