/**
 * Checks a queue by the revisions that the cluster commits, and by what the handlers have done. The rules, by name:
 *
 *   job lost        a job leaves the queue only after its handler has returned, or after its last attempt [J1]
 *   job stuck       every job ends once the faults have stopped, and leaves no marker key behind [J2]
 *   one claim       only a queued job without a claim or a delay is claimed [J3]
 *   one completion  a job is added once, and its completion commits once: with its deletion, for its latest claim [J4]
 *   group           only the oldest job of a group is claimed [J5]
 *   rate limit      no period has more claims than the limit allows [J6]
 *   attempt         an attempt counts only if its handler has failed, or its process was disrupted (troubles.ts) [J7]
 */
import { jobIn, QueueKeys, type StoredJob } from '@quorate/api/internal';
import type { KeyValue, StoreEvent, Store as StoreState } from '@quorate/store';
import { require } from '../../checks/violation.js';
import { entriesOf } from '../judges.js';

export const KEYS: QueueKeys = new QueueKeys('work');
/** Prefix of the keys that completions write. Each has a job's id in its name, and the revision of the claim as its value. */
export const EFFECTS = 'effects/';

export interface LedgerOptions {
  readonly attempts: number;
  readonly rateLimit?: { readonly count: number; readonly perMs: number };
  nowMs(): number;
  mayHaveCrashed(process: string, claimedMs: number): boolean;
}

export interface Account {
  readonly id: string;
  readonly group: string | undefined;
  readonly priority: number;
  state: 'queued' | 'done' | 'failed';
  /** The latest claim, which may have ended. */
  claim?: { readonly revision: number; readonly process: string; readonly atMs: number };
  /** The revisions of the claims that may count as attempts. */
  readonly spent: Set<number>;
  /** Maps the revision of each claim whose handler has returned to whether the handler added a write to the job's completion. */
  readonly returned: Map<number, boolean>;
}

export class Ledger {
  /** Virtual time at which a job was last added or has last ended. */
  progressMs = 0;
  readonly #options: LedgerOptions;
  /** The jobs in the order in which they were added. */
  readonly #accounts = new Map<string, Account>();
  /** The revision at which each present key was last written. */
  readonly #written = new Map<string, number>();
  /** The time of each job claim in milliseconds, on the clock by which keys expire. */
  readonly #starts: number[] = [];

  constructor(options: LedgerOptions) {
    this.#options = options;
  }

  get queued(): readonly Account[] {
    return [...this.#accounts.values()].filter(({ state }) => state === 'queued');
  }

  accountOf(id: string): Account {
    const account = this.#accounts.get(id);
    require(account !== undefined, 'job lost', () => `job ${id} was never stored`);
    return account;
  }

  see(events: readonly StoreEvent[], keyTimeMs: number): void {
    for (const { type, keyValue } of events) {
      if (type === 'put') this.#written.set(keyValue.key, keyValue.modRevision);
      else this.#written.delete(keyValue.key);
    }
    const each = (wanted: StoreEvent['type'], prefix: string, see: (id: string, found: KeyValue) => void): void => {
      for (const { type, keyValue } of events)
        if (type === wanted && keyValue.key.startsWith(prefix)) see(keyValue.key.slice(prefix.length), keyValue);
    };
    each('put', KEYS.of('jobs', ''), (id, found) =>
      found.version === 1 ? this.#added(id, found) : this.#recorded(id, found),
    );
    each('put', KEYS.of('failed', ''), (id, found) => this.#recorded(id, found));
    each('put', EFFECTS, (id, found) => this.#completed(id, found));
    each('delete', KEYS.of('jobs', ''), (id, found) => this.#left(id, found));
    each('delete', KEYS.of('claims', ''), (id) => this.#released(id));
    each('put', KEYS.of('claims', ''), (id, found) => {
      this.#claimed(id, found);
      this.#started(keyTimeMs);
    });
  }

  /** Checks the final state, in which every job has ended. */
  judge(state: StoreState): void {
    for (const { name } of entriesOf(state, KEYS.prefix)) {
      const mayStay = /^(done|failed|\.queue\/(workers|remembered|permits|results|clearing))\//.test(name);
      require(mayStay, 'job stuck', () => `the key ${name} has outlived its job`);
    }
  }

  #added(id: string, { value }: KeyValue): void {
    require(!this.#accounts.has(id), 'one completion', () => `job ${id} is queued again after its end`);
    const { group, priority = 0 } = jobIn(value) as StoredJob;
    this.#accounts.set(id, { id, group, priority, state: 'queued', spent: new Set(), returned: new Map() });
    this.progressMs = this.#options.nowMs();
  }

  #recorded(id: string, { value }: KeyValue): void {
    const { failures, excused = 0, error } = jobIn(value) as StoredJob;
    const { size } = this.accountOf(id).spent;
    require(failures + excused <= size, 'attempt', () =>
      `job ${id} is charged ${failures + excused} attempts, and has spent ${size}; its error: ${error}`);
  }

  #completed(id: string, { value }: KeyValue): void {
    const { state, claim } = this.accountOf(id);
    const revision = Number(new TextDecoder().decode(value));
    require(state === 'queued' && !this.#written.has(KEYS.of('jobs', id)), 'one completion', () =>
      `a completion of job ${id}, which is ${state}, commits without the job's deletion`);
    require(revision === claim?.revision, 'one completion', () =>
      `job ${id} is completed for the claim of revision ${revision}, after that of ${claim?.revision}`);
  }

  #left(id: string, { modRevision }: KeyValue): void {
    const account = this.accountOf(id);
    const { claim, spent, returned } = account;
    const isWritten = (key: string): boolean => this.#written.get(key) === modRevision;
    this.progressMs = this.#options.nowMs();
    account.state = isWritten(KEYS.of('failed', id)) ? 'failed' : 'done';
    if (account.state === 'failed') {
      require(spent.size >= this.#options.attempts, 'job lost', () =>
        `job ${id} is given up after ${spent.size} attempts`);
      return;
    }
    const hasEffect = returned.get(claim?.revision ?? 0);
    require(hasEffect !== undefined, 'job lost', () => `job ${id} is deleted, and its latest handler has not returned`);
    require(isWritten(KEYS.of('done', id)), 'job lost', () => `job ${id} is deleted, and not recorded as done`);
    require(hasEffect === isWritten(EFFECTS + id), 'one completion', () => `job ${id} is done without its completion`);
  }

  /** Handles the end of a worker's claim on a job. If the claim's attempt marker remains, the queue counts a crash. */
  #released(id: string): void {
    const { claim, spent } = this.accountOf(id);
    const marks = [KEYS.mark('alone', id), KEYS.mark('shared', id)];
    if (claim === undefined || !marks.some((mark) => this.#written.get(mark) === claim.revision)) return;
    require(this.#options.mayHaveCrashed(claim.process, claim.atMs), 'attempt', () =>
      `the claim of revision ${claim.revision} on job ${id} counts as a crash of ${claim.process}, which had no trouble`);
    spent.add(claim.revision);
  }

  #claimed(id: string, { value, version, modRevision }: KeyValue): void {
    const account = this.accountOf(id);
    const { state, group } = account;
    const was = version > 1 ? 'claimed' : this.#written.has(KEYS.of('delays', id)) ? 'delayed' : state;
    require(was === 'queued', 'one claim', () => `job ${id} gets a claim while it is ${was}`);
    account.claim = { revision: modRevision, process: new TextDecoder().decode(value), atMs: this.#options.nowMs() };
    if (group === undefined) return;
    const others = [...this.#accounts.values()].filter((other) => other.group === group && other !== account);
    const running = others.find((other) => this.#written.has(KEYS.of('claims', other.id)));
    require(running === undefined, 'group', () => `jobs ${running?.id} and ${id} of ${group} both have a claim`);
    const first = this.queued.find((other) => other.group === group);
    require(first === account, 'group', () => `job ${id} of ${group} overtakes job ${first?.id}`);
  }

  #started(keyTimeMs: number): void {
    if (this.#options.rateLimit === undefined) return;
    const { count, perMs } = this.#options.rateLimit;
    const spanMs = keyTimeMs - (this.#starts.at(-count) ?? Number.NEGATIVE_INFINITY);
    require(spanMs >= perMs, 'rate limit', () =>
      `${count + 1} jobs start in ${spanMs} ms; allowed: ${count} in ${perMs} ms`);
    this.#starts.push(keyTimeMs);
  }
}
