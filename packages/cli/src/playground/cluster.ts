/**
 * One cluster of the playground, from its bootstrap to its end: members, links, clients, and what the members report.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { MemberInfo, MemberStatus } from '@quorate/member';
import type { PlaygroundMember, PlaygroundMessage, PlaygroundState } from '@quorate/ui/protocol/playground';
import { Clients } from './clients.js';
import type { Position } from './log-terms.js';
import { type MemberListener, MemberProcess } from './member.js';
import { type Announce, lastLogPosition, Narrator } from './narrator.js';
import { PlaygroundNetwork, type SentMessage } from './network.js';
import { MEMBERS_MAX } from './sizes.js';
import { describeDataLoss, leaderOf, type PlaygroundView, summaryOf } from './summary.js';
import type { Workspace } from './workspace.js';

/** Milliseconds between two requests for a member's status. */
const POLL_MS = 150;
/** Number of entries at the end of a log that the page gets. */
const TAIL_ENTRIES = 24;
const STARTING = {
  tone: 'plain',
  text: 'The members are starting.',
  why: 'Each one is a process of its own.',
} as const;

export interface PlaygroundClusterOptions {
  readonly workspace: Workspace;
  readonly size: number;
  readonly electionMs: number;
  readonly announce: Announce;
  readonly onMessage: (message: PlaygroundMessage) => void;
}

export class PlaygroundCluster {
  readonly network: PlaygroundNetwork;
  readonly clients: Clients;
  /** Loopback is too fast to watch, so even a normal link delays messages. */
  readonly delaysMs: PlaygroundState['delaysMs'];
  readonly #options: PlaygroundClusterOptions;
  readonly #narrator: Narrator;
  #members: readonly MemberProcess[] = [];
  #createdCount = 0;
  /** The member list as of the highest index that any member has applied. */
  #memberList: Pick<MemberStatus, 'appliedIndex' | 'members'> = { appliedIndex: 0, members: [] };
  /** The last entry that any member has reported as committed. */
  #lastCommitted: Position = { index: 0, term: 0 };
  #poller: NodeJS.Timeout | undefined;
  #isStarted = false;
  #lastExit = '';

  constructor(options: PlaygroundClusterOptions) {
    const { electionMs, announce } = options;
    this.#options = options;
    this.#narrator = new Narrator(announce, electionMs);

    this.delaysMs = { normal: Math.round(electionMs / 15), slow: Math.round(Math.min(electionMs / 3, SLOW_MS_MAX)) };
    this.network = new PlaygroundNetwork({
      delaysMs: this.delaysMs,
      onSent: (sent) => this.#onSent(sent),
      onDelivered: (sent) => this.#onDelivered(sent),
    });

    this.clients = new Clients({
      members: () => this.#members,
      electionMs,
      onViolation: (evidence, consistency) => {
        const cause = consistency === 'serializable' ? SERIALIZABLE_CAUSE : LINEARIZABLE_CAUSE;
        announce('bad', 'The checker has caught a history that is not linearizable.', `${evidence} ${cause}`);
      },
    });
  }

  get members(): readonly MemberProcess[] {
    return this.#members;
  }

  /** The members as the cluster itself lists them. A new member is missing until it has joined. */
  get listedMembers(): readonly MemberInfo[] {
    return this.#memberList.members;
  }

  /** The running members: first the leader, then its followers, then members without a leader. */
  get running(): readonly MemberProcess[] {
    const leader = leaderOf(this.#members);
    const rankOf = (one: MemberProcess): number => (one === leader ? 0 : one.status?.leaderId === 0 ? 2 : 1);
    return this.#members.filter(({ process }) => process === 'running').toSorted((a, b) => rankOf(a) - rankOf(b));
  }

  get state(): PlaygroundState {
    const members = this.#members;
    const view: PlaygroundView = {
      members,
      voters: this.listedMembers.filter(({ voter }) => voter),
      isCut: (one, other) => this.network.stateOf(one, other) === 'cut',
    };
    const loss = this.#isStarted ? describeDataLoss(view, this.#lastCommitted, this.#narrator.terms) : undefined;
    const leader = leaderOf(members);

    return {
      phase: this.#isStarted ? (loss === undefined ? 'running' : 'lost') : 'starting',
      summary: this.#isStarted ? (loss ?? summaryOf(view)) : STARTING,
      ...(leader && { leader: leader.name }),
      electionMs: this.#options.electionMs,
      delaysMs: this.delaysMs,
      membersMax: MEMBERS_MAX,
      members: members.map((member) => this.#describe(member)),
      links: members.flatMap(({ name: from }, place) =>
        members.slice(place + 1).map(({ name: to }) => ({ from, to, state: this.network.stateOf(from, to) })),
      ),
      clients: this.clients.state,
    };
  }

  /** Resolves once every member follows the first leader. Rejects if a member exits before that. */
  async bootstrap(signal: AbortSignal): Promise<void> {
    const { size } = this.#options;
    while (this.#members.length < size) await this.create();
    await MemberProcess.choosePorts(this.#members);

    const settings = { ...this.#settings(this.#members), QUORATE_BOOTSTRAP_EXPECT: String(size) };
    for (const member of this.#members) member.start(settings);
    this.#poller = setInterval(() => {
      for (const member of this.#members) void member.poll();
    }, POLL_MS);

    while (!this.#members.every(({ status }) => status !== undefined && status.leaderId !== 0)) {
      if (this.#lastExit !== '') throw new Error(this.#lastExit);
      await sleep(POLL_MS / 3, undefined, { signal });
    }

    this.#isStarted = true;
    this.clients.start();
  }

  /** Adds a member to the playground, without starting it. */
  async create(): Promise<MemberProcess> {
    const member = new MemberProcess(`node${(this.#createdCount += 1)}`, this.#options.workspace, this.#listener);
    member.peerAddress = await this.network.open(member.name, () => member.peerPort);
    this.#members = [...this.#members, member];
    return member;
  }

  /**
   * Starts a member after the bootstrap. Without data it can only join, so wiped members never form a second cluster.
   */
  async start(member: MemberProcess): Promise<void> {
    await MemberProcess.choosePorts([member]);
    // The member may have been removed meanwhile.
    if (!this.#members.includes(member)) return;
    const others = new Set([...this.running, ...this.#members].filter((one) => one !== member));
    this.#narrator.onStopped(member.name);
    member.start({ ...this.#settings([...others]), QUORATE_BOOTSTRAP: 'false' });
  }

  /** Ends a member that is no part of the cluster, and deletes its data. */
  async discard(member: MemberProcess): Promise<void> {
    this.#members = this.#members.filter((one) => one !== member);
    this.network.close(member.name);
    this.#narrator.onRemoved(member.name);
    await member.wipe();
  }

  async close(): Promise<void> {
    clearInterval(this.#poller);
    this.clients.stop();
    await Promise.all(this.#members.map((member) => this.discard(member)));
  }

  #settings(toJoin: readonly MemberProcess[]): Readonly<Record<string, string>> {
    const { electionMs } = this.#options;
    return {
      QUORATE_JOIN: toJoin.map(({ address }) => address).join(','),
      QUORATE_ELECTION_TIMEOUT: `${electionMs}ms`,
      QUORATE_HEARTBEAT_INTERVAL: `${Math.floor(electionMs / 6)}ms`,
      // A wiped member waits this long for a cluster that can admit it.
      SERVICE_RAFT_TIMEOUT: '1h',
      // Raise the key limit, so that keys added by the user cannot make the playground's writes fail.
      SERVICE_MAX_MAP_SIZE: '1000000000',
      // The default would let the logs grow for days at the writer's pace.
      QUORATE_SNAPSHOT_LOG_BYTES: String(1024 * 1024),
      QUORATE_SEGMENT_BYTES: String(1024 * 1024),
    };
  }

  readonly #listener: MemberListener = {
    onLogLine: ({ name }, line) => this.#narrator.onLogLine(name, line),
    onStatus: ({ name }, status, before) => {
      this.#narrator.onStatus(name, status, before);
      const term = this.#narrator.terms.termAt(lastLogPosition(status), status.commitIndex);
      if (status.commitIndex > this.#lastCommitted.index && term !== undefined) {
        this.#lastCommitted = { index: status.commitIndex, term };
      }
      if (status.appliedIndex > this.#memberList.appliedIndex) this.#updateMemberList(status);
    },
    onExit: ({ name }, reason) => {
      this.#lastExit = `${name} has stopped: ${reason}`;
      this.#options.announce('warn', `${name} has stopped.`, `The member reports: ${reason}.`);
    },
  };

  /**
   * Adopts a newer member list, and discards the members missing from it. They may also have been removed on the
   * Members page or with the CLI.
   */
  #updateMemberList(status: MemberStatus): void {
    const gone = this.#members.filter(
      (member) => includesMember(this.listedMembers, member) && !includesMember(status.members, member),
    );
    this.#memberList = status;
    this.#narrator.membersChanged(status.members);
    for (const member of gone) void this.discard(member);
  }

  #onSent(sent: SentMessage): void {
    this.#narrator.onSent(sent);
    const { from, to, delayMs, message } = sent;
    const kind = kindOf(message);
    if (kind !== undefined) this.#options.onMessage({ from, to, kind, term: message.term, delayMs });
  }

  #onDelivered(sent: SentMessage): void {
    this.#narrator.onDelivered(sent);
    const member = this.#members.find(({ name }) => name === sent.to);
    const { type } = sent.message;
    if (member !== undefined && (type === 'append' || type === 'heartbeat')) {
      member.leaderContactAtMs = performance.now();
    }
  }

  #describe({ name, process, pid, address, status, leaderContactAtMs: heardAtMs }: MemberProcess): PlaygroundMember {
    const leader = status?.members.find(({ id }) => id === status.leaderId)?.name;
    const commitIndex = status?.commitIndex ?? 0;
    const tail = status === undefined ? [] : this.#narrator.terms.tail(lastLogPosition(status), TAIL_ENTRIES);

    return {
      name,
      process,
      address,
      ...(pid !== undefined && { pid }),
      ...(status && { role: status.role }),
      ...(leader !== undefined && { leader }),
      term: status?.term ?? 0,
      silentMs: Math.round(performance.now() - heardAtMs),
      commitIndex,
      log: tail.map(({ index, term }) => ({ index, term, isCommitted: index <= commitIndex })),
    };
  }
}

/** Longest delay of a slow link. A handshake must still finish within the members' timeout of three seconds. */
const SLOW_MS_MAX = 1000;
const SERIALIZABLE_CAUSE =
  'A serializable read returns the member’s own copy without asking the leader, and that copy can be behind.';
const LINEARIZABLE_CAUSE = 'Unless you changed the writer’s key yourself, this is a bug in Quorate.';

function includesMember(list: readonly MemberInfo[], { name }: MemberProcess): boolean {
  return list.some((one) => one.name === name);
}

function kindOf(message: SentMessage['message']): PlaygroundMessage['kind'] | undefined {
  if (message.type === 'append') return message.entries.length > 0 ? 'entries' : undefined;
  if (message.type === 'vote' || message.type === 'pre-vote') return 'vote-request';
  return 'granted' in message && message.granted ? 'vote' : undefined;
}
