/**
 * Kills, pauses, stops and wipes the members of a three-member cluster while clients write. `underLoad` checks the
 * clients' history and compares the members' data.
 */
import assert from 'node:assert/strict';
import { after, before, beforeEach, describe, it } from 'node:test';
import {
  type ProcessCluster,
  type ProcessMember,
  type RecordedOperation,
  STEADY_ENV,
  type Workload,
} from '@quorate/testkit';
import {
  bringAllBack,
  expectStatus,
  forSeconds,
  startCluster,
  statusOf,
  underLoad,
  writesGoOn,
} from '../common/support.js';

const KIB = 1024;
const VALUE_BYTES = 16 * KIB;
/** Outgrowing the log in memory takes several seconds of CPU time, which a busy machine stretches. */
const BULK_TIMEOUT_MS = 120_000;
const BULK_KEYS = 32;
/** A request counts as hung after this time. A graceful shutdown never takes this long. */
const HANGS_MS = 15_000;

describe('failures in a three-member cluster', () => {
  let cluster: ProcessCluster;
  before(async () => {
    cluster = await startCluster({
      size: 3,
      env: {
        ...STEADY_ENV,
        SERVICE_VAL_MAX_LEN: String(VALUE_BYTES),
        QUORATE_SNAPSHOT_LOG_BYTES: String(256 * KIB),
        QUORATE_SEGMENT_BYTES: String(256 * KIB),
      },
    });
  });
  after(() => cluster?.stop());
  beforeEach(() => bringAllBack(cluster));

  it('writes succeed again soon after the leader is killed', async (t) => {
    await underLoad(cluster, async (workload) => {
      const leader = await cluster.leader();
      const killedAtMs = performance.now();
      await leader.kill('SIGKILL');
      const firstWriteMs = await cluster.waitFor(
        () => workload.firstWriteAfter(killedAtMs),
        'a write is acknowledged after the leader was killed',
      );
      t.diagnostic(`first write ${(firstWriteMs - killedAtMs).toFixed(0)} ms after the kill`);
      await cluster.leader();
      leader.start();
      await cluster.waitReady();
      assert.equal((await statusOf(leader)).role, 'follower');
    });
  });

  it('every request is answered during a graceful shutdown of the leader', async () => {
    const workload = await underLoad(
      cluster,
      async (load) => {
        const exit = await (await cluster.leader()).kill('SIGTERM');
        assert.deepEqual(exit, { code: 0, signal: null });
        await writesGoOn(cluster, load);
        await bringAllBack(cluster);
      },
      { clients: 8, thinkMs: 4, requestTimeoutMs: HANGS_MS },
    );
    expectNoneLost(workload);
  });

  it('a paused leader serves no stale reads after it resumes', async () => {
    await underLoad(cluster, async (workload) => {
      const paused = await cluster.leader();
      const put = { method: 'PUT', path: '/key/paused' } as const;
      expectStatus(await paused.call({ ...put, body: { value: 'before' } }), 201);
      const { term } = await statusOf(paused);
      paused.pause();
      const next = await cluster.leader();
      expectStatus(await next.call({ ...put, body: { value: 'after' } }), 200);
      await writesGoOn(cluster, workload);
      // Send read requests to the paused leader. After it resumes, it must notice that it was deposed before it answers
      // any request.
      const reads = Array.from({ length: 5 }, () =>
        paused.call({ method: 'GET', path: '/key/paused', timeoutMs: 30_000 }),
      );
      await forSeconds(0.5);
      paused.resume();
      for (const read of await Promise.all(reads)) {
        assert.equal(read.kind, 'answer');
        if (read.kind === 'answer' && read.status === 200) assert.equal(read.body, '{ "paused" : "after" }');
      }
      const status = await cluster.waitFor(async () => {
        const now = await paused.status();
        return now?.role === 'follower' && now;
      }, `${paused.name} follows`);
      assert.ok(status.term > term);
      const read = await paused.call({ method: 'GET', path: '/key/paused' });
      assert.equal(read.kind === 'answer' && read.body, '{ "paused" : "after" }');
    });
  });

  it('a write sent to a follower is applied exactly once even if the follower pauses for several seconds', async () => {
    const follower = await cluster.follower();
    const create = async (key: string): Promise<number> => {
      const call = { method: 'POST', path: '/key', timeoutMs: 60_000 } as const;
      const result = await follower.call({ ...call, body: { key, value: 'v' } });
      return 'status' in result ? result.status : 0;
    };
    const keys = Array.from({ length: 60 }, (_, at) => `held${at}`);
    // Pause the follower while the first 30 writes are in progress. Then send 30 more writes, which wait in the
    // follower's socket buffers.
    const early = keys.slice(0, 30).map(create);
    await early[0];
    follower.pause();
    const late = keys.slice(30).map(create);
    await forSeconds(6);
    follower.resume();
    assert.deepEqual(new Set(await Promise.all([...early, ...late])), new Set([201]));
    for (const key of keys) assert.equal(await create(key), 409);
  });

  it('no acknowledged write is lost when all members are killed and restarted', async () => {
    await underLoad(cluster, async () => {
      const [founder, second] = cluster.members as [ProcessMember, ProcessMember];
      const { clusterId } = await statusOf(founder);
      await Promise.all(cluster.members.map((member) => member.kill('SIGKILL')));
      for (const alone of [second, founder]) {
        alone.start();
        const status = await cluster.waitFor(() => alone.status(), `${alone.name} answers alone`);
        assert.equal(status.clusterId, clusterId);
        assert.equal(status.members.length, 3);
        if (alone === second) await alone.kill('SIGKILL');
      }
      await bringAllBack(cluster);
    });
  });

  it('a lagging or wiped follower catches up from a snapshot', async () => {
    await underLoad(cluster, async () => {
      const away = await cluster.follower();
      const { lastIndex } = await statusOf(away);
      await away.kill('SIGKILL');
      await writeUntilTruncated(cluster, lastIndex);
      for (const isWiped of [false, true]) {
        if (isWiped) {
          await away.kill('SIGKILL');
          away.wipe();
        }
        const since = away.logPosition;
        away.start();
        await away.waitLog(/snapshot-installed/, since);
        await cluster.waitReady();
      }
      await away.kill('SIGKILL');
      away.start();
      await cluster.waitReady();
      await everythingIsThere(away);
    });
  });
});

/**
 * Asserts that the server never reset a connection after accepting a request on it. A request may go unanswered only if
 * its connection was refused or already closed.
 */
function expectNoneLost({ operations }: Workload): void {
  for (const operation of operations) {
    const { outcome, status, reason } = operation;
    if (outcome === 'acknowledged') continue;
    assert.ok(status === 503 || (status === 0 && !reason.startsWith('no response')), JSON.stringify(operation));
  }
  const values = new Set(operations.filter(isAnsweredRead).map((read) => read.value));
  for (const lost of operations.filter(({ outcome }) => outcome === 'unknown')) {
    const wasApplied = lost.kind !== 'read' && lost.value !== null && values.has(lost.value);
    assert.ok(!wasApplied, `accepted, and then reset: ${JSON.stringify(lost)}`);
  }
}

function isAnsweredRead(operation: RecordedOperation): boolean {
  return operation.kind === 'read' && operation.outcome === 'acknowledged';
}

/**
 * Writes until the leader has truncated its log past `index`. The writes reuse the same keys, so that the log outgrows
 * the stored data and triggers a snapshot.
 */
async function writeUntilTruncated(cluster: ProcessCluster, index: number): Promise<void> {
  const leader = await cluster.leader();
  let round = 0;
  await cluster.waitFor(
    async () => {
      round += 1;
      await Promise.all(Array.from({ length: BULK_KEYS }, (_, key) => put(leader, key, round)));
      const status = await statusOf(leader);
      return status.firstIndex > index + 1 && status.snapshotIndex > index;
    },
    `${leader.name} drops its log up to ${index}`,
    BULK_TIMEOUT_MS,
  );
}

async function put(leader: ProcessMember, key: number, round: number): Promise<void> {
  const value = `${key}.${round}.`.padEnd(VALUE_BYTES, 'x');
  const answer = await leader.call({ method: 'PUT', path: `/key/bulk-${key}`, body: { value } });
  assert.ok(answer.kind === 'answer' && answer.status < 300, JSON.stringify(answer));
}

async function everythingIsThere(member: ProcessMember): Promise<void> {
  for (let key = 0; key < BULK_KEYS; key++) {
    const answer = await member.call({ method: 'GET', path: `/key/bulk-${key}` });
    expectStatus(answer, 200);
    assert.ok(answer.kind === 'answer' && answer.body.length > VALUE_BYTES);
  }
}
