/**
 * Explains what the members do. Every sentence follows from evidence: messages on the links, lines of a member's log, or a change of its
 * status. Nothing is predicted from the user's clicks.
 */
import type { MemberInfo, MemberStatus } from '@quorate/replica';
import { memberIdText } from '@quorate/server/common';
import type { PlaygroundEvent } from '@quorate/ui/protocol/playground';
import { LogTerms, type Position } from './log-terms.js';
import type { LogLine } from './member.js';
import type { Sent } from './network.js';
import { countOf, listOf, majorityOf, secondsOf } from './words.js';

export type Tell = (tone: PlaygroundEvent['tone'], text: string, why?: string) => void;

interface Campaign {
  readonly term: number;
  /** The candidate's last entry. */
  readonly last: Position;
  /** The other members whose votes have reached the candidate. */
  readonly voters: Set<string>;
}

/** State that the narrator tracks for one member's current process. */
interface Notes {
  role: string;
  term: number;
  campaign?: Campaign;
  /** Time at which the member began its pre-vote, until it has a leader again. */
  askingSinceMs?: number | undefined;
  /** True once the member has been reported as unable to win. */
  isStuck?: boolean;
  /** True if the member restarted, stepped down or was cut off, so that its next leader should be announced. */
  isAway?: boolean;
  /** Term of the last pre-vote whose refusal has been reported. */
  refusedTerm?: number;
}

export class Narrator {
  readonly terms: LogTerms = new LogTerms();
  readonly #tell: Tell;
  readonly #electionMs: number;
  readonly #notes = new Map<string, Notes>();
  /** The last term in which a pre-vote was explained. Once a term is enough. */
  #explainedTerm = -1;
  #members: readonly MemberInfo[] = [];

  constructor(tell: Tell, electionMs: number) {
    this.#tell = tell;
    this.#electionMs = electionMs;
  }

  /** Forgets a member's process. If the member starts again, the narrator says whom it follows. */
  stopped(name: string): void {
    this.#notes.set(name, { role: 'follower', term: 0, isAway: true });
  }

  removed(name: string): void {
    this.#notes.delete(name);
  }

  sent({ from, message }: Sent): void {
    const notes = this.#notesOf(from);
    if (message.type !== 'vote' || notes.campaign?.term === message.term) return;
    const { term, lastIndex: index, lastTerm } = message;
    notes.campaign = { term, last: { index, term: lastTerm }, voters: new Set() };
    const why = message.transfer
      ? 'The leader has asked it to take over.'
      : 'A majority said in the pre-vote that it could win. Each member has one vote in a term.';
    this.#tell('plain', `${from} starts term ${term} and asks for votes.`, why);
  }

  delivered({ from, to, message }: Sent): void {
    const notes = this.#notesOf(to);
    if (message.type === 'vote-response' && message.granted && notes.campaign?.term === message.term) {
      notes.campaign.voters.add(from);
    }
    // If the responder's term is not higher, a refused pre-vote means that the candidate's log is behind.
    const isBehind = message.type === 'pre-vote-response' && !message.granted && message.term <= notes.term;
    if (!isBehind || notes.role !== 'pre-candidate' || notes.refusedTerm === notes.term) return;
    notes.refusedTerm = notes.term;
    const why = `${from} has newer entries than ${to}. A leader without them could erase committed writes.`;
    this.#tell('plain', `${from} would not vote for ${to}.`, why);
  }

  logged(name: string, line: LogLine): void {
    if (line['msg'] === 'role') this.#roleChanged(name, String(line['role']), Number(line['term']), line['leader']);
    if (line['msg'] === 'leader-gone') this.#lostLeader(name, Number(line['term']), line['leader']);
    if (line['msg'] === 'snapshot-installed') {
      const why =
        'The leader no longer has the old entries that it lacked, and sent a copy of the whole store instead.';
      this.#tell('plain', `${name} installs a snapshot at entry ${Number(line['index'])}.`, why);
    }
  }

  reported(name: string, status: MemberStatus, before: MemberStatus | undefined): void {
    const replaced = before === undefined ? 0 : this.terms.replaced(lastOf(before), lastOf(status));
    if (replaced > 0) {
      const why =
        'Those entries were never committed, so no client was told that they were stored. The leader’s log wins.';
      this.#tell('warn', `${name} drops the last ${countOf(replaced, 'entry', 'entries')} of its log.`, why);
    }
    const notes = this.#notesOf(name);
    if (notes.isStuck === true || performance.now() - (notes.askingSinceMs ?? Infinity) < this.#electionMs) return;
    notes.isStuck = notes.isAway = true;
    const why =
      'Without pre-vote, each attempt would raise its term, and the higher term would depose a working leader later.';
    this.#tell('warn', `${name} finds no majority for its pre-vote, and stays in term ${status.term}.`, why);
  }

  /** Announces joins, promotions and removals, given the newest member list that any member has applied. */
  membersChanged(members: readonly MemberInfo[]): void {
    const before = this.#members;
    this.#members = members;
    if (before.length === 0) return;
    const voters = members.filter(({ voter }) => voter).length;
    const size = `A majority is now ${majorityOf(voters)} of ${voters} voters.`;
    for (const { id, name, voter } of members) {
      const was = before.find((one) => one.id === id);
      if (was === undefined) this.#joined(name, before);
      if (voter && was?.voter !== true) this.#tell('ok', `${name} has caught up, and becomes a voter.`, size);
    }
    for (const { name } of before.filter((was) => !members.some((one) => one.name === was.name))) {
      this.#tell('plain', `${name} is no longer a member.`, `Its removal was committed like any other entry. ${size}`);
    }
  }

  #lostLeader(name: string, term: number, leaderId: unknown): void {
    const leader = this.#members.find(({ id }) => memberIdText(id) === leaderId)?.name ?? 'the leader';
    const why =
      this.#explainedTerm === term
        ? ''
        : `That is how a dead process looks, so ${name} asks for pre-votes without waiting for its timeout. Members that still hear ${leader} ignore it.`;
    this.#explainedTerm = term;
    this.#tell('plain', `${name} has lost its connections to ${leader}, and a new one is refused.`, why);
  }

  #joined(name: string, before: readonly MemberInfo[]): void {
    if (before.some((one) => one.name === name)) {
      const why =
        'It has forgotten its votes and its entries. Under its old id it could vote twice in a term, or help to elect a leader that lacks committed writes.';
      this.#tell('plain', `${name} returns as a learner, with a new id.`, why);
    } else {
      const why = 'A learner copies the log but does not count for the majority, so writes never wait for it.';
      this.#tell('plain', `${name} joins as a learner.`, why);
    }
  }

  #roleChanged(name: string, role: string, term: number, leaderId: unknown): void {
    const notes = this.#notesOf(name);
    const before = { ...notes };
    notes.role = role;
    notes.term = term;
    const leader = this.#members.find(({ id }) => memberIdText(id) === leaderId)?.name;
    if (before.role === 'leader' && role !== 'leader') {
      this.#steppedDown(name, before.term, term);
      notes.isAway = true;
    }
    if (role === 'pre-candidate' && notes.askingSinceMs === undefined) {
      notes.askingSinceMs = performance.now();
      const isExplained = this.#explainedTerm === term;
      this.#explainedTerm = term;
      const why = isExplained
        ? ''
        : `This pre-vote changes nothing yet: ${name} stays in term ${term} unless a majority says yes.`;
      this.#tell('plain', `${name} hears from no leader, and asks whether it could win an election.`, why);
    }
    if (role === 'candidate') notes.askingSinceMs = undefined;
    if (role === 'leader') this.#elected(name, term, notes.campaign);
    else if (leader === undefined) return;
    else if (notes.isAway === true) {
      const isUndisturbed = notes.isStuck === true && before.term === term;
      const why = isUndisturbed ? 'Its term never rose, so its return disturbs nobody. ' : '';
      this.#tell(
        'ok',
        `${name} follows ${leader} in term ${term}.`,
        `${why}The leader sends it any entries that it lacks.`,
      );
    }
    notes.askingSinceMs = undefined;
    notes.isStuck = notes.isAway = false;
  }

  #elected(name: string, term: number, campaign: Campaign | undefined): void {
    // A sole voter wins without any message.
    if (campaign?.term !== term) {
      this.#tell('ok', `${name} leads in term ${term}.`);
      return;
    }
    this.terms.elected(term, campaign.last);
    const why = `With its own vote, that is a majority. Nobody votes for a log that is older than their own, so ${name} has everything that was committed.`;
    this.#tell('ok', `${name} leads in term ${term}: ${listOf([...campaign.voters])} voted for it.`, why);
  }

  #steppedDown(name: string, ledTerm: number, term: number): void {
    if (term > ledTerm) {
      const why = `Every message carries its sender’s term, and a higher term ends the leadership of term ${ledTerm} at once.`;
      this.#tell('warn', `${name} learns of term ${term}, and steps down.`, why);
    } else {
      const why = `A leader gives up after about ${secondsOf(this.#electionMs)} without responses from a majority. It can commit nothing, and its clients should try another member.`;
      this.#tell('warn', `${name} steps down in term ${term}.`, why);
    }
  }

  #notesOf(name: string): Notes {
    const notes = this.#notes.get(name) ?? { role: 'follower', term: 0 };
    this.#notes.set(name, notes);
    return notes;
  }
}

export function lastOf({ lastIndex, lastTerm = 0 }: MemberStatus): Position {
  return { index: lastIndex, term: lastTerm };
}
