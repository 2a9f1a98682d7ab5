/** Turns the arguments of add() into the operations that write a job, with all its parts and theirs. */
import { describeValue } from '@quorate/store/arguments/values';
import type { Condition, Operation } from '@quorate/store/backend/backend';
import { op, when } from '@quorate/store/backend/operations';
import type { BasicStore } from '@quorate/store/basic-store';
import { invalid, isTooLarge, StoreError, withDetail } from '@quorate/store/common/errors';
import { onSuccess } from '@quorate/store/writes/commit-hooks';
import { withoutMarkerKey } from '@quorate/store/writes/once-markers';
import { refusal } from '@quorate/store/writes/refused-keys';
import { delayOperations } from '../common/job-operations.js';
import { PARTS_MAX, type PartLink, type QueueKeys, type StoredJob } from '../common/keys.js';
import type { JobSettings } from '../common/options.js';
import { addPartOperation, nested, waitOperation } from '../common/parts.js';
import { QueueReader } from '../common/reader.js';
import { enqueueOperations, newToken, type PreparedJob, unusedIdConditions } from './adding.js';

/** Number of parts whose ids one nested transaction checks. */
const CHECKED_TOGETHER = 8;
const ID_TAKEN = "a part's id is taken, so nothing was written";

/** A job that has not been written yet. */
export interface JobDraft {
  readonly keys: QueueKeys;
  readonly id: string;
  readonly json: string;
  readonly settings: JobSettings & Pick<StoredJob, 'rateLimit'>;
  readonly parts: readonly JobDraft[] | undefined;
  /** Number of its parts, including theirs. */
  readonly size: number;
  /** The key of the job with which this part has been added. */
  addedWith?: string;
}

/** A process may hold several copies of the library, so an operation of prepare() carries its draft itself. */
const DRAFT = Symbol.for('quorate.draft');

export function draftOf(keys: QueueKeys, json: string, settings: JobDraft['settings'], fallbackId?: string): JobDraft {
  const id = settings.id ?? fallbackId ?? crypto.randomUUID();
  const parts = settings.parts?.map((operation, index) => {
    const part = (operation as { readonly [DRAFT]?: JobDraft } | undefined)?.[DRAFT];
    if (part === undefined) throw invalid(`parts[${index}] must be the result of \`await queue.prepare(value)\``);
    return part;
  });

  const size = parts?.reduce((sum, part) => sum + 1 + part.size, 0) ?? 0;
  if (size > PARTS_MAX) {
    throw invalid(`the job has ${size} parts, including theirs; allowed: ${PARTS_MAX}. Let each part do more work`);
  }
  return { keys, id, json, settings, parts, size };
}

function usedTwice({ keys, id }: JobDraft): StoreError {
  return invalid(
    `the job ${describeValue(id)} of ${keys.name} is used as a part twice; call prepare() for each use, with another id`,
  );
}

/** Returns the operation of prepare(). */
export function operationOf(store: BasicStore, draft: JobDraft): Operation {
  const build = (): Operation['requestTxn'] =>
    op.txn(unusedIdConditions(draft.keys, draft.id), prepareJob(store, draft).success).requestTxn;
  // Each link of a chain would otherwise build the operations of all earlier links, although only the last is sent.
  let built = draft.size === 0 ? build() : undefined;
  const operation = {
    get requestTxn() {
      return (built ??= build());
    },
  };
  if (draft.size > 0) onSuccess(operation, () => markAdded(draft));
  return Object.defineProperty(operation, DRAFT, { value: draft });
}

/** `used` collects the parts of all jobs that one call adds. */
export function prepareJob(store: BasicStore, draft: JobDraft, used?: Set<JobDraft>): PreparedJob {
  // The parts come first, so that they are before their parent if they share its group.
  const parts = draft.size === 0 ? [] : [op.txn([], nested(partOperations(store, draft, used)))];
  const job = prepareOne(store, draft, undefined);
  return parts.length === 0 ? job : { ...job, success: [...job.success, ...parts] };
}

function prepareOne(store: BasicStore, draft: JobDraft, parent: PartLink | undefined): PreparedJob {
  const { keys, id, json, parts } = draft;
  const { id: given, delayMs = 0, priority = 0, group, attempts, timeoutMs, rateLimit } = draft.settings;
  const token = given === undefined ? undefined : newToken(store);
  const job = {
    failures: 0,
    addedAt: store.clock.dateMs(),
    priority: priority || undefined,
    group,
    attempts,
    timeoutMs,
    rateLimit,
    token,
    randomId: given === undefined || undefined,
    parts: parts?.length || undefined,
    parent,
  };

  // A parent with a delay of its own begins to wait for its parts when that delay has ended.
  const delay = delayMs === 0 && job.parts ? [waitOperation(keys, id)] : delayOperations(store, keys, id, delayMs);
  // When a write with `once` is repeated, the job's delay may have passed.
  const success = [...enqueueOperations(store, keys, id, json, job), ...delay.map(withoutMarkerKey)];
  return { id, token, priority, success };
}

/** Lists the parts of a job and theirs, each before its parent. */
function linkedPartsOf(
  { keys, id, settings, parts = [] }: JobDraft,
  found: [JobDraft, PartLink][] = [],
  hasGroupAbove = false,
): readonly [JobDraft, PartLink][] {
  const grouped = hasGroupAbove || settings.group !== undefined;
  for (const [index, part] of parts.entries()) {
    linkedPartsOf(part, found, grouped);
    const isGroupFree = (part.settings.group !== undefined && !grouped) || undefined;
    found.push([part, { queue: keys.name, id, index, count: parts.length, isGroupFree }]);
  }
  return found;
}

function partOperations(store: BasicStore, root: JobDraft, used = new Set<JobDraft>()): readonly Operation[] {
  const linked = linkedPartsOf(root);
  const rootKey = root.keys.of('jobs', root.id);
  const seen = new Set([rootKey]);
  for (const [part] of linked) {
    const key = part.keys.of('jobs', part.id);
    if (seen.has(key) || used.has(part) || (part.addedWith ?? rootKey) !== rootKey) throw usedTwice(part);
    seen.add(key);
    used.add(part);
  }

  // A false condition would only skip some parts. The refusal makes the caller's whole transaction fail instead.
  const refused = [refusal(rootKey, ID_TAKEN)];
  return Array.from({ length: Math.ceil(linked.length / CHECKED_TOGETHER) }, (_, at) => {
    const some = linked.slice(at * CHECKED_TOGETHER, (at + 1) * CHECKED_TOGETHER);
    const writes = some.flatMap(([part, link]) => [
      ...prepareOne(store, part, link).success,
      addPartOperation(link, { id: part.id, queue: part.keys.name }),
    ]);
    return op.txn(
      some.flatMap(([part]) => freeIdConditions(part)),
      writes,
      refused,
    );
  });
}

function freeIdConditions({ keys, id, settings }: JobDraft): readonly Condition[] {
  return settings.id === undefined ? [when.absent(keys.of('jobs', id))] : unusedIdConditions(keys, id);
}

/** Notes that a job has been added, so that no other job can use its parts. */
export function markAdded(root: JobDraft): void {
  if (root.size > 0) for (const [part] of linkedPartsOf(root)) part.addedWith = root.keys.of('jobs', root.id);
}

/** Replaces the store's refusal of parts with an error that names the cause. Returns any other error as it is. */
export async function withTakenId(store: BasicStore, error: unknown, drafts: readonly JobDraft[]): Promise<unknown> {
  if (isTooLarge(error) && drafts.some(({ size }) => size > 0)) {
    const advice =
      'a job and all its parts must fit into one write, so give it fewer parts, or parts with smaller values';
    return withDetail(error as StoreError, advice);
  }
  if (!(error instanceof StoreError) || error.code !== 'future-revision') return error;
  const parts = drafts.flatMap((draft) => linkedPartsOf(draft).map(([part]) => part));
  const kinds = ['jobs', 'failed', 'done'] as const;
  const names = parts.flatMap(({ keys, id }) => kinds.map((kind) => keys.of(kind, id)));
  const found = await new QueueReader(store, (drafts[0] as JobDraft).keys, () => ({})).get(names).catch(() => []);

  const taken = parts[Math.floor(found.findIndex((key) => key !== undefined) / kinds.length)];
  const which = taken && `: ${taken.keys.name} has, or has just finished, a job with the id ${describeValue(taken.id)}`;
  return new StoreError('invalid-argument', error.outcome, `${ID_TAKEN}${which ?? ''}`);
}
