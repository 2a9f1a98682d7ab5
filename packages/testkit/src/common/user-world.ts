/**
 * A test store whose processes act as a non-root user, so that tests with a fake clock also go through permission
 * checks.
 */
import assert from 'node:assert/strict';
import { nodePlatform } from '@quorate/io/node';
import {
  type LongWaiter,
  privilegedExecutor,
  type ServedExecutor,
  type TestWorld,
  testWorld,
  UserExecutor,
} from '@quorate/member/serving';
import { type AuthChange, decodeCommand, type KeyRange, ROOT } from '@quorate/state-machine';

const USER = 'anna';

/**
 * Executes the embedding application's commands as USER. Compaction requires root, so it keeps the application's full
 * permissions.
 */
class UnprivilegedExecutor extends UserExecutor {
  readonly #privilegedExecutor: ServedExecutor;

  constructor(executor: ServedExecutor) {
    super(executor, { user: USER, revision: undefined });
    this.#privilegedExecutor = privilegedExecutor(executor);
  }

  override put(command: Uint8Array, waiter: LongWaiter): void {
    const { operation, limits } = decodeCommand(nodePlatform, command);
    const executor = operation.kind === 'compact' ? this.#privilegedExecutor : this;
    executor.execute({ operation, limits }, (result) => waiter.done(result), waiter.long);
  }
}

/**
 * Returns the environment for a TestStore in which authentication is enabled, and every process may read and write only
 * `ranges`.
 */
export function userWorld(ranges: readonly KeyRange[]): TestWorld {
  const world = testWorld();
  const executor = world.member.executor as ServedExecutor;
  const changes: readonly AuthChange[] = [
    { change: 'add-role', role: USER },
    ...ranges.map((range) => ({ change: 'grant-permission', role: USER, type: 'readwrite', ...range }) as const),
    ...[ROOT, USER].flatMap((user): readonly AuthChange[] => [
      { change: 'add-user', user, passwordHash: '' },
      { change: 'grant-role', user, role: user },
    ]),
    { change: 'enable', tokenKey: new Uint8Array(32) },
  ];

  for (const change of changes) {
    executor.execute({ operation: { kind: 'auth', ...change }, limits: undefined }, (result) =>
      assert.equal(result.ok && result.value.kind, 'auth'),
    );
  }
  return { ...world, member: { executor: new UnprivilegedExecutor(executor) } };
}
