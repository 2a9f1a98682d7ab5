/** A host that replaces containers. Its instances run in this process, each with its own link to one bucket. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import type { TestContext } from 'node:test';
import { type BucketOptions, type MemberStore, type OpenOptions, open } from '@quorate/member';
import { waitUntil } from '@quorate/testkit/common/waiting';
import { S3Front, type S3Request } from '@quorate/testkit/servers/s3-front';

export const URL = 's3://bucket/app';
export const KEY = '5a'.repeat(32);
/** Longer than the silence that a successor waits for, and its start on a busy machine. */
export const TAKEOVER = { timeoutMs: 90_000 };

/** `backup` is a directory that is empty at each start, with a backup that the start restores. */
export type Kind = 'bucket' | 'backup';

export const isManifest = ({ method, name }: S3Request): boolean => method === 'PUT' && name.endsWith('/done');
export const isLogFile = ({ method, name }: S3Request): boolean => method === 'PUT' && name.includes('/log/');

export class Instance {
  readonly front: S3Front;
  /** The trace events that an application without a trace would get as warnings. */
  readonly warnings: string[] = [];
  opening!: Promise<MemberStore>;
  isOpen = false;
  readonly stop = new AbortController();

  constructor(front: S3Front) {
    this.front = front;
  }

  async sell(): Promise<number> {
    return await (await this.opening).kv.increment('invoices');
  }

  async close(): Promise<void> {
    await (await this.opening).close();
  }

  /** Ends the instance without another request reaching the bucket. */
  async crash(): Promise<void> {
    this.front.rule = () => 'hang';
    this.stop.abort();
    await this.opening.then((store) => store.close({ timeoutMs: 0 })).catch(() => {});
  }

  /** Resolves once the instance has sent such a request. */
  async sends(matches: (request: S3Request) => boolean): Promise<void> {
    await waitUntil(() => this.front.requests.some(matches), matches.toString(), TAKEOVER);
  }

  async uploaded(): Promise<void> {
    const { cluster } = await this.opening;
    await waitUntil(() => cluster.status().backup?.state === 'ok' && cluster.status().backup?.pendingMs === 0);
  }
}

export class Host {
  readonly files = new Map<string, Buffer>();
  readonly root = mkdtempSync(path.join(tmpdir(), 'quorate-host-'));
  readonly #instances: Instance[] = [];
  readonly #fronts: S3Front[] = [];

  constructor(t: TestContext) {
    t.after(async () => {
      await Promise.all(this.#instances.map((instance) => instance.crash()));
      for (const front of this.#fronts) front.close();
      rmSync(this.root, { recursive: true });
    });
  }

  get timelines(): string[] {
    return [...this.files.keys()].filter((name) => name.startsWith('app/timelines/'));
  }

  async link(): Promise<{ front: S3Front; bucket: BucketOptions; env: Record<string, string> }> {
    const front = await S3Front.start(this.files);
    this.#fronts.push(front);
    const s3 = { endpoint: front.endpoint, accessKeyId: 'a', secretAccessKey: 'b' };
    const access = { AWS_ENDPOINT_URL: s3.endpoint, AWS_ACCESS_KEY_ID: 'a', AWS_SECRET_ACCESS_KEY: 'b' };
    return {
      front,
      bucket: { url: URL, key: KEY, s3 },
      env: { ...access, QUORATE_BUCKET: URL, QUORATE_BUCKET_KEY: KEY },
    };
  }

  async start(kind: Kind, rule?: S3Front['rule'], options: Partial<OpenOptions> = {}): Promise<Instance> {
    const { front, bucket } = await this.link();
    if (rule !== undefined) front.rule = rule;
    const instance = new Instance(front);
    const event = (name: string, data: Readonly<Record<string, unknown>>): void => {
      const isWarning = /^backup-(?:warning|stalled|incomplete)$|^waiting-to-restore$/.test(name) && !data['isRoutine'];
      if (isWarning) instance.warnings.push(`${name}: ${JSON.stringify(data)}`);
    };

    const common = { segmentBytes: 65_536, signal: instance.stop.signal, trace: { event } };
    const own = { dir: mkdtempSync(path.join(this.root, 'data-')), backup: bucket, restore: 'if-empty' } as const;
    instance.opening = open({ ...common, ...(kind === 'bucket' ? { bucket } : own), ...options } as OpenOptions);
    instance.opening.then(
      () => (instance.isOpen = true),
      () => {},
    );
    this.#instances.push(instance);
    return instance;
  }

  /** Runs an instance that gives out one number, and closes. */
  async deploy(kind: Kind, options?: Partial<OpenOptions>): Promise<number> {
    const instance = await this.start(kind, undefined, options);
    const number = await instance.sell();
    await instance.close();
    return number;
  }
}
