/** The S3 bucket against a real server, which checks signatures. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, before, describe, test } from 'node:test';
import { type S3Server, SKIP_WITHOUT_S3, startS3Server } from '@quorate/testkit/servers/s3';
import type { S3Settings } from '../src/bucket/target.js';
import type { Archive } from '../src/format/archive.js';
import { openArchive } from '../src/open.js';
import { deleteTimeline } from '../src/retention.js';
import { checkBucket, namesIn } from './bucket-contract.js';
import { id, restore, timelineOf, Writer } from './history.js';

describe('with a real S3 server', { skip: SKIP_WITHOUT_S3 }, () => {
  let server: S3Server;
  let folder: string;
  before(async () => {
    folder = mkdtempSync(path.join(tmpdir(), 'quorate-archive-'));
    server = await startS3Server();
  });
  after(async () => {
    rmSync(folder, { recursive: true });
    await server.stop();
  });
  const open = (prefix: string, s3: S3Settings = server.s3, keyFile = 'none'): Promise<Archive> =>
    openArchive({ url: server.url(prefix), keyFile, s3 }, { env: {} });

  test('the bucket conformance tests pass with a prefix that needs URL escaping', async () => {
    await checkBucket((await open('plain')).bucket);
    await checkBucket((await open("a b/ü+&='(50%)")).bucket);
  });

  test('a file of several megabytes can be uploaded', async () => {
    const { bucket } = await open('large');
    const bytes = randomBytes(5_000_000);
    await bucket.put('file', bytes);
    assert.ok(bytes.equals((await bucket.get('file', bytes.length)) ?? Buffer.of()));
  });

  test('an encrypted backup can be restored and deleted', async () => {
    const keyFile = path.join(folder, 'keys');
    writeFileSync(keyFile, randomBytes(32).toString('hex'));
    const archive = await open('whole', server.s3, keyFile);
    await new Writer(archive).full(1);
    const child = new Writer(archive, 'b', timelineOf('2', { parent: { timeline: id('1'), index: 1, lastIndex: 1 } }));
    await child.full(2);
    for (const first of [3, 5, 7]) await child.log(first, first + 1);
    await archive.bucket.delete(`timelines/${id('2')}.json`);
    assert.deepEqual((await restore(archive)).span, [2, 8]);
    for (const digit of '12') await deleteTimeline(archive, id(digit));
    assert.deepEqual(await namesIn(archive.bucket), []);
  });

  test('requests succeed once a wrong secret key in the credentials file is corrected', async () => {
    const { endpoint, accessKeyId, secretAccessKey } = server.s3;
    const credentialsFile = path.join(folder, 'credentials');
    const write = (secret: string): void =>
      writeFileSync(
        credentialsFile,
        `[default]\naws_access_key_id = ${accessKeyId}\naws_secret_access_key = ${secret}\n`,
      );
    write('hunter2');
    const { bucket } = await open('rotated', { endpoint, credentialsFile });
    const message =
      /^writing a in s3:\/\/backups\/rotated at .* SignatureDoesNotMatch: check the secret access key and the region$/;
    await assert.rejects(bucket.put('a', Buffer.alloc(100)), { kind: 'denied', message });
    await assert.rejects(bucket.get('a', 1), { kind: 'denied' });
    await assert.rejects(namesIn(bucket), { kind: 'denied' });
    write(secretAccessKey);
    await bucket.put('a', Buffer.alloc(100));
    assert.deepEqual(await namesIn(bucket), ['a']);
  });

  test('a missing bucket is not reported as empty', async () => {
    const { bucket } = await openArchive({ url: 's3://missing/a', keyFile: 'none', s3: server.s3 }, { env: {} });
    await assert.rejects(namesIn(bucket), { kind: 'no-bucket', message: /NoSuchBucket: create the bucket/ });
    await assert.rejects(bucket.get('a', 1), { kind: 'no-bucket' });
  });
});
