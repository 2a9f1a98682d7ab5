/** Divides the jobs of an import into transactions, so that the jobs start in the order in which they were added. */
import { QueueKeys, unparsedJobIn } from '../common/keys.js';
import { digestOf, orderKeyOf } from '../common/order-keys.js';
import type { CopiedKey } from './copying.js';

const JOBS = '/jobs/';
const ORDER_KEY = /^([^]+?)\/\.queue\/order\/-?\d+\/([\da-z]+)\/[^/]+$/;
const PRIORITY_MARKER = /^([^]+?)\/\.queue\/priority\/-?\d+\/([^]+)$/;

/** The keys of one transaction. Its new order key (order-keys.ts), if any, must be written first. */
export interface JobBatch<Item> {
  readonly orderKey?: string | undefined;
  readonly items: readonly Item[];
}

export interface BatchLimits {
  readonly writesMax: number;
  readonly bytesMax: number;
}

/** A job with its priority marker. The two must share a revision, because the marker's revision ranks the job. */
interface ImportedJob<Item> {
  readonly name: string;
  readonly items: Item[];
  /** Undefined if the key does not show where the queue's name ends and the id begins. */
  readonly queue: string | undefined;
  readonly id: string;
  readonly priority: number;
  readonly revision: number;
  readonly position: number;
}

/** Whether the key's first revision decides when a job starts. */
export function ranksJob({ key, value }: CopiedKey): boolean {
  return (
    key.includes('/.queue/priority/') ||
    key.includes('/.queue/order/') ||
    (key.includes(JOBS) && unparsedJobIn(value) !== undefined)
  );
}

/** Sorts the keys that rank jobs into transactions, which must be written one after another. */
export function inJobOrder<Item extends CopiedKey>(items: readonly Item[], limits: BatchLimits): JobBatch<Item>[] {
  const batches: ImportedJob<Item>[][] = [];
  let [writes, bytes, isAscending, isOneQueue, digests] = [0, 0, true, true, new Set<string>()];
  for (const job of sortedJobsOf(items)) {
    const [last, digest] = [batches.at(-1)?.at(-1), digestOf(job.id)];
    const jobBytes = job.items.reduce((sum, { key, value }) => sum + key.length + value.length, 0);
    // Jobs of one revision start in the order of their ids. Any other order needs an order key, which has one queue.
    isAscending &&= last !== undefined && last.name < job.name;
    isOneQueue &&= job.queue !== undefined && job.queue === last?.queue && !digests.has(digest);
    if (
      !(isAscending || isOneQueue) ||
      writes + job.items.length > limits.writesMax ||
      bytes + jobBytes > limits.bytesMax
    ) {
      batches.push([]);
      [writes, bytes, isAscending, isOneQueue, digests] = [0, 0, true, true, new Set()];
    }
    batches.at(-1)?.push(job);
    digests.add(digest);
    [writes, bytes] = [writes + job.items.length, bytes + jobBytes];
  }

  return batches.map((jobs) => {
    const queue = jobs[0]?.queue;
    const hasOneQueue = queue !== undefined && jobs.every((job) => job.queue === queue);
    const orderKey = hasOneQueue ? orderKeyOf(new QueueKeys(queue), jobs, () => crypto.randomUUID()) : undefined;
    return { orderKey, items: jobs.flatMap((job) => job.items) };
  });
}

/** Returns each queue's jobs in their order at the source. The source's order keys are read, and left out. */
function sortedJobsOf<Item extends CopiedKey>(items: readonly Item[]): ImportedJob<Item>[] {
  const orders = new Map<string, string>();
  const keysByJob = new Map<string, Item[]>();
  for (const item of items) {
    const name = String(item.key);
    // Unlike a job, whose id may be any text, these two kinds of keys have no value.
    const [order, marker] = item.value.length === 0 ? [ORDER_KEY.exec(name), PRIORITY_MARKER.exec(name)] : [];
    const jobName = marker ? `${marker[1]}${JOBS}${marker[2]}` : name;
    if (order) orders.set(`${item.modRevision} ${order[1]}`, order[2] as string);
    else keysByJob.set(jobName, [...(keysByJob.get(jobName) ?? []), item]);
  }

  const jobs = Array.from(keysByJob, ([name, own]): ImportedJob<Item> => {
    const revision = own[0]?.modRevision ?? 0;
    const stored = own.map(({ value }) => unparsedJobIn(value)).find(Boolean);
    // A queue's name and an id may both contain "/jobs/", but a random id does not.
    const names = Array.from(name.matchAll(/\/jobs(?=\/)/g), ({ index }) => name.slice(0, index));
    const isClear = names.length === 1 || (stored?.randomId && stored.plannedAt === undefined);
    const queue = names.find((one) => orders.has(`${revision} ${one}`)) ?? (isClear ? names.at(-1) : undefined);
    const id = queue === undefined ? name : name.slice(queue.length + JOBS.length);
    const position = orders.get(`${revision} ${queue}`)?.indexOf(digestOf(id)) ?? 0;
    return { name, items: own, queue, id, priority: stored?.priority ?? 0, revision, position };
  });

  // All keys of a queue agree up to their first "/jobs/", so this keeps a queue's jobs together.
  const stemOf = ({ name }: ImportedJob<Item>): string => name.slice(0, name.indexOf(JOBS) + JOBS.length);
  return jobs.toSorted(
    (one, other) =>
      byText(stemOf(one), stemOf(other)) ||
      one.revision - other.revision ||
      one.position - other.position ||
      byText(one.name, other.name),
  );
}

function byText(one: string, other: string): number {
  return Number(one > other) - Number(one < other);
}
