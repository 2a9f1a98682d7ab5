/**
 * A client that reads as a random user or anonymously. As in a server, each read passes the member's ClientGate and is
 * then judged on the state that answers. The reader prefers members that are joining or have just restarted, because
 * those know the least.
 */
import { ClientGate, catchUpStateOf, type Replica, type Result } from '@quorate/replica';
import { rangeOf } from '@quorate/state-machine';
import type { SimulatedMember } from '../../../src/world/member.js';
import type { Stream } from '../../../src/world/random.js';
import type { World } from '../../../src/world/world.js';
import type { AuthModel } from './auth-model.js';
import { ANONYMOUS_CHANCE, drawRange, USERS } from './auth-people.js';

const SERIALIZABLE_CHANCE = 0.7;

export class AuthReader {
  /** Number of reads that were answered, and of reads that arrived at a member which had not caught up. */
  readonly counts = { answered: 0, early: 0 };
  readonly #world: World;
  readonly #model: AuthModel;
  readonly #random: Stream;
  #isStopped = false;

  constructor(world: World, model: AuthModel) {
    this.#world = world;
    this.#model = model;
    this.#random = world.random.stream('reader');
  }

  start(): void {
    const { schedule, scenario } = this.#world;
    schedule.after(this.#random.between(0, 2 * scenario.tickMs), () => {
      if (this.#isStopped) return;
      const up = this.#world.upMembers;
      const behind = up.filter(({ replica, memberId }) => replica && catchUpStateOf(replica, memberId));
      const member = up.length === 0 ? undefined : this.#random.pick([...up, ...behind, ...behind]);
      if (member?.replica !== undefined) this.#read(member, member.replica);
      this.start();
    });
  }

  stop(): void {
    this.#isStopped = true;
  }

  #read(member: SimulatedMember, replica: Replica): void {
    const random = this.#random;
    const { memberRules: claims } = this.#world.rules;
    const user = random.chance(ANONYMOUS_CHANCE) ? undefined : random.pick(USERS);
    const { key, rangeEnd } = drawRange(random);
    const operation = rangeOf(key, rangeEnd);
    const isSerializable = random.chance(SERIALIZABLE_CHANCE);
    const knownIndex = isSerializable ? claims.commitAtStartOf(member.memberId) : claims.highestCommit;
    const answer = ({ ok }: Result<undefined>): void => {
      const { store, appliedIndex } = replica.state;
      const author = user === undefined ? undefined : { user, revision: store.auth.revision };
      if (!ok || store.refusalOf(author, operation) !== undefined) return;
      this.counts.answered += 1;
      this.#model.answered({ member: member.name, user, operation, appliedIndex, knownIndex });
    };
    if (catchUpStateOf(replica, member.memberId) !== undefined) this.counts.early += 1;
    gateOf(member, replica).pass('data', (result) => {
      if (isSerializable || !result.ok) answer(result);
      // The gate may call back inside a step of the member, which cannot be entered twice.
      else this.#world.schedule.after(0, () => member.replica === replica && member.read(answer));
    });
  }
}

function gateOf(member: SimulatedMember, replica: Replica): ClientGate {
  return new ClientGate({
    get behind() {
      return catchUpStateOf(replica, member.memberId);
    },
    read: (_consistency, done) => void member.read(done),
    rights: () => replica.state.store,
    hasLeader: () => replica.raft.leader !== 0,
  });
}
