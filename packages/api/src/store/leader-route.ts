/**
 * Decides whether a client's write goes to the leader or to its preferred endpoint, the member that serves its reads and watches
 * (docs/internals/decisions/0044-fewest-round-trips.md). This file has no sockets, so that the simulator can run it.
 */
import { backoffMs } from '../common/backoff.js';
import type { Clock } from '../common/clock.js';

/** Initial backoff in milliseconds between searches for the leader within one term. It doubles each time. */
const SEARCH_MS = 1_000;
const SEARCH_MS_MAX = 60_000;
/** Milliseconds for which all writes use the preferred endpoint after one had to, because each switch of connection delays writes. */
const HOME_MS = 1_000;
/** Milliseconds without a response from the leader after which the preferred endpoint is asked whether that member still leads. */
const STALL_MS = 100;

export interface FoundLeader<Link> {
  readonly link: Link;
  readonly term: number;
}

/** The client's side of the route. None of these promises rejects. */
export interface RouteOwner<Link> {
  readonly clock: Pick<Clock, 'nowMs' | 'after'>;
  readonly home: Link;
  /** Asks the preferred endpoint for the leader, which may be that endpoint. Resolves with undefined if writes should not go there. */
  find(): Promise<FoundLeader<Link> | undefined>;
  /** Resolves with false if the preferred endpoint is unreachable, or reports that this link's member is not the leader. */
  leads(link: Link): Promise<boolean>;
  /** Closes a link once its writes have ended. */
  retire(link: Link): void;
  /** Closes a link now. Its writes fail, and are repeated. */
  abandon(link: Link): void;
}

/** Sends a write, and returns a promise that settles when the attempt has ended. */
type Attempt<Link> = (link: Link) => Promise<unknown>;

export class LeaderRoute<Link> {
  readonly #owner: RouteOwner<Link>;
  #leader: Link | undefined;
  /** The highest term in any response. */
  #term = 0;
  /** The connection that all writes in flight use. */
  #used: Link;
  #inFlight = 0;
  #endedCount = 0;
  /** The writes that wait until those on another link have ended, so that none overtakes an earlier one. */
  #held: { readonly needsHome: boolean; readonly attempt: Attempt<Link> }[] = [];
  #homeUntilMs = -Infinity;
  #searches = 0;
  #searchDueMs = -Infinity;
  #isSearching = false;
  #isGuarding = false;
  #isClosed = false;

  constructor(owner: RouteOwner<Link>) {
    this.#owner = owner;
    this.#used = owner.home;
  }

  /** Calls `attempt`, now or when earlier writes have ended. No write waits for the search for the leader. */
  send(needsHome: boolean, attempt: Attempt<Link>): void {
    const link = this.#linkFor(needsHome);
    if (this.#held.length > 0 || (this.#inFlight > 0 && link !== this.#used)) this.#held.push({ needsHome, attempt });
    else this.#start(link, attempt);
    if (this.#leader === undefined && !needsHome) this.#search();
  }

  /** Sends all writes to the preferred endpoint for PIN_MS. */
  stayHome(): void {
    this.#homeUntilMs = this.#owner.clock.nowMs() + HOME_MS;
  }

  /** Forgets the leader when a response has a newer term. A deposed leader forwards writes, so nothing else reveals the extra hop. */
  seeTerm(term: number): void {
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
    if (link !== this.#owner.home) this.#owner.retire(link);
  }

  /** Ends the route, because the client has changed its preferred endpoint. */
  close(): void {
    this.#isClosed = true;
    this.drop(this.#leader);
    this.#release();
  }

  #linkFor(needsHome: boolean): Link {
    const { clock, home } = this.#owner;
    if (needsHome) this.stayHome();
    return needsHome || this.#leader === undefined || clock.nowMs() < this.#homeUntilMs ? home : this.#leader;
  }

  #start(link: Link, attempt: Attempt<Link>): void {
    this.#used = link;
    this.#inFlight += 1;
    attempt(link).then(this.#ended, this.#ended);
    this.#guard();
  }

  readonly #ended = (): void => {
    this.#endedCount += 1;
    this.#inFlight -= 1;
    if (this.#inFlight === 0 && this.#held.length > 0) this.#release();
  };

  #release(): void {
    const held = this.#held;
    this.#held = [];
    const link = this.#linkFor(held.some(({ needsHome }) => needsHome));
    for (const { attempt } of held) this.#start(link, attempt);
  }

  #search(): void {
    const owner = this.#owner;
    if (this.#isSearching || owner.clock.nowMs() < this.#searchDueMs) return;
    this.#isSearching = true;
    void owner.find().then((found) => {
      this.#isSearching = false;
      this.seeTerm(found?.term ?? 0);
      this.#searchDueMs = owner.clock.nowMs() + backoffMs(this.#searches++, SEARCH_MS, SEARCH_MS_MAX);
      this.#leader = found?.link;
      if (this.#isClosed || found?.term !== this.#term) this.drop(found?.link);
    });
  }

  /** If writes stall, asks the preferred endpoint who leads. A partitioned leader still responds to pings, while its writes time out. */
  #guard(): void {
    if (this.#isGuarding || this.#inFlight === 0 || this.#used === this.#owner.home) return;
    const [owner, link, endedCount] = [this.#owner, this.#used, this.#endedCount];
    this.#isGuarding = true;
    const isStalled = (): boolean => this.#endedCount === endedCount;
    const check = async (): Promise<void> => {
      if (isStalled() && !(await owner.leads(link)) && isStalled()) {
        this.drop(link);
        owner.abandon(link);
      }
      this.#isGuarding = false;
      this.#guard();
    };
    owner.clock.after(STALL_MS, () => void check(), true);
  }
}
