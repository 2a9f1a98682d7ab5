/** Runs the simulator's programs and checks for parts and repeats with real members and real workers. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { connect, type WatchEvent } from '@quorate/client';
import { FlowApplication, FlowLedger, PREFIX } from '@quorate/simulator/flows';
import { waitUntil } from '@quorate/testkit';
import { Link } from '@quorate/testkit/servers/link';
import { NodeProcess } from '../common/node-process.js';
import { startCluster } from '../common/support.js';

const WORKER = `
import { setTimeout as delay } from 'node:timers/promises';
const [{ connect }, { workOnFlows }] = await Promise.all(process.argv.slice(1, 3).map((url) => import(url)));
const store = await connect(process.argv[3]);
const pick = (choices) => choices[Math.floor(Math.random() * choices.length)];
const working = workOnFlows(store, { random: Math.random, pick, sleep: (_, ms) => delay(ms) });
console.log('working');
await working;`;

test('[J10] [J11] [J12] parts and repeats outlast killed workers, a killed leader and lost responses', async (t) => {
  const cluster = await startCluster({ size: 3 });
  const links = await Promise.all(cluster.addresses().map((address) => Link.to(address)));
  const endpoints = links.map(({ endpoint }) => endpoint).join(',');
  const [store, observer] = await Promise.all([connect(endpoints), connect(cluster.addresses())]);
  t.after(async () => {
    await Promise.all([store.close(), observer.close()]);
    await Promise.all([...links.map((link) => link.close()), cluster.stop()]);
  });

  const ledger = new FlowLedger();
  const observe = async (): Promise<void> => {
    for await (const { events } of observer.watch({ prefix: PREFIX, startRevision: 1 }).batches()) {
      const revisions = new Set(events.map(({ keyValue }) => keyValue.modRevision));
      for (const revision of revisions) {
        ledger.observe(events.filter(({ keyValue }) => keyValue.modRevision === revision).map(changeOf));
      }
    }
  };

  const modules = ['@quorate/client', '@quorate/simulator/flows'].map((name) => import.meta.resolve(name));
  const startWorker = async (): Promise<NodeProcess> => {
    const worker = new NodeProcess(t, ['--input-type=module', '--eval', WORKER, ...modules, endpoints]);
    await worker.prints(/working/);
    return worker;
  };
  const workers = await Promise.all([startWorker(), startWorker()]);

  const env = {
    isOver: false,
    random: Math.random,
    pick: <Choice>(choices: readonly Choice[]) => choices[Math.floor(Math.random() * choices.length)] as Choice,
    nowMs: () => performance.now(),
    sleep: (_: unknown, delayMs: number) => delay(delayMs),
  };
  const parentsDone = (): number => ledger.inState('done').filter(({ stored }) => stored.parts).length;
  const progress = async (): Promise<void> => {
    const wanted = parentsDone() + 2;
    await waitUntil(() => parentsDone() >= wanted, 'two more jobs with parts are done');
  };
  const loseResponses = async (): Promise<void> => {
    // Requests arrive after the delay, and the cut comes while their responses are on the way back.
    for (const link of links) link.delayMs = 200;
    await delay(300 + 200 * Math.random());
    for (const link of links) link.isSilent = true;
    for (const link of links) link.cut();
    await delay(50);
    for (const link of links) Object.assign(link, { isSilent: false, delayMs: 0 });
  };

  const injectFaults = async (): Promise<void> => {
    for (const at of [0, 1]) {
      await progress();
      await loseResponses();
      await progress();
      await workers[at]?.kill();
      workers[at] = await startWorker();
      const leader = await cluster.leader();
      await leader.kill();
      await progress();
      leader.start();
      await leader.waitReady();
    }
  };
  const faults = injectFaults().finally(() => (env.isOver = true));
  await Promise.race([observe(), Promise.all([faults, new FlowApplication(store, env, ledger).run()])]);

  for (const { child, output } of workers) assert.equal(child.exitCode, null, output);
  await Promise.all(workers.map((worker) => worker.kill()));
});

function changeOf({ type, keyValue }: WatchEvent) {
  return { ...keyValue, type, key: String(keyValue.key) };
}
