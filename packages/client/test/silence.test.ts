/** Tests the rules by which a member counts as silent, tick by tick. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TICK_MS, UnresponsiveDetector } from '../src/transport/unresponsive-detector.js';

class Scene {
  nowMs = 0;
  pings = 0;
  probes = 0;
  uploadBytes = 0;
  readonly reports: number[] = [];
  readonly silence: UnresponsiveDetector = new UnresponsiveDetector({
    isWaiting: () => true,
    uploadBytes: () => this.uploadBytes,
    ping: () => (this.pings += 1),
    probe: () => (this.probes += 1),
    onUnresponsive: () => this.reports.push(this.nowMs),
    nowMs: () => this.nowMs,
  });

  constructor(handshakeMs = 0) {
    this.pass(handshakeMs);
    this.silence.onOpen();
  }

  pass(durationMs: number, afterTick = (): void => {}): void {
    for (let leftMs = durationMs; leftMs > 0; leftMs -= TICK_MS) {
      this.nowMs += TICK_MS;
      this.silence.tick();
      afterTick();
    }
  }

  readonly answerPing = (): void => {
    if (!this.silence.isPingPending) return;
    this.silence.onPingAck();
    this.silence.onData();
  };

  respond(): void {
    this.silence.onResponse();
    this.silence.onData();
  }

  /** Sends a request, and returns the time after which a member that sends nothing is silent. */
  untilSilent(): number {
    const beginMs = this.nowMs;
    while (!this.silence.isUnresponsive && this.nowMs - beginMs < 60_000) this.pass(TICK_MS);
    return this.nowMs - beginMs;
  }
}

test('an unresponsive member is first reported after 350 ms, and then once per second', () => {
  const scene = new Scene();
  assert.equal(scene.untilSilent(), 350);
  scene.pass(2_000);
  assert.deepEqual([scene.reports, scene.pings], [[350, 1_350, 2_350], 1]);
  scene.respond();
  assert.equal(scene.silence.isUnresponsive, false);
});

test('a member that stops answering pings during a slow request is reported as unresponsive', () => {
  const scene = new Scene();
  for (const probes of [1, 2, 3]) {
    while (scene.probes < probes && scene.nowMs < 60_000) scene.pass(TICK_MS, scene.answerPing);
    scene.respond();
  }
  scene.pass(150, scene.answerPing);
  assert.deepEqual([scene.probes, scene.untilSilent()], [3, 1_300]);
});

test('the client sends only two pings during a slow request if the member answers them', () => {
  const scene = new Scene();
  scene.pass(20_000, scene.answerPing);
  assert.deepEqual([scene.pings, scene.reports], [2, []]);
  scene.respond();
  assert.equal(scene.untilSilent(), 400);
});

test('a member is not reported as unresponsive just because the client process was paused', () => {
  const scene = new Scene();
  scene.pass(100);
  scene.nowMs += 60_000;
  scene.pass(TICK_MS);
  assert.deepEqual([scene.pings, scene.reports], [1, []]);
});

test('the ping timeout is extended while a download or upload is in progress', () => {
  const scene = new Scene();
  scene.silence.ping();
  scene.pass(10_000, () => scene.respond());
  assert.deepEqual(scene.reports, []);
  scene.uploadBytes = 64_000;
  assert.equal(scene.untilSilent(), 1_400);
});

test('the ping timeout is longer for a member with high latency or a recent slow response', () => {
  const distant = new Scene(600);
  assert.equal(distant.untilSilent(), 950);

  const slow = new Scene();
  slow.untilSilent();
  slow.pass(750);
  slow.answerPing();
  slow.respond();
  assert.equal(slow.untilSilent(), 2_400);
  slow.answerPing();
  slow.respond();
  slow.nowMs += 60_000;
  assert.equal(slow.untilSilent(), 400);
});

test('a network outage increases the ping timeout by at most two seconds', () => {
  const scene = new Scene();
  scene.untilSilent();
  scene.pass(6_000);
  scene.answerPing();
  scene.respond();
  assert.equal(scene.untilSilent(), 2_400);
});
