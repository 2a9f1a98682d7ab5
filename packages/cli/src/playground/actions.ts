/** Applies the user's actions from the playground page to the cluster, and reports what each did. */

import { operatingSystem } from '@quorate/io/node';
import { RequestFailure, send } from '@quorate/server/calling';
import type { LinkState, MemberActionKind, PlaygroundCalls, ReadConsistency } from '@quorate/ui/protocol/playground';
import type { PlaygroundCluster } from './cluster.js';
import { formatSeconds } from './format.js';
import type { MemberProcess } from './member.js';
import { MEMBERS_MAX, MEMBERS_MIN } from './sizes.js';

/** An action that does not fit the cluster's present state. The message says why. */
export class ActionRefused extends Error {
  override readonly name = 'ActionRefused';
}

export type PlaygroundAction =
  | PlaygroundCalls['playground/member']['request']
  | ({ readonly kind: 'link' } & PlaygroundCalls['playground/link']['request'])
  | ({ readonly kind: 'reads' } & PlaygroundCalls['playground/reads']['request'])
  | { readonly kind: 'add' }
  | { readonly kind: 'heal' };

type Announce = (text: string, why?: string) => void;

const PROCESS_STATE_TEXT: Readonly<Record<MemberProcess['process'], string>> = {
  starting: 'is starting',
  running: 'is running',
  paused: 'is paused',
  stopped: 'is stopped',
  wiped: 'is stopped and has no data',
};

const CONSISTENCY_EXPLANATIONS: Readonly<Record<ReadConsistency, string>> = {
  linearizable: 'A member first asks the leader what is committed, and the leader checks that it still leads.',
  serializable: 'A member responds from its own copy at once, even without a leader.',
};

export class Actions {
  readonly #cluster: PlaygroundCluster;
  readonly #announce: Announce;

  constructor(cluster: PlaygroundCluster, announce: Announce) {
    this.#cluster = cluster;
    this.#announce = announce;
  }

  /**
   * Run one action at a time. A removal returns a function that waits for the cluster, so that other actions need not
   * wait with it.
   */
  async run(action: PlaygroundAction): Promise<(() => Promise<void>) | void> {
    if ('member' in action) return await this.#memberActions[action.kind](this.#find(action.member));
    switch (action.kind) {
      case 'add':
        return await this.#add();
      case 'heal':
        return await this.#heal();
      case 'link':
        return this.#link(this.#find(action.from), this.#find(action.to), action.state);
      case 'reads':
        if (action.consistency === this.#cluster.clients.state.consistency) return undefined;
        this.#cluster.clients.setConsistency(action.consistency);
        return this.#announce(
          `You made reads ${action.consistency}.`,
          `${CONSISTENCY_EXPLANATIONS[action.consistency]} The linearizability check starts over.`,
        );
    }
  }

  readonly #memberActions: Readonly<
    Record<MemberActionKind, (member: MemberProcess) => ReturnType<Actions['run']> | void>
  > = {
    kill: async (member) => {
      requireProcessState(member, 'starting', 'running', 'paused');
      this.#announce(`You killed ${member.name}.`, `Process ${member.pid} got SIGKILL. Its data directory stays.`);
      await member.kill();
    },
    start: async (member) => {
      requireProcessState(member, 'stopped', 'wiped');
      const why = member.status === undefined ? 'It has no data, and asks to join.' : 'It reads its log from disk.';
      this.#announce(`You started ${member.name}.`, why);
      await this.#cluster.start(member);
    },
    pause: (member) => {
      requireProcessState(member, 'running');
      if (!operatingSystem().hasSignals) throw new ActionRefused('Pausing a process is not supported on Windows.');
      member.setPaused(true);
      this.#announce(
        `You paused ${member.name}.`,
        `Process ${member.pid} got SIGSTOP. Its ports stay open, but it does nothing.`,
      );
    },
    resume: (member) => {
      requireProcessState(member, 'paused');
      member.setPaused(false);
      this.#announce(`You resumed ${member.name}.`, 'It continues where it stopped, with what it knew then.');
    },
    wipe: async (member) => {
      requireProcessState(member, 'starting', 'running', 'paused', 'stopped');
      this.#announce(`You wiped ${member.name}.`, 'It is stopped, and its data directory is deleted.');
      await member.wipe();
    },
    isolate: (member) => {
      this.#setLinks(member, 'cut');
      this.#announce(`You isolated ${member.name}.`, 'All its links to other members are cut. Clients still reach it.');
    },
    reconnect: (member) => {
      this.#setLinks(member, 'normal');
      this.#announce(`You reconnected ${member.name}.`);
    },
    remove: (member) => this.#remove(member),
  };

  #find(name: string): MemberProcess {
    const { members } = this.#cluster;
    const member = members.find((one) => one.name === name);
    if (member !== undefined) return member;
    const names = members.map((one) => one.name).join(', ');
    throw new ActionRefused(`There is no member ${JSON.stringify(name.slice(0, 40))}. The members are ${names}.`);
  }

  #link({ name: from }: MemberProcess, { name: to }: MemberProcess, state: LinkState): void {
    if (from === to) throw new ActionRefused('A link must connect two different members.');
    const { network, delaysMs } = this.#cluster;
    if (network.stateOf(from, to) === state) return;
    network.set(from, to, state);
    const verb = { normal: 'healed', slow: 'slowed', cut: 'cut' }[state];
    const why = state === 'slow' ? `Each message now takes ${formatSeconds(delaysMs.slow)}.` : '';
    this.#announce(`You ${verb} the link between ${from} and ${to}.`, why);
  }

  #setLinks({ name }: MemberProcess, state: LinkState): void {
    for (const other of this.#cluster.members) {
      if (other.name !== name) this.#cluster.network.set(name, other.name, state);
    }
  }

  async #add(): Promise<void> {
    if (this.#cluster.members.length >= MEMBERS_MAX) {
      throw new ActionRefused(`The playground supports at most ${MEMBERS_MAX} members.`);
    }
    const member = await this.#cluster.create();
    this.#announce(`You added ${member.name}.`, 'It starts with an empty data directory, and asks to join.');
    await this.#cluster.start(member);
  }

  async #heal(): Promise<void> {
    if (this.#cluster.state.phase === 'lost') {
      throw new ActionRefused('This cluster cannot be healed: a majority has lost its data. Start a new cluster.');
    }
    this.#announce('You healed everything.', 'All links work, and all members run.');
    for (const member of this.#cluster.members) {
      this.#setLinks(member, 'normal');
      if (member.process === 'paused') member.setPaused(false);
      if (member.process === 'stopped' || member.process === 'wiped') await this.#cluster.start(member);
    }
  }

  async #remove(member: MemberProcess): Promise<(() => Promise<void>) | void> {
    const { name } = member;
    const { listedMembers: listed, running, state } = this.#cluster;
    if (!listed.some((one) => one.name === name)) {
      this.#announce(`You removed ${name}.`, 'It had not joined the cluster yet.');
      return await this.#cluster.discard(member);
    }

    if (listed.filter((one) => one.voter && one.name !== name).length < MEMBERS_MIN) {
      throw new ActionRefused(`The playground requires at least ${MEMBERS_MIN} voters.`);
    }

    // Send the request to another member: the removed one stops, and could not respond.
    const asked = running.find((one) => one !== member);
    if (asked === undefined || state.leader === undefined) {
      throw new ActionRefused(`${name} cannot be removed without a leader: the removal must be committed to the log.`);
    }

    this.#announce(`You asked the cluster to remove ${name}.`);
    return () => askToRemove(name, asked.address, 5 * state.electionMs);
  }
}

function requireProcessState({ name, process }: MemberProcess, ...allowed: readonly MemberProcess['process'][]): void {
  if (!allowed.includes(process)) throw new ActionRefused(`${name} ${PROCESS_STATE_TEXT[process]}.`);
}

async function askToRemove(name: string, address: string, timeoutMs: number): Promise<void> {
  const unknown = `It is not known whether ${name} will be removed`;
  try {
    const { status, body } = await send({ address, method: 'DELETE', path: `/cluster/members/${name}`, timeoutMs });
    if (status === 200) return;
    const reason = body.startsWith('{') ? (JSON.parse(body) as { readonly message: string }).message : body.trim();
    throw new ActionRefused(`${status === 504 ? unknown : `${name} was not removed`}: ${reason}.`);
  } catch (error) {
    throw error instanceof RequestFailure ? new ActionRefused(`${unknown}: ${error.message}.`) : error;
  }
}
