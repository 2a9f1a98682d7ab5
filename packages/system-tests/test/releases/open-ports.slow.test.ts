/**
 * Follows the changelog's steps for clusters of the previous release whose ports other machines can reach. A client
 * writes all the time, and none of its calls may fail.
 */
import assert from 'node:assert/strict';
import { after, it, type TestContext } from 'node:test';
import { SHORT_LIVED_NODE, STEADY_ENV, waitUntil } from '@quorate/testkit';
import { previousRelease } from '@quorate/testkit/releases/frozen';
import { Programs, type Release } from '../common/programs.js';
import { Machines, type Started, WITHOUT_MACHINES } from '../first-day/machines.js';

const NAMES = ['node1', 'node2', 'node3'];
const ADDRESSES = ['10.0.0.1:2379', '10.0.0.2:2379', '10.0.0.3:2379'];
const NODE = `'${SHORT_LIVED_NODE.join("' '")}'`;
const TOKEN = 'QUORATE_JOIN_TOKEN=sixteen-characters';
const PASSWORD = 'QUORATE_ROOT_PASSWORD=a-good-password';
const TRUSTED = 'QUORATE_TRUSTED_NETWORK=true';
const WRITES_PER_RESTART = 5;

const programs = new Programs();
after(() => programs.remove());

class Cluster {
  readonly #machines: Machines;
  readonly #members: Started[] = [];

  constructor(machines: Machines) {
    this.#machines = machines;
  }

  static async of(t: TestContext, release: Release, variables: string): Promise<Cluster> {
    const cluster = new Cluster(await Machines.create(t, NAMES));
    await Promise.all(NAMES.map((_, at) => cluster.restart(at, release, variables)));
    return cluster;
  }

  /** Resolves with the member's log, once the member is ready or has ended. */
  async restart(at: number, release: Release, variables: string): Promise<string> {
    const old = this.#members[at];
    if (old !== undefined && old.exitCode === undefined) process.kill(old.pid, 'SIGTERM');
    await waitUntil(() => old === undefined || old.exitCode !== undefined, 'the member stops');

    const steady = Object.entries(STEADY_ENV).map((pair) => pair.join('='));
    const member = this.#machines.start(
      at,
      `exec env ${steady.join(' ')} ${variables} ${NODE} '${programs.programOf(release)}' serve --name ${NAMES[at]} \\
        --data-dir data --listen ${ADDRESSES[at]} --peer-listen 10.0.0.${at + 1}:2380 \\
        --bootstrap-expect 3 --join ${ADDRESSES.join()}`,
    );
    this.#members[at] = member;
    const isSettled = (): boolean => member.output.includes('"msg":"ready"') || member.exitCode !== undefined;
    await waitUntil(isSettled, 'the member is ready', { evidence: () => member.output });
    return member.output;
  }

  command(words: string): Promise<string> {
    return this.#machines.run(0, `quorate ${words} --endpoint ${ADDRESSES.join()} 2>&1 || true`);
  }

  /** Restarts the members one at a time in each round, while a client counts. */
  async roll(auth: object | undefined, rounds: readonly string[]): Promise<void> {
    const counter = this.#machines.start(
      0,
      `exec ${NODE} --input-type=module <<'END'
        import { setTimeout as sleep } from 'node:timers/promises';
        import { connect } from '${import.meta.resolve('@quorate/client')}';
        const store = await connect(${JSON.stringify({ endpoints: ADDRESSES, auth })});
        for (;; await sleep(50)) console.log(await store.kv.increment('count'));\nEND`,
    );
    const counts = (): readonly string[] => counter.output.split('\n').slice(0, -1);
    const goesOn = (wanted = counts().length + WRITES_PER_RESTART): Promise<unknown> =>
      waitUntil(() => counts().length >= wanted, 'the client counts on', { evidence: () => counter.output });

    await goesOn();
    for (const variables of rounds) {
      for (const at of NAMES.keys()) {
        assert.match(await this.restart(at, 'present', variables), /"msg":"ready"/);
        await goesOn();
      }
    }
    assert.equal(counter.exitCode, undefined, counter.output);
    assert.deepEqual(
      counts(),
      counts().map((_, at) => String(at + 1)),
    );
  }
}

it('an open cluster rolls once its network is declared as trusted', { skip: WITHOUT_MACHINES }, async (t) => {
  const cluster = await Cluster.of(t, previousRelease(), '');
  assert.match(await cluster.restart(2, 'present', ''), /QUORATE_TRUSTED_NETWORK=true/);
  await cluster.restart(2, previousRelease(), TRUSTED);
  await cluster.roll(undefined, [TRUSTED]);

  await cluster.command('user add root --no-password');
  assert.match(await cluster.command('auth enable'), /peer port 10\.0\.0\.\d:2380 .*QUORATE_JOIN_TOKEN/);
  assert.match(await cluster.command('auth status'), /disabled/);
});

it('a cluster with users but no join token rolls in two rounds', { skip: WITHOUT_MACHINES }, async (t) => {
  const cluster = await Cluster.of(t, previousRelease(), PASSWORD);
  for (const variables of [`${PASSWORD} ${TRUSTED}`, TRUSTED]) {
    assert.match(await cluster.restart(2, 'present', variables), /reaches the peer port .*QUORATE_JOIN_TOKEN/);
  }
  await cluster.restart(2, previousRelease(), PASSWORD);

  const root = { user: 'root', password: 'a-good-password' };
  await cluster.roll(root, [`${PASSWORD} ${TOKEN} QUORATE_JOIN_TOKEN_PROOF=optional`, `${PASSWORD} ${TOKEN}`]);
  assert.match(await cluster.command('check --user root:a-good-password'), /all 3 members are equal/);
});
