/**
 * Repeats: schedules that are stored as data. A repeat is one job that is never done, with the id `~repeat/<id>`. Its
 * record holds the plan, and its delay ends at the next planned time.
 *
 * The worker that claims a repeat calls no handler. In one transaction, it adds a *run*, which is an ordinary job, and
 * delays the repeat again. That transaction needs the claim, so each planned time adds at most one run. A repeat has no
 * limit of attempts, and counts and listings leave it out. It has the priority of its runs, so that many repeats with
 * one time hold up no urgent job.
 */

import { withDefaults } from '@quorate/recipes/codecs/defaults';
import { commitWithReserve } from '@quorate/recipes/common/reserve';
import { firstKeyValueOf } from '@quorate/recipes/common/results';
import { warn } from '@quorate/recipes/common/retry';
import type * as Cron from '@quorate/recipes/cron/cron';
import { mistakeInTimes } from '@quorate/recipes/cron/cron-mistakes';
import { CALL_OPTION_CHECKS, type CallOptions } from '@quorate/store/arguments/call-options';
import type { OptionChecks } from '@quorate/store/arguments/checks';
import { checks } from '@quorate/store/arguments/store-checks';
import { describeValue } from '@quorate/store/arguments/values';
import type { Operation } from '@quorate/store/backend/backend';
import { op, when } from '@quorate/store/backend/operations';
import { BasicStore } from '@quorate/store/basic-store';
import { shareDeadline } from '@quorate/store/common/bounds';
import { invalid } from '@quorate/store/common/errors';
import { withFallback } from '@quorate/store/common/fallback';
import { octets } from '@quorate/store/common/octets';
import { RECORD_BYTES_MAX } from '@quorate/store/common/records';
import { withEmulatedTtlMax } from '@quorate/store/writes/emulated-write';
import { enqueueOperations } from '../add/adding.js';
import { delayOperations, dequeueOperations } from '../common/job-operations.js';
import {
  type QueueKeys,
  REPEAT_IDS,
  type StoredJob,
  type StoredPlan,
  textOfJob,
  unparsedJobIn,
} from '../common/keys.js';
import { JOB_CHECKS, type QueueSettings, type RunSettings } from '../common/options.js';
import { register } from '../common/registry.js';
import { type Claim } from './claim.js';
import { type Claims } from './claims.js';

/** The plan of a repeat. Each run gets `value`, and the options that add() also has. */
export interface RepeatOptions<Type> extends CallOptions, RunSettings {
  /** A cron pattern, as for `schedule()`. */
  readonly pattern: string;
  /** Time zone of the pattern, such as `Europe/Berlin`. Default: UTC. */
  readonly timeZone?: string | undefined;
  /** The value of each run. */
  readonly value: Type;
}

export const REPEAT_CHECKS: OptionChecks<RepeatOptions<unknown>> = {
  ...CALL_OPTION_CHECKS,
  priority: JOB_CHECKS.priority,
  group: JOB_CHECKS.group,
  attempts: JOB_CHECKS.attempts,
  timeoutMs: JOB_CHECKS.timeoutMs,
  pattern: checks.text,
  timeZone: checks.text,
  value: (_, value) => value,
};

/** The write that adds a run has the id in up to twenty keys. */
const ID_CHARS_MAX = 4_096;
/** Pause in milliseconds after a worker could not add a run. */
const RETRY_MS = 10_000;
/**
 * Longest delay of a repeat at etcd, in milliseconds. Each election there restarts all leases, so a weekly repeat would
 * never run in a cluster that elects a leader every few days.
 */
const ETCD_DELAY_MS_MAX = 3_600_000;
/**
 * Milliseconds from which a stored time in the future counts as the mistake of a wrong clock. A smaller mistake is
 * waited out, because its correction could run a planned time twice.
 */
const WRONG_CLOCK_MS = 86_400_000;
/** Tolerated difference between the clocks of a worker and the store, in milliseconds. */
const CLOCK_SKEW_MS = 60_000;

/** Only a program with repeats loads the cron library. */
let cron: Promise<typeof Cron> | undefined;
const loadCron = (): Promise<typeof Cron> => (cron ??= import('@quorate/recipes/cron/cron'));

type StoredRepeat = Pick<StoredJob, 'priority' | 'rateLimit'> & {
  readonly value: string;
  readonly repeat?: StoredPlan | undefined;
};

/** Returns the writes that give a repeat a new plan. */
function writeOperations(
  store: BasicStore,
  keys: QueueKeys,
  id: string,
  { value, rateLimit, priority: earlier = 0, repeat: earlierPlan }: StoredRepeat,
  plan: StoredPlan,
): readonly Operation[] {
  const { priority = 0 } = plan;
  // The record of a stored repeat may have another priority than its plan.
  const outdated = [...new Set([earlier, earlierPlan?.priority ?? 0])].filter((one) => one !== 0 && one !== priority);
  return [
    ...enqueueOperations(store, keys, id, value, { failures: 0, priority, rateLimit, repeat: plan }),
    ...outdated.map((one) => op.delete(keys.priority(one, id))),
  ];
}

/** Returns the writes by which a worker that is adding a run loses its claim, and so adds none. */
function unclaimOperations(keys: QueueKeys, id: string): readonly Operation[] {
  return [keys.of('claims', id), keys.marker('alone', id), keys.marker('shared', id)].map((key) => op.delete(key));
}

/**
 * Delays a repeat until its planned time, but not past its pattern's next time by this process's clock. A clock that is
 * behind would otherwise add its whole error to the delay, and all runs in that time would be lost.
 */
function waitOperations(
  store: BasicStore,
  keys: QueueKeys,
  id: string,
  { pattern, timeZone, nextAt }: StoredPlan,
  timeAfter: typeof Cron.timeAfter,
  nowMs: number = store.clock.dateMs(),
): readonly Operation[] {
  if (nextAt <= nowMs) return [op.delete(keys.of('delays', id))];
  const ownAt = timeAfter(pattern, timeZone, nowMs);
  const delayMs = Math.min(nextAt, typeof ownAt === 'number' ? ownAt : Infinity) - nowMs;
  return delayOperations(store, keys, id, delayMs).map(limitRepeatDelay);
}

/** Limits the put of a repeat's delay, but only at etcd. Returns the same operation. */
export function limitRepeatDelay(delay: Operation): Operation {
  return withEmulatedTtlMax(delay, ETCD_DELAY_MS_MAX);
}

/** Returns the time of the last run, or 0 if there is none or a wrong clock has stored it. */
function trusted(lastAt: number | undefined, nowMs: number): number {
  return lastAt !== undefined && lastAt <= nowMs + WRONG_CLOCK_MS ? lastAt : 0;
}

/** Stores a repeat, unless it is stored with this plan already. `json` is the value of its runs. */
export async function setRepeat(
  store: BasicStore,
  { keys, rateLimit }: QueueSettings<unknown>,
  name: string,
  json: string,
  options: RepeatOptions<unknown>,
): Promise<void> {
  const { pattern, timeZone = 'UTC', priority, group, attempts, timeoutMs, signal, deadlineMs } = options;
  const remaining = shareDeadline(store.clock, { signal, deadlineMs });
  const mistake = mistakeInTimes(checks.text('pattern', pattern), timeZone);
  if (mistake !== undefined) throw invalid(`the repeat ${describeValue(name)} ${mistake}`);
  if (name.length > ID_CHARS_MAX) throw checks.invalidValue('id', name, `at most ${ID_CHARS_MAX} characters`);
  if (octets(json).length > RECORD_BYTES_MAX) {
    throw invalid(`the value of the repeat ${describeValue(name)} is too large; allowed: ${RECORD_BYTES_MAX} bytes`);
  }

  const { firstTimeAfter, timeAfter } = await loadCron();
  const [id, settings] = [REPEAT_IDS + name, { pattern, timeZone, priority, group, attempts, timeoutMs }];
  const at = keys.of('jobs', id);

  // The read comes first, so that storing the same plan again needs no write, which a full store would refuse.
  for (let found = await store.kv.get(at, remaining()); ; ) {
    const stored = found && unparsedJobIn(found.value);
    const { nextAt: dueAt, lastAt, ...earlier } = stored?.repeat ?? {};
    const isSamePlan = JSON.stringify([earlier, stored?.rateLimit]) === JSON.stringify([settings, rateLimit]);
    if (stored?.value === json && isSamePlan) break;

    // A run that is due keeps its time if only the value or an option changes.
    const keepsTimes = stored?.repeat?.pattern === pattern && stored.repeat.timeZone === timeZone;
    const nowMs = store.clock.dateMs();
    const afterMs = Math.max(nowMs, trusted(lastAt, nowMs));
    const nextAt = keepsTimes ? (dueAt as number) : firstTimeAfter(pattern, timeZone, afterMs);
    const plan = { ...settings, nextAt, lastAt };
    const waiting = waitOperations(store, keys, id, plan, timeAfter);
    const success = [
      ...writeOperations(store, keys, id, { ...stored, value: json, rateLimit }, plan),
      ...(found === undefined
        ? [op.delete(keys.behind(id)), ...waiting]
        : [op.txn([when.absent(keys.behind(id))], waiting), ...unclaimOperations(keys, id)]),
    ];

    const write = { compare: [when.modRevision(at, '=', found?.modRevision ?? 0)], success, failure: [op.get(at)] };
    const { result } = await withFallback(BasicStore.backendOf(store), remaining(), (bounds) =>
      BasicStore.writesOf(store).run(write, bounds),
    );
    if (result.succeeded) break;
    found = firstKeyValueOf(result.results[0]);
  }
  await register(store, keys.name, remaining());
}

/** Blocks a repeat with the key that blocks a group's later jobs, which every worker obeys. */
export async function pauseRepeat(
  store: BasicStore,
  keys: QueueKeys,
  name: string,
  call: CallOptions,
): Promise<boolean> {
  const id = REPEAT_IDS + name;
  const writes = [op.put(keys.behind(id), ''), op.delete(keys.of('delays', id)), ...unclaimOperations(keys, id)];
  return (await commitWithReserve(store, [when.exists(keys.of('jobs', id))], writes, [], call)).succeeded;
}

/** Unblocks a repeat, and skips the times that have passed. */
export async function resumeRepeat(
  store: BasicStore,
  keys: QueueKeys,
  name: string,
  call: CallOptions,
): Promise<boolean> {
  const [id, remaining, { timeAfter }] = [REPEAT_IDS + name, shareDeadline(store.clock, call), await loadCron()];
  for (;;) {
    const [found, pause] = await store.kv.getMany([keys.of('jobs', id), keys.behind(id)], remaining());
    const stored = found && unparsedJobIn(found.value);
    if (found === undefined || stored?.repeat === undefined) return false;
    if (pause === undefined) return true;

    const { pattern, timeZone } = stored.repeat;
    const nextAt = timeAfter(pattern, timeZone, Math.max(store.clock.dateMs(), stored.repeat.nextAt - 1));
    const plan = typeof nextAt === 'number' ? { ...stored.repeat, nextAt } : stored.repeat;
    const writes =
      nextAt === undefined
        ? endOperations(keys, id, stored)
        : [...writeOperations(store, keys, id, stored, plan), ...waitOperations(store, keys, id, plan, timeAfter)];
    const isUnchanged = when.modRevision(found.key, '=', found.modRevision);
    if ((await commitWithReserve(store, [isUnchanged], [op.delete(pause.key), ...writes], [], remaining())).succeeded) {
      return true;
    }
  }
}

/** Returns the writes that delete a repeat whose pattern has no further time. */
function endOperations(keys: QueueKeys, id: string, stored: StoredJob): readonly Operation[] {
  return [op.delete(keys.of('jobs', id)), ...dequeueOperations(keys, id, stored)];
}

/**
 * Returns the present time. A worker that seems to be late would skip planned times, so it believes no later time than
 * the store gives its claim. etcd gives none.
 */
async function dateOfClaim(store: BasicStore, { revision }: Claim, plannedAt: number): Promise<number> {
  if (store.clock.dateMs() < plannedAt + CLOCK_SKEW_MS) return store.clock.dateMs();
  const storeMs = await BasicStore.backendOf(store)
    .dateOf?.(revision, { signal: store.draining })
    .catch(() => undefined);
  const ownMs = store.clock.dateMs();
  return storeMs === undefined || ownMs < storeMs + CLOCK_SKEW_MS ? ownMs : Math.max(plannedAt, storeMs);
}

/** Returns the operation that adds a run for the repeat's next time, unless a job has the run's id. */
export function addRunOperation(
  store: BasicStore,
  keys: QueueKeys,
  runId: string,
  { value, rateLimit, repeat, lacksDefaults }: StoredRepeat & Pick<StoredJob, 'lacksDefaults'> & { repeat: StoredPlan },
  addedAt: number,
): Operation {
  const { pattern: _pattern, timeZone: _timeZone, lastAt: _lastAt, nextAt: plannedAt, ...settings } = repeat;
  const run = { ...settings, rateLimit, failures: 0, addedAt, plannedAt, lacksDefaults, randomId: true } as const;
  const isNew = [when.absent(keys.of('jobs', runId)), when.absent(keys.of('failed', runId))];
  return op.txn(isNew, enqueueOperations(store, keys, runId, value, run));
}

/** If the schema refuses the value, the run is still added, and its attempts fail with the reason. */
async function valueOfRun(codec: QueueSettings<unknown>['codec'], json: string): Promise<string> {
  return codec ? await withDefaults(codec.schema, JSON.parse(json)).then(JSON.stringify, () => json) : json;
}

/**
 * Stores the schema's defaults in a claimed run that lacks them, so that all its attempts get the same ones. Returns
 * false, and keeps the claim, if there are none.
 */
export async function storeDefaults(
  store: BasicStore,
  { keys, codec }: QueueSettings<unknown>,
  claims: Claims,
  claim: Claim,
): Promise<boolean> {
  const { value, lacksDefaults: _lacks, ...run } = unparsedJobIn(claim.stored) as StoredJob & { value: string };
  const filled = await valueOfRun(codec, value);
  if (filled === value) return false;
  const storing = op.put(keys.of('jobs', claim.id), textOfJob(filled, run));
  await claims.releasing.putBack(claim, delayOperations(store, keys, claim.id, RETRY_MS), [storing]);
  return true;
}

/** Adds the run of a claimed repeat if it is due, and delays the repeat until its next time. */
export async function advanceRepeat(
  store: BasicStore,
  { keys, codec }: QueueSettings<unknown>,
  claims: Claims,
  claim: Claim,
): Promise<void> {
  const { id } = claim;
  const stored = unparsedJobIn(claim.stored) as StoredJob & { value: string; repeat: StoredPlan };
  const { repeat } = stored;
  const { pattern, timeZone, nextAt: plannedAt, lastAt } = repeat;
  const { timeAfter } = await loadCron();

  // The store's clock ends the delay, and this worker's clock may be behind. An import may have dropped the delay.
  const nowMs = await dateOfClaim(store, claim, plannedAt);
  if (plannedAt > nowMs) {
    // A process whose clock is far ahead may have stored a time that skips many runs.
    const [nextAt, latestAt] = [0, WRONG_CLOCK_MS].map((ms) => timeAfter(pattern, timeZone, nowMs + ms));
    const isWrong = typeof nextAt === 'number' && typeof latestAt === 'number' && plannedAt > latestAt;
    const plan = isWrong ? { ...repeat, nextAt } : repeat;
    const correction = isWrong ? writeOperations(store, keys, id, stored, plan) : [];
    return await claims.releasing.putBack(claim, [...correction, ...waitOperations(store, keys, id, plan, timeAfter)]);
  }

  const later = delayOperations(store, keys, id, RETRY_MS);
  const nextAt = timeAfter(pattern, timeZone, nowMs);
  if (typeof nextAt === 'string') {
    warn(`a worker of ${keys.name} cannot run the repeat ${describeValue(id.slice(REPEAT_IDS.length))}`, nextAt);
    return await claims.releasing.putBack(claim, later);
  }

  const previousAt = trusted(lastAt, nowMs);
  const runIdAt = (dateMs: number): string => `${id.slice(REPEAT_IDS.length)}@${new Date(dateMs).toISOString()}`;
  const [runId, previousId] = [runIdAt(plannedAt), runIdAt(Math.max(0, previousAt))];
  const value = await valueOfRun(codec, stored.value);
  // A process whose clock is far behind may have planned a time that has had its run.
  const adding = plannedAt > previousAt ? [addRunOperation(store, keys, runId, { ...stored, value }, nowMs)] : [];

  const advance = (at: number | undefined): readonly Operation[] =>
    nextAt === undefined
      ? endOperations(keys, id, stored)
      : writeOperations(store, keys, id, stored, { ...repeat, nextAt, lastAt: at });
  // A previous run that still waits for its first attempt stands for this time too. A failure writes a job again.
  const isWaiting = [
    when.version(keys.of('jobs', previousId), '=', 1),
    ...[keys.of('claims', previousId), keys.marker('postponed', previousId)].map((key) => when.absent(key)),
  ];
  const advancing = op.txn(isWaiting, advance(lastAt), [...adding, ...advance(Math.max(plannedAt, previousAt))]);
  const waiting = nextAt === undefined ? [] : waitOperations(store, keys, id, { ...repeat, nextAt }, timeAfter, nowMs);
  // A full store takes no run. The repeat then tries again later, and leaves its slot to jobs that free space.
  await claims.releasing.putBack(claim, later, [advancing, ...waiting]);
}
