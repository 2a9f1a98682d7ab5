/** Tests `quorate backup` on the directory that an embedded member has backed up to. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { it, type TestContext } from 'node:test';
import { pathToFileURL } from 'node:url';
import { brotliDecompressSync } from 'node:zlib';
import { DirectoryBucket } from '@quorate/backup';
import { systemWallClock } from '@quorate/io/node';
import { type MemberStore, type OpenOptions, open } from '@quorate/member';
import { waitUntil } from '@quorate/testkit';
import { type CliResult, quorate } from '@quorate/testkit/servers/command-line';

/** The place of the flags in a file's header. */
const FLAGS_AT = 9;
const REVISION_GAP = 1_000_000_000;

class Site {
  readonly root = mkdtempSync(path.join(tmpdir(), 'quorate-backup-commands-'));
  readonly bucket = this.at('bucket');
  readonly url = pathToFileURL(this.bucket).href;
  readonly keyFile: string;

  constructor(t: TestContext, { isEncrypted = true } = {}) {
    t.after(() => rmSync(this.root, { recursive: true }));
    this.keyFile = isEncrypted ? this.at('key') : 'none';
    mkdirSync(this.bucket);
    writeFileSync(this.at('key'), randomBytes(32).toString('hex'));
    // The member's other settings need not be usable on the machine that restores.
    const lines = [
      `QUORATE_BACKUP_URL=${this.url}`,
      `QUORATE_BACKUP_KEY_FILE=${this.keyFile}`,
      'QUORATE_ROOT_PASSWORD_FILE=/lost',
    ];
    writeFileSync(this.at('env'), [...lines, `SERVICE_RAFT_STORE_DIR=${this.at('new')}`].join('\n'));
  }

  at(name: string): string {
    return path.join(this.root, name);
  }

  /** Runs `work` on a member that has uploaded its first full, and uploads the rest. */
  async member<T>(
    dir: string,
    work: (store: MemberStore) => Promise<T>,
    options: Partial<OpenOptions> = {},
  ): Promise<T> {
    const backup = { url: this.url, keyFile: this.keyFile, intervalMs: 100 };
    const store = await open({ dir: this.at(dir), backup, segmentBytes: 65_536, ...options });
    try {
      await waitUntil(() => store.cluster.status().backup?.state === 'ok', 'the first full');
      return await work(store);
    } finally {
      await store.close({ timeoutMs: 30_000 });
    }
  }

  /** Leaves a backup in which the key `a` has the values 1, 2 and 3 at the revisions 2, 3 and 4. */
  async fill(): Promise<void> {
    await this.member('old', async ({ kv }) => {
      for (const value of ['1', '2', '3']) await kv.put('a', value);
    });
  }

  run(line: string, ...more: readonly string[]): Promise<CliResult> {
    return quorate(['backup', ...line.split(' '), ...more, '--env-file', this.at('env')]);
  }

  async json<T>(line: string): Promise<T> {
    const { code, out, err } = await this.run(line, '--json');
    assert.equal(code, 0, err);
    return JSON.parse(out) as T;
  }

  get files(): string[] {
    const names = readdirSync(this.bucket, { recursive: true, encoding: 'utf8' });
    return names.filter((name) => /(?:log|full[/\\][^/\\]+|timelines)[/\\][^/\\]+$/.test(name)).toSorted();
  }
}

interface Listing {
  readonly timelines: readonly {
    id: string;
    isCurrent: boolean;
    parent?: string;
    fulls: { name: string }[];
    latest: { revision: number };
  }[];
}

it('restoring to a past revision creates a new cluster with its own backup timeline', async (t) => {
  const site = new Site(t);
  await site.fill();
  const { code, out, err } = await site.run('restore --revision 3');
  assert.equal(code, 0, err);
  assert.match(out, /^restored into .*new: member default of the new cluster [^]*revision +3, raised to \d+\n/);
  const raised = Number(/raised to (\d+)/.exec(out)?.[1]);
  assert.ok(raised >= REVISION_GAP + 4);
  assert.match(err, /jobs.*may run again/);
  await site.member('new', async ({ kv, cluster }) => {
    assert.equal(String((await kv.get('a'))?.value), '2');
    assert.equal(cluster.status().compactRevision, raised);
    await kv.put('a', 'new');
  });
  const [old, current] = (await site.json<Listing>('list')).timelines;
  assert.deepEqual([old?.isCurrent, old?.latest.revision], [false, 4]);
  assert.deepEqual([current?.isCurrent, current?.parent, current?.latest.revision], [true, old?.id, raised + 1]);
  // The restore has destroyed nothing: the old cluster's end is still there.
  assert.equal((await site.json<{ revision: number }>('restore --revision 4 --dry-run')).revision, 4);
  assert.match((await site.run('verify')).out, new RegExp(`^verified timeline ${current?.id}`));
  assert.doesNotMatch((await site.run('list --fulls')).out.split('\n\n')[1] ?? '', /verified +never/);
  assert.match((await site.run('list --fulls')).out, /^fulls +\d[^]*^full +\S+: /m);
  assert.match((await site.run('verify')).out, /^full backups +\d/m);

  assert.equal((await site.run('prune')).out, 'no timeline is old enough to be deleted\n');
  const { files } = site;
  assert.match((await site.run(`prune --timeline ${old?.id}`)).err, /permanently delete.*add --yes/);
  assert.match((await site.run(`prune --timeline ${old?.id} --dry-run`)).out, /^would delete timeline/);
  assert.match(
    (await site.run(`prune --timeline ${current?.id}`)).err,
    /a restore would produce an older state.*revision 4/,
  );
  assert.deepEqual(site.files, files);
  assert.match((await site.run(`prune --timeline ${old?.id} --yes`)).out, /^deleted timeline/);
  assert.equal((await site.json<Listing>('list')).timelines.length, 1);
  assert.equal((await site.json<{ keys: number }>('restore --latest --dry-run')).keys, 1);
});

it("after two restores, the backup's current timeline is the one created by the second restore", async (t) => {
  const site = new Site(t);
  await site.fill();
  await site.json('restore --revision 2');
  const wrong = await site.member('new', ({ kv }) => kv.put('a', 'at the wrong moment'));
  rmSync(site.at('new'), { recursive: true });
  const { raisedRevision } = await site.json<{ raisedRevision: number }>('restore --revision 3');
  assert.ok(raisedRevision >= wrong.revision + REVISION_GAP);
  await site.member('new', async () => {});
  const [, first, second] = (await site.json<Listing>('list')).timelines;
  assert.deepEqual([second?.isCurrent, second?.parent], [true, first?.id]);
  for (const revision of [4, wrong.revision]) await site.json(`restore --dry-run --revision ${revision}`);
  assert.equal((await site.json<{ revision: number }>('restore --dry-run --latest')).revision, raisedRevision);
  const { files } = site;
  assert.match((await site.run(`prune --timeline ${first?.id} --yes`)).err, /would look like two unrelated clusters/);
  assert.deepEqual(site.files, files);
});

it('backup list and backup restore --latest both fail when backup files are missing', async (t) => {
  const site = new Site(t);
  await site.fill();
  await site.json('restore --latest');
  const revision = await site.member('new', async ({ kv, cluster }) => {
    for (const value of ['x', 'y', 'z']) {
      await kv.put('a', value);
      const { appliedIndex } = cluster.status();
      await waitUntil(() => (cluster.status().backup?.uploadedIndex ?? 0) >= appliedIndex, 'the upload');
    }
    return cluster.status().revision;
  });
  const [parent, child] = (await site.json<Listing>('list')).timelines.map(({ id }) => id);
  const failsWithout = async (name: string, message: RegExp): Promise<void> => {
    rmSync(path.join(site.bucket, name), { recursive: true });
    for (const line of ['restore --latest --dry-run', 'list']) {
      const { code, err } = await site.run(line);
      assert.deepEqual([code, message.test(err)], [1, true], `${line}: ${err}`);
    }
  };
  const logs = site.files.filter((name) => name.startsWith(path.join(`${child}`, 'log')));
  await failsWithout(logs.at(-2) ?? '', /missing.*the last good moment is/);
  await failsWithout(`${child}/full`, new RegExp(`has no full.*choose its parent timeline, ${parent}`));
  const again = await site.json<{ raisedRevision: number }>(`restore --latest --dry-run --timeline ${parent}`);
  assert.ok(again.raisedRevision >= revision + REVISION_GAP);
});

it('backup restore writes nothing during a dry run or when validation fails', async (t) => {
  const site = new Site(t);
  await site.fill();
  const dry = await site.run('restore --dry-run --at', '0s ago');
  assert.match(dry.out, /^dry run.*\n[^]*revision +4, raised/);
  assert.match(dry.err, /the backup ends at/);
  assert.match((await site.run('restore --latest --data-dir', site.at('old'))).err, /data directory is not empty/);
  assert.match(
    (await site.run('restore --at', '1d ago')).err,
    /does not reach back to .*the earliest restorable point is/,
  );
  writeFileSync(site.at('other'), randomBytes(32).toString('hex'));
  for (const line of ['restore --latest', 'verify', 'list']) {
    const { code, err } = await site.run(line, '--key-file', site.at('other'));
    assert.deepEqual([code, /\/done .*key/.test(err)], [1, true], err);
  }
  const last = site.files.findLast((name) => name.includes('log')) ?? '';
  writeFileSync(path.join(site.bucket, last), readFileSync(path.join(site.bucket, last)).subarray(0, -1));
  for (const line of ['restore --latest', 'verify']) {
    const { code, err } = await site.run(line);
    assert.deepEqual([code, err.includes(path.basename(last))], [1, true], err);
  }
  assert.match((await site.run('restore --latest')).err, /the last good moment is/);
  assert.equal(existsSync(site.at('new')), false);
});

it('backup restore --at rejects a backup with timestamps in the future', async (t) => {
  const site = new Site(t);
  await site.member('old', async ({ kv }) => {
    t.mock.method(systemWallClock, 'dateMs', () => Date.now() + 3_600_000);
    await kv.put('a', '1');
  });
  const { code, err } = await site.run('restore --at', '0s ago');
  assert.deepEqual([code, existsSync(site.at('new'))], [1, false]);
  assert.match(err, /clock is or was wrong; use --revision with 1 or later/);
});

it('backup commands explain missing or invalid arguments', async (t) => {
  const site = new Site(t);
  const refusals = [
    [await site.run('restore'), 2, /--at, --revision or --latest/],
    [await site.run('restore --latest --revision 2'), 2, /cannot be used with/],
    [await site.run('restore --revision 0'), 2, /a positive integer/],
    [await site.run('restore --latest --peer-address nowhere'), 2, /host:port/],
    [await site.run('list --url ftp://host'), 2, /s3:\/\/bucket\/prefix or file/],
    [await site.run('list'), 1, /holds no backup/],
    [await site.run('list --url', `${site.url}-unmounted`), 1, /does not exist/],
    [await site.run('prune --timeline abc --yes'), 3, /has no timeline abc/],
    [await quorate(['backup', 'list']), 2, /set QUORATE_BACKUP_URL/],
  ] as const;
  for (const [{ code, err }, expected, message] of refusals) {
    assert.match(err, message);
    assert.equal(code, expected, err);
  }
});

it('a store that had exceeded its quota accepts writes again after backup restore', async (t) => {
  const site = new Site(t);
  const value = randomBytes(100_000);
  const fillUp = async ({ kv }: MemberStore): Promise<number> => {
    for (let keys = 0; ; keys++) {
      const refusal = await kv.put(`key${keys}`, value).then(
        () => undefined,
        (error: { code: string }) => error,
      );
      if (refusal === undefined) continue;
      assert.equal(refusal.code, 'no-space');
      return keys;
    }
  };
  const keys = await site.member('old', fillUp, { quotaBytes: 1_000_000 });
  assert.equal((await site.json<{ keys: number }>('restore --latest')).keys, keys);
  await site.member('new', ({ kv }) => kv.put('more', value));
});

it('a restored cluster deletes expired keys and keeps keys whose lease is still valid', async (t) => {
  const site = new Site(t);
  const revision = await site.member('old', async ({ kv, leases }) => {
    await kv.put('held', 'x', { lease: (await leases.grant({ ttlMs: 3_600_000 })).id });
    const written = await kv.put('brief', 'x', { ttlMs: 200 });
    await waitUntil(async () => (await kv.get('brief')) === undefined, 'the key ends');
    return written.revision;
  });
  assert.equal((await site.json<{ keys: number }>(`restore --revision ${revision}`)).keys, 2);
  await site.member('new', async ({ kv }) => {
    await waitUntil(async () => (await kv.get('brief')) === undefined, 'the key ends again');
    assert.ok((await kv.get('held'))?.lease);
  });
});

for (const isEncrypted of [true, false]) {
  it(`secrets and values are ${isEncrypted ? 'hidden in an encrypted backup' : 'readable in an unencrypted backup'}`, async (t) => {
    const site = new Site(t, { isEncrypted });
    const [inFull, inLog] = [randomBytes(50_000), randomBytes(50_000)];
    const auth = { rootPassword: 'the root password' };
    const plain = await open({ dir: site.at('old'), auth });
    await plain.kv.put('a/telling/name', inFull);
    const { tokenKey, users } = plain.executor.rights().auth;
    await plain.close();
    await site.member('old', ({ kv }) => kv.put('another/telling/name', inLog));
    const stored = site.files.flatMap((name) => [Buffer.from(name), readFileSync(path.join(site.bucket, name))]);
    // Compression gains a few bytes or none, by chance, and then recodes even the random ones.
    const compressed = stored.filter((bytes) => bytes.toString('latin1', 0, 10) === 'QUORBAK\n\x01\x01');
    const all = Buffer.concat([...stored, ...compressed.map((bytes) => brotliDecompressSync(bytes.subarray(62)))]);
    const secrets = [
      inFull.subarray(9_000, 9_016),
      inLog.subarray(9_000, 9_016),
      tokenKey,
      users.get('root')?.passwordHash ?? '',
      'telling',
    ];
    assert.deepEqual(
      secrets.map((secret) => all.includes(Buffer.from(secret))),
      secrets.map(() => !isEncrypted),
    );
    assert.equal(all.includes(auth.rootPassword) || all.includes(readFileSync(site.at('key'), 'utf8')), false);
  });
}

it("backup commands detect that a stopped cluster's last log file is missing", async (t) => {
  const site = new Site(t);
  await site.fill();
  rmSync(path.join(site.bucket, site.files.findLast((name) => name.includes('log')) ?? ''));
  for (const line of ['restore --latest', 'list', 'verify']) {
    const { code, err } = await site.run(line);
    assert.deepEqual([code, /the end-of-log marker .* were written/.test(err)], [1, true], err);
  }
});

it('backup prune uses the retention period that the members recorded in the bucket', async (t) => {
  const site = new Site(t);
  const backup = { url: site.url, keyFile: site.keyFile, keepMs: 90 * 86_400_000 };
  await site.member('old', ({ kv }) => kv.put('a', '1'), { backup });
  await site.json('restore --latest');
  await site.member('new', async () => {}, { backup });
  const laterMs = Date.now() + 8 * 86_400_000;
  t.mock.method(Date, 'now', () => laterMs);
  const prune = (): Promise<CliResult> => quorate(['backup', 'prune', '--url', site.url, '--key-file', site.keyFile]);
  assert.equal((await prune()).out, 'no timeline is old enough to be deleted\n');
  for (const { id } of (await site.json<Listing>('list')).timelines) {
    rmSync(path.join(site.bucket, id, '_notes'), { recursive: true });
  }
  assert.match((await prune()).err, /set QUORATE_BACKUP_KEEP/);
  assert.match((await site.run('prune')).out, /^deleted timeline/);
});

it('backup restore --latest warns if the cluster is still accepting writes', async (t) => {
  const site = new Site(t);
  const { code, err } = await site.member('old', async ({ kv }) => {
    const state = { isOver: false };
    const restoring = site.run('restore --latest').finally(() => Object.assign(state, { isOver: true }));
    while (!state.isOver) await kv.put('a', 'later');
    return await restoring;
  });
  assert.deepEqual([code, /still running.*latest writes are missing/.test(err)], [0, true]);
});

const LACKS = /lacks entries \d+ to \d+ of timeline .* after the restore/;

it('a restored cluster warns about writes that the old cluster accepted after the restore', async (t) => {
  const site = new Site(t);
  await site.fill();
  assert.equal((await site.run('restore --latest')).code, 0);
  // This write takes no revision.
  await site.member('old', ({ auth }) => auth.addRole('late'));
  await site.member('new', ({ cluster }) =>
    waitUntil(() => LACKS.test(cluster.status().backup?.warning ?? ''), 'the warning'),
  );
  assert.match((await site.run('restore --latest --dry-run')).err, LACKS);
  const hasWarned = ({ cluster }: MemberStore): Promise<unknown> =>
    waitUntil(() => LACKS.test(cluster.status().backup?.warning ?? ''), 'the warning after a second restore');
  await site.member('third', hasWarned, { restore: 'required' });
});

it('backup restore --latest requires --timeline when --full names a backup from an earlier timeline', async (t) => {
  const site = new Site(t);
  await site.fill();
  await site.json('restore --latest');
  await site.member('new', ({ kv }) => kv.put('b', '1'));
  const [old, current] = (await site.json<Listing>('list')).timelines;
  const full = old?.fulls[0]?.name ?? '';
  const refused = await site.run(`restore --latest --dry-run --full ${full}`);
  assert.notEqual(refused.code, 0);
  assert.match(refused.err, new RegExp(`is in timeline ${current?.id}.*choose timeline ${old?.id}`));
  await site.json(`restore --latest --dry-run --full ${full} --timeline ${old?.id}`);
  await site.json(`restore --revision 3 --dry-run --full ${full}`);
  assert.deepEqual((await site.json<{ ancestors: string[] }>('verify --all')).ancestors, [old?.id]);
  // Without the flag of encryption, a file must not pass for one from before the key.
  const part = readFileSync(path.join(site.bucket, full, '000000'));
  part.writeUInt8(part.readUInt8(FLAGS_AT) & ~2, FLAGS_AT);
  writeFileSync(path.join(site.bucket, full, '000000'), part);
  const { code, err } = await site.run('verify --all');
  assert.deepEqual([code, err.includes(`the earlier timeline ${old?.id} is not`)], [1, true]);
  await site.json(`verify --all --timeline ${current?.id}`);
  rmSync(path.join(site.bucket, full, 'done'));
  assert.match((await site.run('verify --all')).err, /has no full backup, so it cannot be restored/);
});

it('restoring at startup does not warn about lost writes if the old cluster was never restarted', async (t) => {
  const site = new Site(t);
  await site.fill();
  await site.member('new', ({ kv }) => kv.put('b', '1'), { restore: 'required' });
  const names = readdirSync(site.bucket, { recursive: true, encoding: 'utf8' });
  assert.equal(names.filter((name) => /restored-(\d+)-\1-\d+$/.test(name)).length, 1);
  assert.doesNotMatch((await site.run('restore --latest --dry-run')).err, LACKS);
});

it('backup restore --latest warns if it cannot record the restore in the bucket', async (t) => {
  const site = new Site(t);
  await site.fill();
  t.mock.method(DirectoryBucket.prototype, 'put', () => Promise.reject(new Error('read-only')));
  const { code, err } = await site.run('restore --latest');
  assert.deepEqual(
    [code, /failed to record the restore.*read-only.*make sure that the old cluster is stopped/.test(err)],
    [0, true],
  );
});

it('restoring a backup to a staging cluster does not make later restores warn about lost writes', async (t) => {
  const site = new Site(t);
  const { revision } = await site.member('old', async ({ kv, cluster }) => {
    // The leader logs the directory's generation before it saves it, so the next write is the last entry.
    const saved = site.at('old/backup-place');
    await waitUntil(() => existsSync(saved) && readFileSync(saved, 'utf8').includes('generation'), 'the generation');
    const good = await kv.put('a', 'good');
    await waitUntil(() => cluster.status().backup?.pendingMs === 0, 'the upload');
    assert.equal((await site.run('restore --latest --data-dir', site.at('staging'))).code, 0);
    await kv.put('a', 'bad');
    return good;
  });
  await site.json(`restore --revision ${revision}`);
  await site.member('new', ({ kv }) => kv.put('b', '1'));
  assert.doesNotMatch((await site.run('restore --latest --dry-run')).err, LACKS);
  const names = readdirSync(site.bucket, { recursive: true, encoding: 'utf8' });
  const note = path.join(site.bucket, names.find((name) => name.includes('restored-')) ?? '');
  renameSync(note, note.replace(/-\d+$/, ''));
  assert.match((await site.run('restore --latest --dry-run')).err, LACKS);
});

it('backup prune works when the bucket is out of space', async (t) => {
  const site = new Site(t);
  await site.fill();
  await site.json('restore --revision 4');
  await site.member('new', ({ kv }) => kv.put('b', '1'));
  t.mock.method(DirectoryBucket.prototype, 'put', () => Promise.reject(new Error('no space')));
  const laterMs = Date.now() + 30 * 86_400_000;
  t.mock.method(Date, 'now', () => laterMs);
  await site.json('prune');
  assert.equal((await site.json<Listing>('list')).timelines.length, 1);
});
