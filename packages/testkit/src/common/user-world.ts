/**
 * A test store whose processes act as a non-root user, so that tests with a fake clock also go through permission
 * checks.
 */
import assert from 'node:assert/strict';
import { nodePlatform } from '@quorate/io/node';
import {
  type LongWaiter,
  privilegedDoor,
  type ServedDoor,
  type TestWorld,
  testWorld,
  UserDoor,
} from '@quorate/member/serving';
import { type AuthChange, decodeCommand, type KeyRange, ROOT } from '@quorate/state-machine';

const USER = 'anna';

/**
 * Executes the embedding application's commands as USER. Compaction requires root, so it keeps the application's full
 * permissions.
 */
class UnprivilegedDoor extends UserDoor {
  readonly #privilegedDoor: ServedDoor;

  constructor(door: ServedDoor) {
    super(door, { user: USER, revision: undefined });
    this.#privilegedDoor = privilegedDoor(door);
  }

  override put(command: Uint8Array, waiter: LongWaiter): void {
    const { operation, limits } = decodeCommand(nodePlatform, command);
    const door = operation.kind === 'compact' ? this.#privilegedDoor : this;
    door.execute({ operation, limits }, (result) => waiter.done(result), waiter.long);
  }
}

/**
 * Returns the environment for a TestStore in which authentication is enabled, and every process may read and write only
 * `ranges`.
 */
export function userWorld(ranges: readonly KeyRange[]): TestWorld {
  const world = testWorld();
  const door = world.member.door as ServedDoor;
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
    door.execute({ operation: { kind: 'auth', ...change }, limits: undefined }, (result) =>
      assert.equal(result.ok && result.value.kind, 'auth'),
    );
  }
  return { ...world, member: { door: new UnprivilegedDoor(door) } };
}
