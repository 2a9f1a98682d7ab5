/**
 * The failover contract: when one of three members fails, no call is rejected, each write is applied once, and a watch,
 * a cache, a lock, a leadership and a worker go on. table.ts has the cells. Each cell has its own processes, and all
 * timeouts have their defaults.
 *
 *     make failover                            every cell
 *     make failover CELLS='balancer frozen'    the cells with these values; `sample` names those that CI runs
 *     make failover SECURE=1                   with TLS and users
 *     make failover HAPROXY=1                  with the installed HAProxy as the balancer
 *     make failover AT_ONCE=1                  one cell at a time, for exact durations
 */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import type { ProcessMember } from '@quorate/testkit';
import { startEmbedded, startShared } from './embedded.js';
import { order, orderNetwork, Scene, type Stage } from './scene.js';
import { startServers } from './servers.js';
import { CELLS, type Cell, matches, mustWait, nameOf, SAMPLE } from './table.js';

const { CELLS: picked = 'sample', SECURE, HAPROXY, AT_ONCE = '4' } = process.env;

/** A lock or job whose renewals do not get through is lost within this time. */
const OBSERVED_MS = 11_000;
/**
 * Length of a failure that the program must wait for. A member counts as leaderless after 3 s, and a lock may end after
 * 6.7 s.
 */
const OUTAGE_MS = 4_000;

/**
 * A failure calls `strike` with the step that makes a member fail. The member stays in that state, unless the program
 * must wait.
 */
type Failure = (
  victim: ProcessMember,
  strike: (fail: () => unknown, heal?: () => unknown) => Promise<void>,
  stage: Stage,
) => Promise<void>;

const FAILURES: Readonly<Record<Cell['failure'], Failure>> = {
  stopped: (victim, strike) => strike(() => void victim.kill('SIGTERM')),
  killed: (victim, strike) => strike(() => void victim.kill('SIGKILL')),
  frozen: (victim, strike) =>
    strike(
      () => victim.pause(),
      () => victim.resume(),
    ),
  'cut-off': (victim, strike, { members }) =>
    strike(
      () => orderNetwork(victim, { cut: members.map(({ peerAddress }) => peerAddress) }),
      () => orderNetwork(victim, { cut: [] }),
    ),
  'out-of-room': (victim, strike, { fill }) => strike(() => (fill ?? assert.fail('no server'))(victim)),
  async 'rolling-restart'(victim, strike, { members, program, ready }) {
    for (const member of new Set([victim, ...members.filter((one) => one !== program)])) {
      await strike(() => void member.kill('SIGTERM'));
      await member.exited;
      member.start();
      await ready(member);
    }
  },
};

function start(scene: Scene): Promise<Stage> {
  if (scene.cell.way === 'shared') return startShared(scene);
  return scene.cell.way.startsWith('embedded') ? startEmbedded(scene) : startServers(scene, HAPROXY === '1');
}

/** Resolves with the milliseconds of the longest call. */
async function run(scene: Scene): Promise<number> {
  const { cell } = scene;
  const stage = await start(scene);
  const { program } = stage;
  await order(program, 'begin');
  const victim = await stage.victim();
  let failedMs = 0;
  const strike = async (fail: () => unknown, heal?: () => unknown): Promise<void> => {
    if (cell.traffic === 'steady') await order(program, 'load');
    await fail();
    failedMs = performance.now();
    await Promise.all([order(program, 'call'), mustWait(cell) && delay(OUTAGE_MS).then(heal)]);
  };
  await FAILURES[cell.failure](victim, strike, stage);
  await delay(Math.max(0, failedMs + OBSERVED_MS - performance.now()));
  const longestMs = await order(program, 'check');
  if (cell.failure !== 'rolling-restart') await stage.checkLeft?.(victim);
  return longestMs;
}

const sample = `${SAMPLE.plain},${SAMPLE.secure}`;
const cells = CELLS.filter((cell) => matches(cell, picked === 'sample' ? sample : picked));
assert.ok(cells.length > 0, `no cell matches "${picked}": table.ts has the values`);
const valuesOf = (some: readonly Cell[]): Set<unknown> => new Set(some.flatMap((cell) => Object.values(cell)));

it('the sampled failover cases cover every value of each parameter', () => {
  assert.deepEqual(valuesOf(CELLS.filter((cell) => matches(cell, sample))), valuesOf(CELLS));
});

const skip = process.platform !== 'linux' && 'a changing name needs several loopback addresses';

describe('a member failure is transparent to applications', { concurrency: Number(AT_ONCE), skip }, () => {
  for (const cell of cells) {
    const isSecure = SECURE === '1' || (picked === 'sample' && matches(cell, SAMPLE.secure));
    it(nameOf(cell), { timeout: 180_000 }, async (t) => {
      const scene = new Scene(cell, isSecure);
      t.after(() => scene.close());
      try {
        t.diagnostic(`longest call: ${Math.round(await run(scene))} ms`);
      } catch (cause) {
        const switches = `${isSecure ? ' SECURE=1' : ''}${HAPROXY === '1' ? ' HAPROXY=1' : ''}`;
        const command = `make failover CELLS='${nameOf(cell)}'${switches}`;
        assert.fail(`${String(cause)}\n${scene.logs()}\n${command}`);
      }
    });
  }
});
