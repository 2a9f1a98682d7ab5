/** Tests that a caller is judged on the state that answers, also at a member that lags or has just started. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { ReplicaExecutor } from '@quorate/member/internal';
import { type Caller, UserExecutor } from '@quorate/member/serving';
import { type AuthChange, type Command, putOf, SYSTEM } from '@quorate/state-machine';
import type { Result } from '../../src/common/failure.js';
import { type CallPurpose, ClientGate } from '../../src/requests/client-gate.js';
import { VirtualCluster, type VirtualMember } from '../virtual-cluster.js';

const ENABLE: AuthChange = { change: 'enable', tokenKey: Uint8Array.of(1) };
const ROTATE: AuthChange = { change: 'rotate-key', tokenKey: Uint8Array.of(2) };
const PUT = putOf('key', Uint8Array.of(1));

function executorOf({ id, replica }: VirtualMember): ReplicaExecutor {
  assert.ok(replica !== undefined);
  return new ReplicaExecutor(replica, { clusterId: 1, memberId: id, faulted: assert.ifError });
}

/** Three members. The functions run the cluster until the call has ended, and return `ok` or the code of its error. */
class Trio {
  readonly cluster = new VirtualCluster(3);
  readonly follower: VirtualMember;

  constructor(administrators: readonly string[] = ['root', 'anna']) {
    this.cluster.until(() => this.cluster.members.every(({ store }) => store.clusterVersion >= 4));
    this.follower = this.cluster.followers[0] ?? assert.fail();
    for (const user of administrators) {
      this.change({ change: 'add-user', user, passwordHash: 'x' });
      this.change({ change: 'grant-role', user, role: 'root' });
    }
    this.cluster.catchUp();
  }

  outcome(ask: (done: (result: Result<unknown>) => void) => void): string | undefined {
    let outcome: string | undefined;
    ask((result) => {
      outcome = result.ok ? ((result.value as { code?: string } | undefined)?.code ?? 'ok') : result.code;
    });
    this.cluster.until(() => outcome !== undefined);
    return outcome;
  }

  change(change: AuthChange): void {
    const owner = new UserExecutor(executorOf(this.cluster.theLeader), SYSTEM);
    const command = { operation: { kind: 'auth', ...change }, limits: undefined } as const;
    assert.equal(
      this.outcome((done) => owner.execute(command, done)),
      'ok',
    );
  }

  /** Makes changes that the follower has not applied when the function returns. */
  changeUnseen(...changes: readonly AuthChange[]): void {
    const { auth } = this.follower.store;
    const others = this.cluster.members.filter((member) => member !== this.follower).map(({ id }) => id);
    this.cluster.network.partition([[this.follower.id], others]);
    for (const change of changes) this.change(change);
    this.cluster.network.heal();
    assert.equal(this.follower.store.auth, auth);
  }

  /** Logs anna in on the follower's state. */
  annasExecutor(): UserExecutor {
    const { users, tokenKey } = this.follower.store.auth;
    const { passwordRevision } = users.get('anna') ?? assert.fail();
    const caller: Caller = { user: 'anna', revision: undefined, passwordRevision, tokenKey };
    return new UserExecutor(executorOf(this.follower), caller);
  }

  execute(executor: UserExecutor, operation: Command['operation']): string | undefined {
    return this.outcome((done) => executor.execute({ operation, limits: undefined }, done));
  }

  /** Restarts the follower without a majority, and returns the purposes for which its gate lets a call pass. */
  passedAlone(): readonly CallPurpose[] {
    this.cluster.catchUp();
    this.cluster.run(200);
    for (const member of this.cluster.members) member.kill();
    this.follower.start();
    this.cluster.until(() => this.follower.replica !== undefined);
    const gate = new ClientGate(executorOf(this.follower));
    return (['data', 'status', 'backup', 'local-backup'] as const).filter(
      (purpose) => this.outcome((done) => gate.pass(purpose, done)) === 'ok',
    );
  }
}

describe('a lagging member', () => {
  it('rejects an anonymous write once the cluster has enabled authentication', () => {
    const trio = new Trio();
    trio.changeUnseen(ENABLE);
    assert.equal(trio.execute(new UserExecutor(executorOf(trio.follower), undefined), PUT), 'user-empty');
  });

  const ENDS_OF_A_LOGIN: Readonly<Record<string, readonly AuthChange[]>> = {
    'a new password': [{ change: 'change-password', user: 'anna', passwordHash: 'y' }],
    'a new token signing key': [ROTATE],
  };
  for (const [name, changes] of Object.entries(ENDS_OF_A_LOGIN)) {
    it(`rejects requests from a login that was invalidated by ${name}`, () => {
      const asks: readonly ((trio: Trio, executor: UserExecutor) => string | undefined)[] = [
        (trio, executor) => trio.execute(executor, PUT),
        (trio, executor) => trio.execute(executor, { kind: 'auth', change: 'add-role', role: 'new' }),
        (trio, executor) => trio.outcome((done) => executor.vouch(done)),
      ];
      const outcomes = asks.map((ask) => {
        const trio = new Trio();
        trio.change(ENABLE);
        trio.cluster.catchUp();
        const executor = trio.annasExecutor();
        trio.changeUnseen(...changes);
        return ask(trio, executor);
      });
      assert.deepEqual(outcomes, ['auth-old', 'auth-old', 'permission-denied']);
    });
  }
});

describe('the leader', () => {
  it('authorizes the caller of a forwarded membership change', () => {
    const trio = new Trio(['root', 'anna', 'ben']);
    trio.change(ENABLE);
    const { revision } = trio.cluster.theLeader.store.auth;
    trio.change({ change: 'delete-user', user: 'anna' });
    trio.change({ change: 'change-password', user: 'ben', passwordHash: 'y' });
    const { id } = trio.cluster.theLeader;
    const outcomes = ['', 'anna', 'ben', 'root'].map((user) =>
      trio.outcome((done) =>
        trio.follower.replica?.administer({ kind: 'promote', id, caller: { user, revision } }, done),
      ),
    );
    assert.deepEqual(outcomes, ['permission-denied', 'permission-denied', 'permission-denied', 'ok']);
  });
});

describe('ClientGate', () => {
  it('admits clients once the member has caught up, even if the quorum is later lost', () => {
    const trio = new Trio();
    trio.changeUnseen(ENABLE);
    const gate = new ClientGate(executorOf(trio.follower));
    assert.equal(gate.isOpen, false);
    assert.equal(
      trio.outcome((done) => gate.pass('data', done)),
      'ok',
    );
    assert.equal(trio.follower.store.auth.isEnabled, true);
    trio.cluster.network.partition([[trio.follower.id]]);
    trio.cluster.until(() => trio.follower.replica?.raft.leader === 0);
    assert.equal(gate.isOpen, true);
  });

  it('rejects a waiting request when the member stops serving because of a split brain', () => {
    const trio = new Trio();
    trio.changeUnseen(ENABLE);
    let isYielding = false;
    const gate = new ClientGate(executorOf(trio.follower), { isYielding: () => isYielding });
    const outcome = trio.outcome((done) => {
      gate.pass('data', done);
      isYielding = true;
    });
    assert.equal(outcome, 'no-leader');
  });

  it('admits no clients until authentication is enabled when `isAuthRequired` is set', () => {
    const trio = new Trio();
    const gate = new ClientGate(executorOf(trio.follower), { isAuthRequired: true });
    assert.equal(
      trio.outcome((done) => gate.pass('backup', done)),
      'no-leader',
    );
    trio.change(ENABLE);
    assert.equal(
      trio.outcome((done) => gate.pass('data', done)),
      'ok',
    );
  });

  it('allows a backup without a quorum only if the member knows whether authentication is enabled', () => {
    const guarded = new Trio();
    guarded.change(ENABLE);
    guarded.change({ change: 'add-role', role: 'later' });
    assert.deepEqual(guarded.passedAlone(), ['status', 'backup', 'local-backup']);
    assert.deepEqual(new Trio([]).passedAlone(), ['status', 'local-backup']);
    assert.deepEqual(new Trio().passedAlone(), ['status']);
  });
});
