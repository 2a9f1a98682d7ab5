/** Tests that a running server writes a log message for each problem that needs an operator. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { MemberMetrics, MemberStatus } from '@quorate/member';
import { FakeMember, info } from '@quorate/testkit/servers/fake-member';
import { waitFor } from '@quorate/testkit/servers/sockets';
import { HealthMonitor } from '../../src/startup/health-monitor.js';
import { createLog } from '../../src/startup/log.js';

type Line = Readonly<Record<string, unknown>>;

class Scene {
  readonly member = new FakeMember();
  readonly lines: Line[] = [];
  readonly others = new Map<string, Partial<MemberStatus>>();
  nowMs = 0;
  received: Record<number, number> = { 2: 1, 3: 1 };
  /** Counts that stand still, of members that send but do not hear the leader. */
  unacknowledged: Record<number, number> = {};
  reached: readonly number[] = [];
  syncs = { bounds: [1], cumulative: [0, 0], sum: 0 };
  readonly #watch: HealthMonitor;

  constructor() {
    this.member.members = [
      info(1, 'node1', 'a:1', 'a:2'),
      info(2, 'node2', 'b:1', 'b:2'),
      info(3, 'node3', 'c:1', 'c:2'),
    ];
    const metrics = this.member.metrics();
    this.member.metrics = (): MemberMetrics => ({
      ...metrics,
      peerBytesReceived: { ...this.received },
      peerAcknowledgements: { ...this.received, ...this.unacknowledged },
      peers: this.reached.map((id) => ({ id, isConnected: true }) as NonNullable<MemberMetrics['peers']>[number]),
      walSyncSeconds: this.syncs,
    });
    const write = (line: string): void => void this.lines.push(JSON.parse(line) as Line);
    this.#watch = new HealthMonitor(this.member, createLog({ level: 'info', format: 'json', write }), {
      electionMs: 500,
      peerAddress: 'a:1',
      nowMs: () => this.nowMs,
      ask: (address) => Promise.resolve(this.others.get(address) as MemberStatus | undefined),
    });
  }

  /**
   * Advances time in steps of three seconds. Each step simulates one message from each listed member, and then runs the
   * server's periodic check for problems.
   */
  pass(seconds: number, ...hears: readonly number[]): void {
    for (let passed = 0; passed < seconds; passed += 3) {
      this.nowMs += 3000;
      for (const id of hears) this.received[id] = (this.received[id] ?? 0) + 1;
      this.#watch.check();
    }
  }

  /** Returns the messages logged so far and clears them. */
  said(): readonly string[] {
    return this.lines.splice(0).map(({ level, msg }) => `${String(level)}: ${String(msg)}`);
  }
}

test('nothing is logged for a healthy cluster', () => {
  const scene = new Scene();
  scene.pass(300, 2, 3);
  assert.deepEqual(scene.said(), []);
});

test('a slow disk is logged once, and its recovery is logged after a minute of fast syncs', () => {
  const scene = new Scene();
  const fast = scene.member.cluster.status();
  for (const status of [{ ...fast, slowSyncMs: 600 }, fast, { ...fast, slowSyncMs: 700 }, fast]) {
    scene.member.cluster.status = () => status;
    scene.pass(30, 2, 3);
  }
  assert.deepEqual([scene.lines[0]?.['syncMs'], scene.said()], [600, ['warn: the disk is slow']]);
  scene.pass(90, 2, 3);
  assert.deepEqual(scene.said(), ['info: the disk is fast again']);
});

test('a stalled commit is logged when its cause changes and once a minute, and so is its end', () => {
  const scene = new Scene();
  const status = scene.member.cluster.status();
  const stallFor = (seconds: number, hasLostConnection: boolean): string => {
    const commitStall = { waitedMs: 9_000, lacking: ['node2', 'node3'], hasLostConnection };
    scene.member.cluster.status = () => ({ ...status, commitStall });
    scene.pass(seconds, 2, 3);
    return String(scene.lines.at(-1)?.['advice']);
  };
  assert.doesNotMatch(stallFor(30, false), /MTU|stopping/);
  assert.match(stallFor(90, true), /not stored at node2, node3\..* MTU .* stopping node1 /);
  assert.deepEqual(scene.said(), Array(3).fill('warn: no write commits, although a majority responds'));

  scene.member.cluster.status = () => ({ ...status, commitIndex: status.commitIndex + 1 });
  scene.pass(9, 2, 3);
  assert.deepEqual(scene.said(), ['info: writes commit again']);
});

test('one line is logged when the store becomes full and another when it has free space again', () => {
  const scene = new Scene();
  scene.pass(9, 2, 3);
  scene.member.quotaBytes = 1001;
  scene.member.alarms = [{ member: 1, alarm: 'no-space' }];
  scene.pass(30, 2, 3);
  assert.match(String(scene.lines[0]?.['advice']), /del --prefix .* `quorate compact`, or raise QUORATE_QUOTA /);
  assert.deepEqual(scene.said(), ['warn: the store has reached its quota: writes that need more memory are refused']);
  scene.member.alarms = [];
  scene.pass(30, 2, 3);
  assert.deepEqual(scene.said(), ['info: the store has free space again']);
  scene.member.quotaBytes = 100_000;
  scene.member.alarms = [{ member: 1, alarm: 'no-space' }];
  scene.pass(3, 2, 3);
  assert.match(String(scene.lines[0]?.['advice']), /increase the JavaScript heap/);
});

test('the leader logs when a follower stops responding and when it recovers', () => {
  const scene = new Scene();
  scene.pass(9, 2, 3);
  scene.pass(30, 2);
  assert.equal(scene.lines[0]?.['name'], 'node3');
  assert.deepEqual(scene.said(), ['warn: a member does not answer']);
  scene.pass(9, 2, 3);
  assert.deepEqual(scene.said(), ['info: a member answers again']);
});

/**
 * Lets time pass without a leader until the member logs the problem. Returns the log line's message and its advice to
 * the operator.
 */
async function adviceWithout(scene: Scene, ...hears: readonly number[]): Promise<string> {
  scene.member.failureMode = 'no-leader';
  scene.member.role = 'pre-candidate';
  scene.pass(18, ...hears);
  await waitFor(() => scene.lines.length > 0);
  assert.equal(scene.lines.length, 1);
  return `${String(scene.lines[0]?.['msg'])}: ${String(scene.lines[0]?.['advice'])}`;
}

test('a member without a leader logs the likely cause and a remedy', async () => {
  const lost = new Scene();
  lost.pass(9, 2, 3);
  assert.match(await adviceWithout(lost), /^no leader: .*keep the remaining data directories, .* --force-new-cluster/);
  lost.said();
  lost.member.failureMode = 'none';
  lost.pass(3, 2, 3);
  assert.deepEqual(lost.said(), ['info: there is a leader again']);

  const slow = new Scene();
  slow.pass(9, 2, 3);
  slow.syncs = { bounds: [1], cumulative: [0, 4], sum: 6 };
  assert.match(await adviceWithout(slow, 2, 3), /disk takes 1500 ms to make a write durable, and an election takes/);

  const puzzled = new Scene();
  assert.match(await adviceWithout(puzzled, 2), /the members can reach each other but cannot elect a leader/);
});

test("a member that is cut off from the cluster's leader logs the reason", async () => {
  const cases = [
    ['a:1', /^the other members have a leader and do not reach this member: check that this address is correct/],
    [
      'x:1',
      /^the others know this member at another address: .*etcdctl member update [0-9a-f]+ --peer-urls=http:\/\/a:1\. .*two processes are running on copies of one data directory/,
    ],
    ['', /^this member was removed from its cluster/],
  ] as const;
  for (const [address, expected] of cases) {
    const scene = new Scene();
    const members = address === '' ? [] : [info(1, 'node1', address, '')];
    scene.others.set('b:2', { clusterId: scene.member.cluster.status().clusterId, leaderId: 2, members });
    assert.match(await adviceWithout(scene), expected);
  }
});

test('the leader reports a follower that sends messages but acknowledges nothing', () => {
  const scene = new Scene();
  scene.unacknowledged = { 3: 0 };
  scene.pass(30, 2, 3);
  assert.deepEqual(scene.said(), ['warn: a member does not answer']);
});

test('a one-way partition is not misreported as a slow disk or a lost majority', async () => {
  for (const hears of [[], [2]]) {
    const scene = new Scene();
    scene.reached = [2, 3];
    // One status request fails, and the other one follows a stale name to another cluster.
    scene.others.set('b:2', { clusterId: 987, leaderId: 9, members: [] });
    assert.match(await adviceWithout(scene, ...hears), /^no leader has reached this member: .*resolve its name/);
  }
});

test('a member that reappears at another peer address is logged as moved', () => {
  const scene = new Scene();
  scene.pass(9, 2, 3);
  scene.member.members = scene.member.members.map((one) => (one.id === 3 ? { ...one, peerAddress: 'x:1' } : one));
  scene.pass(30, 2, 3);
  const [{ name, from, to } = {}] = scene.lines;
  assert.deepEqual([name, from, to], ['node3', 'c:1', 'x:1']);
  assert.deepEqual(scene.said(), ['warn: a member has moved']);
});
