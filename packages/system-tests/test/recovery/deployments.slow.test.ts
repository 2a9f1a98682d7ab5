/**
 * Deploys examples/embedding/containers.mjs twenty times under load, as a host without a lasting disk does: each
 * instance is a real process, and only a real S3 server connects them.
 */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { type TestContext, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { freePorts, waitUntil } from '@quorate/testkit';
import { removeFolderOnExit } from '@quorate/testkit/processes/process-member';
import { SKIP_WITHOUT_S3, startS3Server } from '@quorate/testkit/servers/s3';
import { S3Front } from '@quorate/testkit/servers/s3-front';
import { NodeProcess } from '../common/node-process.js';

const ROOT = new URL('../../../../../', import.meta.url);
const CLIENTS = 2;
/** Milliseconds between a client's requests. They set the load, and no check depends on them. */
const CLIENT_PAUSE_MS = 10;

type Deployment = 'stop-first' | 'start-first' | 'two at once' | 'killed' | 'killed while the next waits' | 'frozen';

const CLEAN: readonly Deployment[] = ['start-first', 'stop-first', 'start-first', 'stop-first'];
const DEPLOYMENTS: readonly Deployment[] = [
  ...CLEAN,
  'killed',
  ...CLEAN,
  'frozen',
  ...CLEAN,
  'two at once',
  'killed while the next waits',
  ...CLEAN,
];

interface Invoice {
  readonly number: number;
  readonly sentAtMs: number;
  readonly receivedAtMs: number;
}

/** One container. Clients send it requests from the moment that it is healthy until it ends. */
class Instance {
  readonly process: NodeProcess;
  readonly invoices: Invoice[] = [];
  readonly #origin: string;
  readonly #front: S3Front;

  private constructor(process: NodeProcess, port: number, front: S3Front) {
    this.process = process;
    this.#front = front;
    this.#origin = `http://127.0.0.1:${port}`;
  }

  static async start(t: TestContext, program: string, settings: Readonly<Record<string, string>>): Promise<Instance> {
    const [port = 0] = await freePorts(1);
    const front = await S3Front.start(settings['AWS_ENDPOINT_URL'] ?? '');
    t.after(() => front.close());
    const own = {
      PORT: String(port),
      HOST: '127.0.0.1',
      AWS_ENDPOINT_URL: front.endpoint,
      TMPDIR: path.dirname(program),
    };
    const instance = new Instance(
      new NodeProcess(t, [program], { env: { ...process.env, ...settings, ...own } }),
      port,
      front,
    );
    await instance.#until('is healthy', async () => (await instance.#get('/health')) === 'ok');
    for (let client = 0; client < CLIENTS; client += 1) void instance.#load();
    return instance;
  }

  serves(): Promise<unknown> {
    const { length } = this.invoices;
    return this.#until('gives out invoices', () => this.invoices.length >= length + 20);
  }

  waits(): Promise<unknown> {
    const hasAsked = (): boolean => this.#front.requests.some(({ name }) => name.endsWith('/owner/runs/'));
    return this.#until('asks for the store', hasAsked);
  }

  async stop(): Promise<void> {
    this.process.child.kill('SIGTERM');
    assert.equal(await this.process.ended, 0, this.process.output);
  }

  #until(what: string, holds: () => boolean | Promise<boolean>): Promise<unknown> {
    return waitUntil(holds, `the instance ${what}`, { timeoutMs: 120_000, evidence: () => this.process.output });
  }

  #get(route: string): Promise<string> {
    return fetch(this.#origin + route)
      .then((response) => response.text())
      .catch(() => '');
  }

  async #load(): Promise<void> {
    const { child } = this.process;
    while (child.exitCode === null && child.signalCode === null) {
      const sentAtMs = performance.now();
      const number = /^invoice (\d+)$/.exec(await this.#get('/'))?.[1];
      const receivedAtMs = performance.now();
      if (number !== undefined) this.invoices.push({ number: Number(number), sentAtMs, receivedAtMs });
      await sleep(CLIENT_PAUSE_MS);
    }
  }

  /** Requests that wait for a frozen process. They are sent after its successor has begun to serve. */
  async requestsAfterWaking(): Promise<string[]> {
    const responses = Array.from({ length: 5 }, () => this.#get('/'));
    // A frozen process cannot confirm that the requests have reached its socket. Later ones must fail all the same.
    await sleep(100);
    this.process.child.kill('SIGCONT');
    return (await Promise.all(responses)).filter((text) => text !== '');
  }
}

function install(folder: string): string {
  const bundle = JSON.stringify(new URL('packages/server/dist/programs/index.js', ROOT));
  const text = readFileSync(new URL('examples/embedding/containers.mjs', ROOT), 'utf8');
  writeFileSync(path.join(folder, 'containers.mjs'), text.replace("'quorate'", bundle));
  return path.join(folder, 'containers.mjs');
}

/** Returns the instances that have served, in their order. */
async function deploy(kind: Deployment, old: Instance, start: () => Promise<Instance>): Promise<Instance[]> {
  if (kind === 'stop-first') await old.stop();
  if (kind === 'killed') await old.process.kill();
  if (kind === 'frozen') old.process.child.kill('SIGSTOP');
  const started = await Promise.all(kind === 'two at once' ? [start(), start()] : [start()]);
  if (kind !== 'stop-first') await Promise.all(started.map((instance) => instance.waits()));
  if (kind === 'start-first' || kind === 'two at once') await old.stop();
  if (kind === 'killed while the next waits') await old.process.kill();

  const first = await waitUntil(() => started.find(({ invoices }) => invoices.length > 0), 'an instance serves', {
    timeoutMs: 120_000,
    evidence: () => started.map(({ process }) => process.output).join('\n'),
  });
  await first.serves();
  if (kind === 'frozen') {
    assert.deepEqual(await old.requestsAfterWaking(), []);
    assert.equal(await old.process.ended, 1);
    assert.match(old.process.output, /the store has stopped: another instance has taken over/);
  }

  const second = started.find((instance) => instance !== first);
  if (second === undefined) return [first];
  await first.stop();
  await second.serves();
  return [first, second];
}

function numbersOf({ invoices }: Instance): number[] {
  return invoices.map(({ number }) => number);
}

test('twenty deployments hand one store over, lose no write, and no two instances serve together', {
  skip: SKIP_WITHOUT_S3,
}, async (t) => {
  const server = await startS3Server();
  t.after(() => server.stop());
  const folder = mkdtempSync(path.join(tmpdir(), 'quorate-deployments-'));
  removeFolderOnExit(folder);
  const program = install(folder);
  const settings = {
    BUCKET_URL: server.url('deployments'),
    BUCKET_KEY: randomBytes(32).toString('hex'),
    AWS_ENDPOINT_URL: server.s3.endpoint,
    AWS_ACCESS_KEY_ID: server.s3.accessKeyId,
    AWS_SECRET_ACCESS_KEY: server.s3.secretAccessKey,
  };
  const start = (): Promise<Instance> => Instance.start(t, program, settings);

  let old = await start();
  await old.serves();
  const handovers: { kind: Deployment; from: Instance; to: Instance }[] = [];
  for (const kind of DEPLOYMENTS) {
    for (const to of await deploy(kind, old, start)) {
      handovers.push({ kind, from: old, to });
      old = to;
    }
  }
  await old.stop();

  for (const [at, { kind, from, to }] of handovers.entries()) {
    const what = `handover ${at + 1} (${kind})`;
    const beganAtMs = Math.min(...to.invoices.map(({ receivedAtMs }) => receivedAtMs));
    const late = from.invoices.filter(({ sentAtMs }) => sentAtMs > beganAtMs);
    assert.deepEqual(late, [], `${what}: the old instance has acknowledged writes beside the new one`);
    assert.equal(new Set(numbersOf(to)).size, to.invoices.length, what);

    const [last, next] = [Math.max(...numbersOf(from)), Math.min(...numbersOf(to))];
    assert.ok(next > last, `${what}: invoice ${next} follows invoice ${last}`);
    const endedAtMs = Math.max(
      ...from.invoices.map(({ receivedAtMs }) => (receivedAtMs < beganAtMs ? receivedAtMs : 0)),
    );
    t.diagnostic(`${what}: ${Math.round(beganAtMs - endedAtMs)} ms, from invoice ${last} to ${next}`);
  }
});
