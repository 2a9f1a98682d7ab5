/**
 * Explains what the members do. Every sentence follows from evidence: messages on the links, lines of a member's log,
 * or a change of its status. Nothing is predicted from the user's clicks.
 */
import { pluralize } from '@quorate/common/plural';
import type { MemberInfo, MemberStatus } from '@quorate/member';
import { memberIdText } from '@quorate/server/common';
import type { PlaygroundEvent } from '@quorate/ui/protocol/playground';
import { formatList, formatSeconds, majorityOf } from './format.js';
import { LogTerms, type Position } from './log-terms.js';
import type { LogLine } from './member.js';
import type { SentMessage } from './network.js';

export type Announce = (tone: PlaygroundEvent['tone'], text: string, why?: string) => void;

interface Campaign {
  readonly term: number;
  /** The candidate's last entry. */
  readonly last: Position;
  /** The other members whose votes have reached the candidate. */
  readonly voters: Set<string>;
}

/** State that the narrator tracks for one member's current process. */
interface TrackedMember {
  role: string;
  term: number;
  campaign?: Campaign;
  /** Time at which the member began its pre-vote, until it has a leader again. */
  preVoteStartedAtMs?: number | undefined;
  /** True once the member has been reported as unable to win. */
  isStuck?: boolean;
  /** True if the member restarted, stepped down or was cut off, so that its next leader should be announced. */
  shouldAnnounceLeader?: boolean;
  /** Term of the last pre-vote whose refusal has been reported. */
  refusedTerm?: number;
}

export class Narrator {
  readonly terms: LogTerms = new LogTerms();
  readonly #announce: Announce;
  readonly #electionMs: number;
  readonly #tracked = new Map<string, TrackedMember>();
  /** The last term in which a pre-vote was explained. Once a term is enough. */
  #explainedTerm = -1;
  #members: readonly MemberInfo[] = [];

  constructor(announce: Announce, electionMs: number) {
    this.#announce = announce;
    this.#electionMs = electionMs;
  }

  /** Forgets a member's process. If the member starts again, the narrator says whom it follows. */
  onStopped(name: string): void {
    this.#tracked.set(name, { role: 'follower', term: 0, shouldAnnounceLeader: true });
  }

  onRemoved(name: string): void {
    this.#tracked.delete(name);
  }

  onSent({ from, message }: SentMessage): void {
    const tracked = this.#trackedMember(from);
    if (message.type !== 'vote' || tracked.campaign?.term === message.term) return;
    const { term, lastIndex: index, lastTerm } = message;
    tracked.campaign = { term, last: { index, term: lastTerm }, voters: new Set() };
    const why = message.transfer
      ? 'The leader has asked it to take over.'
      : 'A majority said in the pre-vote that it could win. Each member has one vote in a term.';
    this.#announce('plain', `${from} starts term ${term} and asks for votes.`, why);
  }

  onDelivered({ from, to, message }: SentMessage): void {
    const tracked = this.#trackedMember(to);
    if (message.type === 'vote-response' && message.granted && tracked.campaign?.term === message.term) {
      tracked.campaign.voters.add(from);
    }
    // If the responder's term is not higher, a refused pre-vote means that the candidate's log is behind.
    const isBehind = message.type === 'pre-vote-response' && !message.granted && message.term <= tracked.term;
    if (!isBehind || tracked.role !== 'pre-candidate' || tracked.refusedTerm === tracked.term) return;
    tracked.refusedTerm = tracked.term;
    const why = `${from} has newer entries than ${to}. A leader without them could erase committed writes.`;
    this.#announce('plain', `${from} would not vote for ${to}.`, why);
  }

  onLogLine(name: string, line: LogLine): void {
    if (line['msg'] === 'role') this.#roleChanged(name, String(line['role']), Number(line['term']), line['leader']);
    if (line['msg'] === 'leader-gone') this.#onLeaderLost(name, Number(line['term']), line['leader']);
    if (line['msg'] === 'snapshot-installed') {
      const why =
        'The leader no longer has the old entries that it lacked, and sent a copy of the whole store instead.';
      this.#announce('plain', `${name} installs a snapshot at entry ${Number(line['index'])}.`, why);
    }
  }

  onStatus(name: string, status: MemberStatus, before: MemberStatus | undefined): void {
    const replaced =
      before === undefined ? 0 : this.terms.countReplaced(lastLogPosition(before), lastLogPosition(status));
    if (replaced > 0) {
      const why =
        'Those entries were never committed, so no client was told that they were stored. The leader’s log wins.';
      this.#announce('warn', `${name} drops the last ${pluralize(replaced, 'entry', 'entries')} of its log.`, why);
    }

    const tracked = this.#trackedMember(name);
    if (tracked.isStuck === true || performance.now() - (tracked.preVoteStartedAtMs ?? Infinity) < this.#electionMs) {
      return;
    }

    tracked.isStuck = tracked.shouldAnnounceLeader = true;
    const why =
      'Without pre-vote, each attempt would raise its term, and the higher term would depose a working leader later.';
    this.#announce('warn', `${name} finds no majority for its pre-vote, and stays in term ${status.term}.`, why);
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
      if (was === undefined) this.#onJoined(name, before);
      if (voter && was?.voter !== true) this.#announce('ok', `${name} has caught up, and becomes a voter.`, size);
    }

    for (const { name } of before.filter((was) => !members.some((one) => one.name === was.name))) {
      this.#announce(
        'plain',
        `${name} is no longer a member.`,
        `Its removal was committed like any other entry. ${size}`,
      );
    }
  }

  #onLeaderLost(name: string, term: number, leaderId: unknown): void {
    const leader = this.#members.find(({ id }) => memberIdText(id) === leaderId)?.name ?? 'the leader';
    const why =
      this.#explainedTerm === term
        ? ''
        : `That is how a dead process looks, so ${name} asks for pre-votes without waiting for its timeout. Members that still hear ${leader} ignore it.`;
    this.#explainedTerm = term;
    this.#announce('plain', `${name} has lost its connections to ${leader}, and a new one is refused.`, why);
  }

  #onJoined(name: string, before: readonly MemberInfo[]): void {
    if (before.some((one) => one.name === name)) {
      const why =
        'It has forgotten its votes and its entries. Under its old id it could vote twice in a term, or help to elect a leader that lacks committed writes.';
      this.#announce('plain', `${name} returns as a learner, with a new id.`, why);
    } else {
      const why = 'A learner copies the log but does not count for the majority, so writes never wait for it.';
      this.#announce('plain', `${name} joins as a learner.`, why);
    }
  }

  #roleChanged(name: string, role: string, term: number, leaderId: unknown): void {
    const tracked = this.#trackedMember(name);
    const before = { ...tracked };
    tracked.role = role;
    tracked.term = term;
    const leader = this.#members.find(({ id }) => memberIdText(id) === leaderId)?.name;

    if (before.role === 'leader' && role !== 'leader') {
      this.#onSteppedDown(name, before.term, term);
      tracked.shouldAnnounceLeader = true;
    }

    if (role === 'pre-candidate' && tracked.preVoteStartedAtMs === undefined) {
      tracked.preVoteStartedAtMs = performance.now();
      const isExplained = this.#explainedTerm === term;
      this.#explainedTerm = term;
      const why = isExplained
        ? ''
        : `This pre-vote changes nothing yet: ${name} stays in term ${term} unless a majority says yes.`;
      this.#announce('plain', `${name} hears from no leader, and asks whether it could win an election.`, why);
    }

    if (role === 'candidate') tracked.preVoteStartedAtMs = undefined;
    if (role === 'leader') this.#onElected(name, term, tracked.campaign);
    else if (leader === undefined) return;
    else if (tracked.shouldAnnounceLeader === true) {
      const isUndisturbed = tracked.isStuck === true && before.term === term;
      const why = isUndisturbed ? 'Its term never rose, so its return disturbs nobody. ' : '';
      this.#announce(
        'ok',
        `${name} follows ${leader} in term ${term}.`,
        `${why}The leader sends it any entries that it lacks.`,
      );
    }

    tracked.preVoteStartedAtMs = undefined;
    tracked.isStuck = tracked.shouldAnnounceLeader = false;
  }

  #onElected(name: string, term: number, campaign: Campaign | undefined): void {
    // A sole voter wins without any message.
    if (campaign?.term !== term) {
      this.#announce('ok', `${name} leads in term ${term}.`);
      return;
    }
    this.terms.recordElection(term, campaign.last);
    const why = `With its own vote, that is a majority. Nobody votes for a log that is older than their own, so ${name} has everything that was committed.`;
    this.#announce('ok', `${name} leads in term ${term}: ${formatList([...campaign.voters])} voted for it.`, why);
  }

  #onSteppedDown(name: string, ledTerm: number, term: number): void {
    if (term > ledTerm) {
      const why = `Every message carries its sender’s term, and a higher term ends the leadership of term ${ledTerm} at once.`;
      this.#announce('warn', `${name} learns of term ${term}, and steps down.`, why);
    } else {
      const why = `A leader gives up after about ${formatSeconds(this.#electionMs)} without responses from a majority. It can commit nothing, and its clients should try another member.`;
      this.#announce('warn', `${name} steps down in term ${term}.`, why);
    }
  }

  #trackedMember(name: string): TrackedMember {
    const tracked = this.#tracked.get(name) ?? { role: 'follower', term: 0 };
    this.#tracked.set(name, tracked);
    return tracked;
  }
}

export function lastLogPosition({ lastIndex, lastTerm = 0 }: MemberStatus): Position {
  return { index: lastIndex, term: lastTerm };
}
