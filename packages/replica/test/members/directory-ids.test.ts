/** Tests how members tell two histories with the same ids apart. */
import assert from 'node:assert/strict';
import { it } from 'node:test';
import { EMPTY_CONFIG, type Entry } from '@quorate/raft';
import { isOtherHistory } from '@quorate/transport/wire';
import { initialMemberRecord } from '../../src/boot/bootstrap.js';
import { DirectoryIdTracker } from '../../src/members/directory-ids.js';
import {
  decodePublication,
  encodePublication,
  FORCED_REMOVAL_CONTEXT,
  MemberList,
} from '../../src/members/member-list.js';

const record = (id: number): ReturnType<typeof initialMemberRecord> =>
  initialMemberRecord({ id, name: `node${id}`, peerUrls: [`http://node${id}:2380`] });

/** A member of a static cluster with the members 1 to 3, before its first election. */
class Node {
  readonly state = {
    appliedIndex: 3,
    config: { ...EMPTY_CONFIG, voters: [1, 2, 3] },
    memberList: MemberList.of([1, 2, 3].map(record)),
  };
  readonly judge: DirectoryIdTracker;
  readonly #unapplied: Entry[] = [];

  constructor(memberId: number, instance: string) {
    const entries = this.#unapplied;
    const log = {
      applied: -1,
      get lastIndex(): number {
        return entries.length - 1;
      },
      entry: (index: number): Entry => entries[index] as Entry,
    };
    const self = { memberId, instance, directoryOfGivenId: instance === 'joined' ? undefined : instance };
    this.judge = new DirectoryIdTracker(self, { state: this.state, raft: { core: { vote: 0, log } } });
  }

  /** Returns this member's first entry as leader, after an election by these voters with these marks. */
  elected(voters: Readonly<Record<number, number>>): Uint8Array {
    return this.judge.firstEntry(new Map(Object.entries(voters).map(([id, mark]) => [Number(id), mark]))) as Uint8Array;
  }

  append(data: Uint8Array): this {
    const entry: Entry = { index: this.#unapplied.length, term: 2, type: 'normal', data };
    this.#unapplied.push(entry);
    const position = { previousIndex: 0, previousTerm: 0, commit: 0 };
    this.judge.received({ type: 'append', from: 1, to: 2, term: 2, entries: [entry], ...position });
    return this;
  }

  apply(data: Uint8Array): this {
    this.state.memberList.applyPublication(decodePublication(data) ?? assert.fail('no publication'));
    return this.#applied();
  }

  publish(...ids: readonly number[]): this {
    for (const id of ids) this.apply(encodePublication({ id, instance: `0000000${id}` }));
    return this;
  }

  setVoters(...voters: readonly number[]): this {
    const added = voters.filter((id) => this.state.memberList.get(id) === undefined).map(record);
    const context = added.length === 0 ? new Uint8Array(0) : Buffer.from(JSON.stringify(added));
    this.state.config = { ...EMPTY_CONFIG, voters: [...voters] };
    this.state.memberList.applyConfigChange({ changes: [], transition: 'auto', context }, this.state.config);
    return this.#applied();
  }

  force(voter: number): this {
    this.state.config = { ...EMPTY_CONFIG, voters: [voter] };
    const change = { changes: [], transition: 'auto', context: FORCED_REMOVAL_CONTEXT } as const;
    this.state.memberList.applyConfigChange(change, this.state.config);
    return this.#applied();
  }

  /** Every step passes through a snapshot, which must keep what the member knows. */
  #applied(): this {
    this.state.memberList = MemberList.decode(this.state.memberList.encode());
    this.state.appliedIndex += 1;
    this.judge.changed();
    return this;
  }
}

const common = (id: number): Node => new Node(id, 'joined').publish(1, 2, 3);
const differ = (one: Node, other: Node): boolean => isOtherHistory(one.judge.marks, other.judge.marks);

it('a data directory id in the log is used for fork detection before it is committed', () => {
  const knowing = (instance: string, published: string): Node =>
    new Node(2, instance).append(encodePublication({ id: 1, instance: published }));
  const first = new Node(1, 'restored-00000001');
  assert.equal(differ(first, knowing('joined', 'restored-00000002')), true);
  assert.equal(differ(first, knowing('restored-00000002', 'restored-00000001')), false);
  // The log may record another instance id for a member that has joined.
  assert.equal(differ(new Node(1, 'joined'), knowing('joined', '00000002')), false);
  assert.equal(differ(new Node(1, '00000001'), knowing('joined', '00000002')), true);
});

it('[M9] one uncommitted entry is enough to distinguish two separately bootstrapped clusters', () => {
  const old = new Node(4, 'joined').append(new Node(1, '00000001').elected({ 3: 3 }));
  const again = new Node(5, 'joined').append(new Node(2, '00000002').elected({ 3: 0x33 }));
  assert.equal(differ(old, again), true);
});

it('two leaders from the same bootstrap record matching data directory ids', () => {
  const [one, two] = [new Node(1, '00000001'), new Node(2, '00000002')];
  one.append(one.elected({ 3: 3 }));
  const entry = two.elected({ 3: 3 });
  assert.equal(differ(one, two.apply(entry)), false);
  assert.deepEqual([one.elected({}), two.elected({})], [undefined, undefined]);
});

it('[M9] the data directory ids of the initial voters are remembered after those voters are removed', () => {
  const old = new Node(4, 'joined').apply(new Node(1, '00000001').elected({ 2: 2 }));
  old.publish(3).setVoters(4);
  for (const id of [1, 2, 3]) {
    assert.equal(differ(old, new Node(id, `0000000${id}`)), false);
    assert.equal(differ(old, new Node(id, '000000ff')), true);
  }
});

it('[M9] an outdated member list is not mistaken for a cluster fork', () => {
  const forced = common(1).setVoters(1).setVoters(1, 5).publish(5);
  const rest = common(4).setVoters(1, 2, 3, 4).publish(4);
  assert.equal(differ(forced, rest), false);
  assert.equal(forced.judge.isForked(rest.judge.marks), true);
  for (const lagging of [new Node(6, 'joined'), common(6)]) {
    for (const ahead of [forced, rest]) {
      assert.equal(lagging.judge.isForked(ahead.judge.marks), false);
      assert.equal(ahead.judge.isForked(lagging.judge.marks), false);
    }
  }
});

it('[M9] a member that forced a new cluster treats its old cluster as a fork', () => {
  const forced = common(3).force(3).setVoters(3, 6);
  const rest = common(4).setVoters(3, 4, 5).publish(4, 5, 4, 5);
  assert.equal(forced.judge.isForked(rest.judge.marks), true);
  const ahead = common(6).force(3).setVoters(3, 6).publish(6).setVoters(3, 6, 7).publish(7);
  for (const lagging of [forced, common(7), new Node(7, 'joined')]) {
    assert.equal(differ(lagging, ahead), false);
    assert.equal(lagging.judge.isForked(ahead.judge.marks), false);
    assert.equal(ahead.judge.isForked(lagging.judge.marks), false);
  }
});

it('[M9] a fork is detected even if the logs do not record their initial voters', () => {
  const old = new Node(3, '00000003').publish(1, 3).setVoters(2, 3);
  const again = new Node(2, '00000002').publish(1, 2, 1, 2);
  assert.equal(differ(old, again), false);
  assert.equal(again.judge.isForked(old.judge.marks), true);
  assert.equal(old.judge.isForked(again.judge.marks), true);
});

it('[M9] a snapshot conflicts with a log from a separately bootstrapped cluster', () => {
  const entry = new Node(1, '00000001').elected({ 3: 3 });
  const { state } = new Node(1, '00000011').apply(new Node(1, '00000011').elected({ 3: 0x33 }));
  const member = new Node(2, '00000002');
  assert.equal(member.judge.contradicts(state), false);
  assert.equal(member.append(entry).judge.contradicts(state), true);
  assert.equal(member.judge.contradicts(new Node(3, '00000003').apply(entry).state), false);
});
