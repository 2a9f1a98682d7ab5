/**
 * Decides whether a client's write goes to the leader or to its preferred endpoint, the member that serves its reads
 * and watches (docs/internals/decisions/fewest-round-trips.md). This file has no sockets, so that the simulator
 * can run it.
 */
import { backoffMs } from '@quorate/common/backoff';
import type { Clock } from '../common/clock.js';

/** Initial backoff in milliseconds between searches for the leader within one term. It doubles each time. */
const SEARCH_BACKOFF_MS = 1_000;
const SEARCH_BACKOFF_MS_MAX = 60_000;
/**
 * Milliseconds for which all writes use the preferred endpoint after one had to, because each switch of connection
 * delays writes.
 */
const PIN_MS = 1_000;
/**
 * Milliseconds without a response from the leader after which the preferred endpoint is asked whether that member still
 * leads.
 */
const STALL_MS = 100;

export interface FoundLeader<Link> {
  readonly link: Link;
  readonly term: number;
}

/** The client's side of the route. None of these promises rejects. */
export interface RouteDependencies<Link> {
  readonly clock: Pick<Clock, 'nowMs' | 'after'>;
  readonly preferred: Link;
  /**
   * Asks the preferred endpoint for the leader, which may be that endpoint. Resolves with undefined if writes should
   * not go there.
   */
  findLeader(): Promise<FoundLeader<Link> | undefined>;
  /**
   * Resolves with false if the preferred endpoint is unreachable, or reports that this link's member is not the leader.
   */
  isLeader(link: Link): Promise<boolean>;
  /** Closes a link once its writes have ended. */
  retire(link: Link): void;
  /** Closes a link now. Its writes fail, and are repeated. */
  abandon(link: Link): void;
}

/** Sends a write, and returns a promise that settles when the attempt has ended. */
type Attempt<Link> = (link: Link) => Promise<unknown>;

export class LeaderRoute<Link> {
  readonly #deps: RouteDependencies<Link>;
  #leader: Link | undefined;
  /** The highest term in any response. */
  #term = 0;
  /** The connection that all writes in flight use. */
  #activeLink: Link;
  #inFlight = 0;
  #endedCount = 0;
  /** The writes that wait until those on another link have ended, so that none overtakes an earlier one. */
  #queuedWrites: { readonly needsPreferred: boolean; readonly attempt: Attempt<Link> }[] = [];
  #pinnedUntilMs = -Infinity;
  #searches = 0;
  #searchDueMs = -Infinity;
  #isSearching = false;
  #isStallCheckPending = false;
  #isClosed = false;

  constructor(deps: RouteDependencies<Link>) {
    this.#deps = deps;
    this.#activeLink = deps.preferred;
  }

  /** Calls `attempt`, now or when earlier writes have ended. No write waits for the search for the leader. */
  send(needsPreferred: boolean, attempt: Attempt<Link>): void {
    const link = this.#linkFor(needsPreferred);
    if (this.#queuedWrites.length > 0 || (this.#inFlight > 0 && link !== this.#activeLink)) {
      this.#queuedWrites.push({ needsPreferred, attempt });
    } else this.#start(link, attempt);
    if (this.#leader === undefined && !needsPreferred) this.#search();
  }

  /** Sends all writes to the preferred endpoint for PIN_MS. */
  pinToPreferred(): void {
    this.#pinnedUntilMs = this.#deps.clock.nowMs() + PIN_MS;
  }

  /**
   * Forgets the leader when a response has a newer term. A deposed leader forwards writes, so nothing else reveals the
   * extra hop.
   */
  observeTerm(term: number): void {
    if (term <= this.#term) return;
    this.#term = term;
    this.#searches = 0;
    this.#searchDueMs = -Infinity;
    this.drop(this.#leader);
  }

  /** Stops using this link as the leader's. Later writes go to the preferred endpoint. */
  drop(link: Link | undefined): void {
    if (link === undefined || link !== this.#leader) return;
    this.#leader = undefined;
    if (link !== this.#deps.preferred) this.#deps.retire(link);
  }

  /** Ends the route, because the client has changed its preferred endpoint. */
  close(): void {
    this.#isClosed = true;
    this.drop(this.#leader);
    this.#sendQueued();
  }

  #linkFor(needsPreferred: boolean): Link {
    const { clock, preferred } = this.#deps;
    if (needsPreferred) this.pinToPreferred();
    return needsPreferred || this.#leader === undefined || clock.nowMs() < this.#pinnedUntilMs
      ? preferred
      : this.#leader;
  }

  #start(link: Link, attempt: Attempt<Link>): void {
    this.#activeLink = link;
    this.#inFlight += 1;
    attempt(link).then(this.#onWriteEnded, this.#onWriteEnded);
    this.#scheduleStallCheck();
  }

  readonly #onWriteEnded = (): void => {
    this.#endedCount += 1;
    this.#inFlight -= 1;
    if (this.#inFlight === 0 && this.#queuedWrites.length > 0) this.#sendQueued();
  };

  #sendQueued(): void {
    const queued = this.#queuedWrites;
    this.#queuedWrites = [];
    const link = this.#linkFor(queued.some(({ needsPreferred }) => needsPreferred));
    for (const { attempt } of queued) this.#start(link, attempt);
  }

  #search(): void {
    const deps = this.#deps;
    if (this.#isSearching || deps.clock.nowMs() < this.#searchDueMs) return;
    this.#isSearching = true;
    void deps.findLeader().then((found) => {
      this.#isSearching = false;
      this.observeTerm(found?.term ?? 0);
      this.#searchDueMs = deps.clock.nowMs() + backoffMs(this.#searches++, SEARCH_BACKOFF_MS, SEARCH_BACKOFF_MS_MAX);
      this.#leader = found?.link;
      if (this.#isClosed || found?.term !== this.#term) this.drop(found?.link);
    });
  }

  /**
   * If writes stall, asks the preferred endpoint who leads. A partitioned leader still responds to pings, while its
   * writes time out.
   */
  #scheduleStallCheck(): void {
    if (this.#isStallCheckPending || this.#inFlight === 0 || this.#activeLink === this.#deps.preferred) return;
    const [deps, link, endedCount] = [this.#deps, this.#activeLink, this.#endedCount];
    this.#isStallCheckPending = true;
    const isStalled = (): boolean => this.#endedCount === endedCount;
    const check = async (): Promise<void> => {
      if (isStalled() && !(await deps.isLeader(link)) && isStalled()) {
        this.drop(link);
        deps.abandon(link);
      }
      this.#isStallCheckPending = false;
      this.#scheduleStallCheck();
    };
    deps.clock.after(STALL_MS, () => void check(), true);
  }
}
