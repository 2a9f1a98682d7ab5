/**
 * Counts the messages that subscribers lose in a failover, at three members and at Redis with Sentinel.
 * docs/reference/benchmarks.md explains the method.
 *
 *     node bench/dist/jobs/failover.js [--write] [--rounds 3]
 */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { waitUntil } from '@quorate/testkit';
import { leaderMember } from '../etcd/cluster.js';
import { positive } from '../etcd/options.js';
import { table, withSections } from '../etcd/report.js';
import { medianAndRange } from '../etcd/statistics.js';
import { ROOT, System } from '../etcd/systems.js';
import { channelOn, clientOf } from './quorate.js';
import { MESSAGE, SUBSCRIBERS } from './rows.js';
import { type Defer, type Replicated, startSentinels } from './sentinel.js';

/** Each fault has the victim's place among the servers, and its signal. */
const FAULTS = {
  'leader killed': [0, 'SIGKILL'],
  'leader frozen': [0, 'SIGSTOP'],
  'follower frozen': [1, 'SIGSTOP'],
} as const;
type Fault = (typeof FAULTS)[keyof typeof FAULTS];

const PAUSE_MS = 10;
/** Milliseconds of messages before the fault, and at least after it. */
const MARGIN_MS = 1_500;

/** The figures of the subscriber that fared worst. */
type Outcome = Readonly<Record<'lost' | 'repeated' | 'longestMs', number>>;

async function startMembers(defer: Defer): Promise<Replicated> {
  const system = await System.create('quorate', {});
  defer(() => system.destroy());
  system.start();
  const members = [...new Set([await leaderMember(system), ...system.members])];
  defer(() => Promise.all(members.map((member) => member.stop('SIGKILL'))));

  // Each client lists another member first, so that every fault hits a subscriber's member.
  const [library, endpoints] = [await clientOf(ROOT), members.map(({ origin }) => origin)];
  let turn = 0;
  const connect = () => {
    const first = turn++ % endpoints.length;
    return library.connect([...endpoints.slice(first), ...endpoints.slice(0, first)]);
  };
  const store = await connect();
  defer(() => store.close());
  return { pids: members.map(({ pid }) => pid), channel: channelOn(store, 'news', connect) };
}

function startRedisGroup(defer: Defer): Promise<Replicated> {
  const dir = mkdtempSync(path.join(tmpdir(), 'quorate-sentinel-'));
  defer(() => rmSync(dir, { recursive: true, force: true }));
  return startSentinels(() => mkdtempSync(dir + path.sep), defer);
}

async function observe({ pids, channel }: Replicated, [victim, signal]: Fault, defer: Defer): Promise<Outcome> {
  defer(() => channel.close());
  const subscribers = Array.from({ length: SUBSCRIBERS }, (): number[] => []);
  let longestMs = 0;
  for (const heard of subscribers) {
    let lastMs = Infinity;
    await channel.subscribe((text) => {
      heard.push(Number(text));
      longestMs = Math.max(longestMs, performance.now() - lastMs);
      lastMs = performance.now();
    });
  }

  // A message whose call fails counts as lost, unless it arrives.
  let sent = 0;
  const publish = (): void => void channel.publish(String(sent++).padEnd(MESSAGE.length)).catch(() => {});
  const publishing = setInterval(publish, PAUSE_MS);
  defer(() => clearInterval(publishing));
  await sleep(MARGIN_MS);
  longestMs = 0;
  process.kill(pids[victim] as number, signal);
  await sleep(MARGIN_MS);

  const marker = sent;
  const lastOfAll = (): number => Math.min(...subscribers.map((heard) => heard.at(-1) ?? 0));
  await waitUntil(() => lastOfAll() >= marker, 'every subscriber hears again', { timeoutMs: 60_000 });
  publish();
  clearInterval(publishing);
  await waitUntil(() => lastOfAll() === sent - 1, 'the last message arrives');

  const lost = Math.max(...subscribers.map((heard) => sent - new Set(heard).size));
  const repeated = Math.max(...subscribers.map((heard) => heard.length - new Set(heard).size));
  return { lost, repeated, longestMs };
}

async function measure(start: (defer: Defer) => Promise<Replicated>, fault: Fault): Promise<Outcome> {
  const steps: (() => unknown)[] = [];
  const defer: Defer = (step) => void steps.unshift(step);
  try {
    return await observe(await start(defer), fault, defer);
  } finally {
    for (const step of steps) await step();
  }
}

const { values } = parseArgs({
  options: { write: { type: 'boolean', default: false }, rounds: { type: 'string', default: '3' } },
});
const rounds = positive('rounds', values.rounds);

const rows: string[][] = [];
for (const [name, fault] of Object.entries(FAULTS)) {
  const [redis, quorate]: [Outcome[], Outcome[]] = [[], []];
  for (let round = 0; round < rounds; round++) {
    console.error(`${Math.round(performance.now() / 1000)} s: ${name}, round ${round + 1}`);
    redis.push(await measure(startRedisGroup, fault));
    quorate.push(await measure(startMembers, fault));
  }

  const cells = (figure: keyof Outcome): string[] =>
    [redis, quorate].map((outcomes) => medianAndRange(outcomes.map((outcome) => outcome[figure])));
  rows.push([name, ...cells('lost'), ...cells('repeated'), ...cells('longestMs')]);
}

const head = ['lost messages', 'repeated', 'longest wait, ms'].flatMap((title) => [`${title}: Redis`, 'Quorate']);
const messages = table(['fault', ...head], rows);
console.log(messages);
if (values.write) {
  const file = path.join(ROOT, 'docs/reference/benchmarks.md');
  writeFileSync(file, withSections(readFileSync(file, 'utf8'), { messages }));
}
