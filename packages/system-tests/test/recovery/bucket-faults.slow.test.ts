/**
 * Fails the instances of a store that lives in a bucket, as real processes at a real S3 server, and judges all that
 * they have seen. Each instance has its own link to the server, which loses a response or returns a 503 now and then.
 */
import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, before, describe, it, type TestContext } from 'node:test';
import { fileURLToPath } from 'node:url';
import { type BucketOptions, open } from '@quorate/member';
import { waitUntil } from '@quorate/testkit';
import { removeFolderOnExit } from '@quorate/testkit/processes/process-member';
import { type S3Server, SKIP_WITHOUT_S3, startS3Server } from '@quorate/testkit/servers/s3';
import { type S3Fault, S3Front } from '@quorate/testkit/servers/s3-front';
import { NodeProcess } from '../common/node-process.js';
import type { Observation, PlantedBug } from './bucket-instance.js';

const PROGRAM = fileURLToPath(new URL('bucket-instance.js', import.meta.url));

/** The owner's fault while two successors wait. With `late`, its requests arrive once one of them serves. */
type Fault = 'stop' | 'kill' | 'freeze' | 'cut' | '503' | 'late';

interface Instance {
  readonly process: NodeProcess;
  readonly front: S3Front;
}

function noise(): S3Fault {
  const chance = Math.random();
  return chance < 0.02 ? 503 : chance > 0.99 ? 'lose' : undefined;
}

class Run {
  readonly #t: TestContext;
  readonly #server: S3Server;
  readonly #bug: PlantedBug | undefined;
  readonly #folder = mkdtempSync(path.join(tmpdir(), 'quorate-bucket-faults-'));
  readonly #history = path.join(this.#folder, 'history');
  #waiting: Instance[] = [];

  constructor(t: TestContext, server: S3Server, bug?: PlantedBug) {
    this.#t = t;
    this.#server = server;
    this.#bug = bug;
    removeFolderOnExit(this.#folder);
    writeFileSync(this.#history, '');
  }

  /** Returns the names of the promises that were broken. */
  async run(faults: readonly Fault[]): Promise<string[]> {
    await this.#startTwo();
    let owner = await this.#nextOwner();
    for (const fault of faults) owner = await this.#replace(owner, fault);
    await Promise.all([owner, ...this.#waiting].map(({ process }) => process.kill()));

    const store = await open({ bucket: this.#bucketAt(this.#server.s3.endpoint) });
    const { keyValues } = await store.kv.range({ prefix: 'put/' });
    const final = Number((await store.kv.get('counter'))?.value);
    await store.close();
    const seen = this.#observations();
    this.#t.diagnostic(`${seen.length} observations, and the counter is ${final}`);
    return judge(seen, final, new Set(keyValues.map(({ key }) => String(key))));
  }

  async #replace(old: Instance, fault: Fault): Promise<Instance> {
    await this.#startTwo();
    let release!: () => void;
    const held = new Promise<undefined>((resolve) => (release = () => resolve(undefined)));
    const signals = { stop: 'SIGTERM', kill: 'SIGKILL', freeze: 'SIGSTOP' } as const;
    if (fault === 'cut' || fault === '503') old.front.rule = () => (fault === 'cut' ? 'hang' : 503);
    else if (fault === 'late') old.front.rule = () => held;
    else old.process.child.kill(signals[fault]);

    const owner = await this.#nextOwner();
    release();
    old.front.rule = noise;
    old.process.child.kill('SIGCONT');
    await this.#until(`the old instance has ended (${fault})`, () => hasEnded(old));
    if (fault !== 'stop' && fault !== 'kill') assert.match(old.process.output, /another instance has taken over/);
    return owner;
  }

  async #startTwo(): Promise<void> {
    while (this.#waiting.length < 2) {
      const front = await S3Front.start(this.#server.s3.endpoint);
      this.#t.after(() => front.close());
      front.rule = noise;
      const args = [PROGRAM, JSON.stringify(this.#bucketAt(front.endpoint)), this.#history, this.#bug ?? ''];
      const env = { ...process.env, TMPDIR: this.#folder };
      this.#waiting.push({ process: new NodeProcess(this.#t, ['--no-opt', ...args], { env }), front });
    }
    await this.#until('both successors have begun', () =>
      this.#waiting.every(({ front }) => front.requests.length > 0),
    );
  }

  async #nextOwner(): Promise<Instance> {
    const serves = ({ process }: Instance): boolean =>
      this.#observations().filter(({ kind, pid }) => kind === 'number' && pid === process.child.pid).length >= 20;
    const owner = await this.#until('an instance serves', () =>
      this.#waiting.find((one) => /^open$/m.test(one.process.output) && serves(one)),
    );
    this.#waiting = this.#waiting.filter((one) => one !== owner && !hasEnded(one));
    return owner;
  }

  #until<Found>(what: string, find: () => Found | undefined | false): Promise<Found> {
    const evidence = (): string => this.#waiting.map(({ process }) => process.output).join('\n');
    return waitUntil(find, what, { timeoutMs: 180_000, evidence });
  }

  #bucketAt(endpoint: string): BucketOptions {
    return {
      url: this.#server.url(path.basename(this.#folder)),
      key: '7'.repeat(64),
      s3: { ...this.#server.s3, endpoint },
    };
  }

  #observations(): Observation[] {
    const lines = readFileSync(this.#history, 'utf8').split('\n').slice(0, -1);
    return lines.map((line) => JSON.parse(line) as Observation);
  }
}

function hasEnded({ process: { child } }: Instance): boolean {
  return child.exitCode !== null || child.signalCode !== null;
}

function judge(all: readonly Observation[], final: number, keys: ReadonlySet<string>): string[] {
  const counted = all.filter(({ kind }) => kind !== 'put');
  const numbers = counted.filter(({ kind }) => kind === 'number').map(({ value }) => value);
  const revisions = new Map(counted.flatMap(({ value, revision }) => (revision ? [[value, revision] as const] : [])));

  // A call that begins after a value was seen must not see less, and a new number must be higher.
  const isBehind = ({ kind, value, beganMs }: Observation): boolean =>
    counted.some((earlier) => earlier.endedMs < beganMs && value < earlier.value + (kind === 'number' ? 1 : 0));
  const isLost = ({ value, revision }: Observation): boolean =>
    value > final || (revision !== undefined && revisions.get(value) !== revision);

  const broken = {
    'a number was given out twice': new Set(numbers).size < numbers.length,
    'an acknowledged write is missing': all.some(
      ({ kind, pid, value }) => kind === 'put' && !keys.has(`put/${pid}/${value}`),
    ),
    'a read is stale': counted.some((one) => one.kind === 'read' && isBehind(one)),
    'a value that was seen is lost': counted.some((one) => isLost(one) || (one.kind === 'number' && isBehind(one))),
  };
  return Object.entries(broken).flatMap(([name, isBroken]) => (isBroken ? name : []));
}

describe('a store in a bucket, with real processes', { skip: SKIP_WITHOUT_S3, concurrency: true }, () => {
  let server: S3Server;
  before(async () => (server = await startS3Server()));
  after(() => server.stop());

  const SERIES: readonly (readonly Fault[])[] = [
    ['kill', 'stop', 'late'],
    ['freeze', '503', 'cut'],
  ];
  for (const faults of SERIES) {
    it(`keeps every promise through these faults: ${faults.join(', ')}`, async (t) => {
      assert.deepEqual(await new Run(t, server).run(faults), []);
    });
  }

  it('[U7] the test notices an instance that commits before the upload', async (t) => {
    const broken = await new Run(t, server, 'commits before the upload').run(['503']);
    assert.ok(broken.includes('a number was given out twice'), String(broken));
    assert.ok(broken.includes('an acknowledged write is missing'), String(broken));
  });

  it('[U8] the test notices an instance that serves without a look', async (t) => {
    assert.deepEqual(await new Run(t, server, 'serves without a look').run(['503']), ['a read is stale']);
  });
});
