/**
 * A bit flips in one member's memory while clients write [V2]. The run's own checks then demand a linearizable history
 * and equal members at the end. The bit lies in data that no client reads, because a member serves its wrong data until
 * a check finds it.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Command, encodeCommand, putOf, type StateMachine } from '@quorate/state-machine';
import type { AsyncWorkload } from '../src/swarm/clients/async-workload.js';
import { plainScenarioOf, runInSteps } from '../src/swarm/run.js';
import type { SimulatedMember } from '../src/world/member.js';
import type { World } from '../src/world/world.js';

const SEED = 2;
const LEASE = 77n;
const PLANTED: readonly Command['operation'][] = [
  putOf('planted', Buffer.from('value')),
  { kind: 'lease-grant', lease: LEASE, ttlSeconds: 1_000_000, timeMs: 0 },
  { kind: 'auth', change: 'add-user', user: 'planted', passwordHash: 'b' },
];

/**
 * The store returns its own objects, and views of its own memory. A lease is packed, so it is replaced outside the log.
 */
const FLIPS: Readonly<Record<string, (store: StateMachine) => unknown>> = {
  value: (store) => store.get('planted')?.value.fill('v'.charCodeAt(0) ^ 1, 0, 1),
  lease: (store) => {
    store.apply({ operation: { kind: 'lease-revoke', lease: LEASE }, limits: undefined });
    store.apply({
      operation: { kind: 'lease-grant', lease: LEASE, ttlSeconds: 1_000_000 ^ 1, timeMs: 0 },
      limits: undefined,
    });
  },
  user: (store) => Object.assign(store.auth.users.get('planted') ?? {}, { passwordHash: 'c' }),
};

/** Plants the data, flips the bit, and replaces the data directory of a member that is stopped for repair. */
function saboteur(
  world: World,
  flip: (store: StateMachine) => unknown,
  isLeader: boolean,
  story: string[],
): AsyncWorkload {
  const { members, scenario, schedule } = world;
  let victim: SimulatedMember | undefined;
  const look = (): void => {
    const { leader } = world;
    const isFormed = world.config?.voters.length === members.length;
    if (victim === undefined && leader !== undefined && isFormed) {
      if (members.every(({ replica }) => replica?.state.store.auth.users.has('planted'))) {
        victim = members.find((member) => (member === leader) === isLeader) as SimulatedMember;
        world.rules.statesMayDiffer = true;
        flip(victim.replica?.state.store as StateMachine);
        story.push('flipped');
      } else {
        for (const operation of PLANTED) {
          if (story.length === 0) {
            leader.execute(encodeCommand(world.platform, { operation, limits: undefined }), () => {});
          }
        }
        story[0] = 'planted';
      }
    }
    if (story.length === 3 && leader?.replica?.checks.status?.result === 'equal' && isFormed) story.push('equal');
    schedule.after(scenario.tickMs, look);
  };
  return {
    hasPendingMicrotasks: false,
    counts: { ok: 0, rejected: 0, unknown: 0 },
    begin: () => {
      for (const member of members) {
        member.onStep = () => {
          if (member.replica?.hasHalted !== true) return;
          member.onStep = undefined;
          story.push(member === victim ? 'stopped' : `stopped the healthy ${member.name}`);
          schedule.after(0, () => member.wipe());
        };
      }
      look();
    },
    afterMicrotasks: () => {},
    pendingReason: () => (story.length < 4 ? `only ${story.join(', ')}` : undefined),
    verify: (store) => assert.equal(Buffer.from(store.get('planted')?.value ?? []).toString(), 'value'),
  };
}

function runWith(
  invite: (world: World) => AsyncWorkload,
): ReturnType<typeof runInSteps> extends Generator<void, infer R> ? R : never {
  const drawn = plainScenarioOf(SEED);
  const electionMs = drawn.electionTicks * drawn.tickMs;
  const calm = {
    founding: 'alone',
    plan: 'none',
    faults: {},
    dropChance: 0,
    duplicateChance: 0,
    storeClients: 0,
    watchers: 0,
  } as const;
  const change = { ...calm, members: 3, clients: 2, thinkMs: electionMs / 4, stormMs: 30 * electionMs };
  const steps = runInSteps({ seed: SEED, change }, drawn, invite);
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
  }
}

for (const [what, flip] of Object.entries(FLIPS)) {
  for (const role of ['follower', 'leader']) {
    test(`the ${role} is replaced after a flipped bit is detected in a ${what}`, () => {
      const story: string[] = [];
      const { failure, operations } = runWith((world) => saboteur(world, flip, role === 'leader', story));
      assert.equal(failure, undefined, failure?.message);
      assert.deepEqual(story, ['planted', 'flipped', 'stopped', 'equal']);
      assert.ok(operations.ok > 20, `${operations.ok} operations`);
    });
  }
}

test('[V1] the simulator reports a violation when member states diverge unexpectedly', () => {
  const { failure } = runWith((world) => {
    const flip = (store: StateMachine): void => {
      FLIPS['value']?.(store);
      world.rules.statesMayDiffer = false;
    };
    return saboteur(world, flip, false, []);
  });
  assert.equal(failure?.rule, 'equal hashes');
});
