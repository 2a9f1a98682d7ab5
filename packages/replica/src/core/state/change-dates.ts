/**
 * Notes the date of each revision in the store's record (RevisionDates), once a turn.
 *
 * The log has no dates, so a member can only tell when it applied a change. That is the date of the change unless the member is catching
 * up. After its start, and after a change of leader, a member therefore notes nothing until it has applied all that is committed.
 */
import type { Raft } from '@quorate/raft/internal';
import type { Calendar } from '../../seams/index.js';
import type { StateMachine } from './state-machine.js';

export class ChangeDates {
  readonly #raft: Raft;
  readonly #calendar: Calendar;
  #leader: number | undefined;
  /** The applied index after the last entries. It differs from the state's index after a snapshot. */
  #appliedIndex = 0;
  #isCatchingUp = true;
  /** The commit index in the latest append. A heartbeat does not serve, because its index stops at the end of this member's log. */
  leaderCommit: number = Number.POSITIVE_INFINITY;

  constructor(raft: Raft, calendar: Calendar) {
    this.#raft = raft;
    this.#calendar = calendar;
  }

  /** Call this for each Ready, before its entries are applied. */
  review(state: StateMachine): void {
    const raft = this.#raft;
    if (raft.leader !== this.#leader || state.appliedIndex !== this.#appliedIndex) {
      this.#leader = raft.leader;
      this.#appliedIndex = state.appliedIndex;
      this.#isCatchingUp = true;
      this.leaderCommit = Number.POSITIVE_INFINITY;
    }
    this.#checkCaughtUp(state);
  }

  /** Call this after applying entries. `before` is the store's revision before them. */
  applied(state: StateMachine, before: number): void {
    const { store } = state;
    this.#appliedIndex = state.appliedIndex;
    if (!this.#isCatchingUp && store.revision > before)
      store.dates.note(before + 1, store.revision, this.#calendar.dateMs());
    this.#checkCaughtUp(state);
  }

  #checkCaughtUp({ appliedIndex, appliedTerm }: StateMachine): void {
    if (!this.#isCatchingUp) return;
    const { role, commit, term } = this.#raft;
    this.#isCatchingUp = appliedTerm !== term || appliedIndex < (role === 'leader' ? commit : this.leaderCommit);
  }
}
