/**
 * Measures the longest write outage while network links fail. Each scenario runs three member processes with default settings. In every
 * scenario, two of the members can always reach each other. Prints a table, and writes bench/results/faults.json.
 *
 *     node bench/dist/faults.js [--seconds 25] [--rows flap] [--seed 1]
 *
 * The outage is the gap between two acknowledged writes. A client sends a write to every member once per WRITE_EVERY_MS, without waiting
 * for responses, so the gap includes no time for client failover. peer-links.ts cuts the links.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { Agent } from 'node:http';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { ProcessCluster, type ProcessMember } from '@quorate/testkit';
import { machine } from './etcd/cluster.js';
import { type Cut, NO_CUT, PeerLinks } from './peer-links.js';

const ROOT = path.join(path.dirname(fileURLToPath(import.meta.url)), '..', '..');
const QUORATE = path.join(ROOT, 'packages', 'server', 'dist', 'programs', 'quorate.js');
const RESULTS = path.join(ROOT, 'bench', 'results');
const GOAL_MS = 1500;
const WRITE_EVERY_MS = 50;
const WRITE_TIMEOUT_MS = 2000;
/** Duration of each network fault that targets the leader. A fault-free pause of CALM_MS follows each fault. */
const FAULT_MS = 3000;
const CALM_MS = 1000;
/** Shortest and longest time that a flapping link stays down or up. The default election timeout lies within this range. */
const FLAP_MS_MIN = 100;
const FLAP_MS_MAX = 1000;

/** One phase of a fault scenario: which network links are broken, and for how long. */
interface Phase {
  readonly cut: Cut;
  readonly ms: number;
}

/** Returns a number in [0, 1). */
type Draw = () => number;

interface Row {
  readonly name: string;
  /** Returns one round of network faults as a list of phases. The faults may depend on which member is the leader. */
  round(leader: ProcessMember, members: readonly ProcessMember[], draw: Draw): readonly Phase[];
}

interface Outcome {
  readonly name: string;
  readonly longestGapMs: number;
  readonly rounds: number;
  /** Number of Raft terms that began while the faults were injected. */
  readonly terms: number;
  readonly writes: number;
}

function isolating(member: ProcessMember): Cut {
  return (from, to) => from === member || to === member;
}

function lasting(cut: Cut): readonly Phase[] {
  return [
    { cut, ms: FAULT_MS },
    { cut: NO_CUT, ms: CALM_MS },
  ];
}

function flapping(cuts: readonly Cut[], draw: Draw): readonly Phase[] {
  return cuts.map((cut) => ({ cut, ms: FLAP_MS_MIN + draw() * (FLAP_MS_MAX - FLAP_MS_MIN) }));
}

const ROWS: readonly Row[] = [
  { name: 'leader is cut off', round: (leader) => lasting(isolating(leader)) },
  { name: 'leader can send but not receive', round: (leader) => lasting((_, to) => to === leader) },
  { name: 'leader can receive but not send', round: (leader) => lasting((from) => from === leader) },
  { name: "leader's links flap", round: (leader, _, draw) => flapping([isolating(leader), NO_CUT], draw) },
  {
    name: 'all links flap, one at a time',
    round: (_, members, draw) => {
      // Pick a random member that stays connected, and cut the link between the other two.
      const third = members[Math.floor(draw() * members.length)];
      return flapping([(from, to) => from !== third && to !== third], draw);
    },
  },
  {
    name: 'all members are cut off in turns',
    round: (_, members, draw) => flapping(members.map(isolating), draw),
  },
];

/** Returns a seeded random generator, so that a run's fault durations can be reproduced. */
function drawFrom(seed: number): Draw {
  let state = seed;
  return () => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
    return state / 2 ** 32;
  };
}

/** Finds the leader with the highest term, without waiting for the other members to agree. */
function newestLeader(cluster: ProcessCluster): Promise<{ readonly member: ProcessMember; readonly term: number }> {
  return cluster.waitFor(async () => {
    const leaders = [...(await cluster.statuses())].flatMap(([member, status]) =>
      status?.role === 'leader' ? [{ member, term: status.term }] : [],
    );
    return leaders.toSorted((a, b) => b.term - a.term)[0];
  }, 'a member leads');
}

/** Sends writes for as long as the callback runs. Resolves with the start time, the time of each acknowledgement, and the end time. */
async function writing(members: readonly ProcessMember[], during: () => Promise<void>): Promise<number[]> {
  const agent = new Agent({ keepAlive: true });
  const call = { method: 'POST', path: '/key', timeoutMs: WRITE_TIMEOUT_MS, agent } as const;
  const timesMs = [performance.now()];
  let sent = 0;
  const write = async (member: ProcessMember): Promise<void> => {
    const result = await member.call({ ...call, body: { key: `key${sent++}`, value: 'value' } });
    if (result.kind === 'answer' && result.status === 201) timesMs.push(performance.now());
  };
  const timer = setInterval(() => {
    for (const member of members) void write(member);
  }, WRITE_EVERY_MS);
  try {
    await during();
    return [...timesMs, performance.now()];
  } finally {
    clearInterval(timer);
    agent.destroy();
  }
}

async function measure(row: Row, seconds: number, draw: Draw): Promise<Outcome> {
  const cluster = await ProcessCluster.create({ size: 3, command: () => [process.execPath, QUORATE, 'serve'] });
  const links = await PeerLinks.of(cluster);
  try {
    for (const member of cluster.members) member.start();
    await cluster.waitReady();
    const first = await newestLeader(cluster);
    let rounds = 0;
    const timesMs = await writing(cluster.members, async () => {
      await sleep(CALM_MS);
      for (const endMs = performance.now() + 1000 * seconds; performance.now() < endMs; rounds++) {
        const leader = await newestLeader(cluster);
        for (const { cut, ms } of row.round(leader.member, cluster.members, draw)) {
          links.set(cut);
          await sleep(ms);
        }
      }
      links.set(NO_CUT);
      await sleep(CALM_MS);
    });
    await cluster.waitConverged();
    const terms = (await newestLeader(cluster)).term - first.term;
    const longestGapMs = timesMs.reduce((most, atMs, at) => Math.max(most, atMs - (timesMs[at - 1] ?? atMs)), 0);
    return { name: row.name, longestGapMs: Math.round(longestGapMs), rounds, terms, writes: timesMs.length - 2 };
  } finally {
    links.set(NO_CUT);
    await cluster.stop();
    links.close();
  }
}

const { values: flags } = parseArgs({
  options: {
    seconds: { type: 'string', default: '25' },
    rows: { type: 'string', default: '' },
    seed: { type: 'string', default: '1' },
  },
});
const outcomes: Outcome[] = [];
for (const row of ROWS.filter(({ name }) => new RegExp(flags.rows).test(name))) {
  outcomes.push(await measure(row, Number(flags.seconds), drawFrom(Number(flags.seed))));
}
console.table(Object.fromEntries(outcomes.map(({ name, ...figures }) => [name, figures])));
const isMet = outcomes.every(({ longestGapMs }) => longestGapMs < GOAL_MS);
console.log(`every gap under ${GOAL_MS} ms: ${isMet ? 'met' : 'MISSED'}`);

mkdirSync(RESULTS, { recursive: true });
const file = path.join(RESULTS, 'faults.json');
const result = { at: new Date().toISOString(), machine: machine(), ...flags, outcomes };
writeFileSync(file, `${JSON.stringify(result, undefined, 2)}\n`);
console.log(`written: ${path.relative(ROOT, file)}`);
if (!isMet) process.exitCode = 1;
