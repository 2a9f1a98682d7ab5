/**
 * Tests that a client finds its own writes at its home. The members are fakes, and the home catches up only when a
 * request forces it to.
 */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { systemClock } from '@quorate/api';
import { METHODS_BY_PATH, type RangeRequest, type TxnRequest } from '@quorate/proto';
import { isSerializable } from '@quorate/proto/txn-parts';
import { waitUntil } from '@quorate/testkit';
import { Client, ClientStore } from '../src/index.js';
import { frameOf } from '../src/transport/framing.js';
import { fakeServer, succeed } from './fake-server.js';

const [HOME, LEADER] = [1n, 2n];
const LOCAL = { consistency: 'serializable' } as const;

class Members {
  committed = 1;
  atHome = 1;
  quorumReads = 0;
  readonly endpoints: string[] = [];

  async start(t: TestContext): Promise<ClientStore> {
    for (const id of [HOME, LEADER]) {
      const server = await fakeServer(
        (stream, path) => {
          const chunks: Buffer[] = [];
          const respond = (): void => {
            if (!stream.destroyed) succeed(stream, this.#answer(id, path, Buffer.concat(chunks)));
          };
          stream.on('data', (chunk: Buffer) => chunks.push(chunk));
          // The home is far away, so that a busy machine cannot make the leader look farther.
          stream.on('end', () => setTimeout(respond, id === HOME ? 30 : 0));
        },
        { takesRequestIds: true },
      );
      t.after(server.stop);
      this.endpoints.push(server.endpoint);
    }
    const store = new ClientStore(new Client({ endpoints: this.endpoints }));
    t.after(() => store.close());
    return store;
  }

  #answer(memberId: bigint, path: string, frame: Buffer): Uint8Array {
    const { name, request, response } = METHODS_BY_PATH.get(path) ?? assert.fail(path);
    const needsQuorum =
      name === 'Alarm' ||
      (name === 'Range' && !(request.decode(frame.subarray(5)) as RangeRequest).serializable) ||
      (name === 'Txn' && !isSerializable(request.decode(frame.subarray(5)) as TxnRequest));
    if (needsQuorum) this.quorumReads += 1;
    if (name === 'Put') this.committed += 1;
    if (memberId === HOME && (needsQuorum || name === 'Put')) this.atHome = this.committed;
    const revision = memberId === HOME ? this.atHome : this.committed;
    const kvs = [{ key: Buffer.from('a'), modRevision: revision }];
    const fields: Record<string, object> = {
      Status: { leader: LEADER, raftTerm: 1, tickets: true },
      Put: { prevKv: {} },
      Range: { kvs },
      Txn: { succeeded: true, responses: [{ responseRange: { kvs } }] },
      Snapshot: { blob: Buffer.from(String(revision)) },
    };
    const message: object = { header: { clusterId: 9n, memberId, revision, raftTerm: 1 }, ...fields[name] };
    return frameOf(response, message as Record<string, never>);
  }

  async writeAtLeader(store: ClientStore): Promise<number> {
    await waitUntil(async () => (await store.kv.put('a', '1')).revision > this.atHome, 'puts go to the leader');
    return this.committed;
  }
}

const LOCAL_READS: Record<string, (store: ClientStore) => Promise<number | undefined>> = {
  get: async ({ kv }) => (await kv.get('a', LOCAL))?.modRevision,
  getMany: async ({ kv }) => (await kv.getMany(['a'], LOCAL))[0]?.modRevision,
};
for (const [name, read] of Object.entries(LOCAL_READS)) {
  test(`a serializable ${name}() on a lagging member sees the client's own writes`, async (t) => {
    const members = new Members();
    const store = await members.start(t);
    assert.equal(await members.writeAtLeader(store), await read(store));
    assert.equal((await store.kv.put('a', '1')).revision, await read(store));
    assert.equal(members.quorumReads, 1);
  });
}

test("status() reports the revision of the client's latest write by default", async (t) => {
  const members = new Members();
  const store = await members.start(t);
  const { maintenance } = store.client;
  assert.equal(await members.writeAtLeader(store), (await maintenance.status()).revision);
  assert.equal((await maintenance.status({ endpoint: members.endpoints[0] ?? '' })).revision, members.atHome);
  assert.equal(members.quorumReads, 0);
});

test("hash() and snapshot() include the client's latest write when its preferred member is lagging", async (t) => {
  const members = new Members();
  const store = await members.start(t);
  const { maintenance } = store.client;
  assert.equal(await members.writeAtLeader(store), (await maintenance.hash()).revision);
  const pieces = maintenance.snapshot({ deadlineMs: 60_000 });
  assert.equal(String(await members.writeAtLeader(store)), String((await pieces.next()).value));
  await pieces.return();
});

test('only the first read in a transaction needs a quorum, even if the client has never written', async (t) => {
  const members = new Members();
  const store = await members.start(t);
  // The first read vouches for the later ones only for a second.
  const nowMs = systemClock.nowMs();
  const stoppedClock = t.mock.method(systemClock, 'nowMs', () => nowMs);
  await waitUntil(async () => {
    members.quorumReads = 0;
    await store.transact(async (tx) => [await tx.get('a'), await tx.get('b')]);
    return members.quorumReads === 1;
  }, 'two reads take one quorum');
  stoppedClock.mock.restore();
  await members.writeAtLeader(store);
});
