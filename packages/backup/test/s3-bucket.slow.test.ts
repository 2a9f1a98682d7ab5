/** The S3 bucket against a scripted server on loopback, for the responses that a healthy server does not give. */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { createServer as createSecureServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { type TestContext, test } from 'node:test';
import { type IssuedFiles, TestCa } from '@quorate/testkit/common/test-ca';
import type { Bucket } from '../src/bucket/bucket.js';
import { RETRY_POLICY, RetryingBucket, systemRetryHooks } from '../src/bucket/retrying-bucket.js';
import { S3Bucket } from '../src/bucket/s3-bucket.js';
import type { S3Location } from '../src/bucket/target.js';
import { checkBackupTarget } from '../src/bucket/target.js';
import { openArchive } from '../src/open.js';
import { namesIn } from './bucket-contract.js';

type Reply = (response: ServerResponse) => unknown;

const CREDENTIALS = { accessKeyId: 'id', secretAccessKey: 'hunter2', sessionToken: 'hunter3' };
const TARGET = { url: 's3://bucket/a&b', keyFile: 'none' };

function reply(status: number, body = '', headers = {}): Reply {
  return (response) => response.writeHead(status, headers).end(body);
}

function page(names: readonly string[], rest = ''): Reply {
  const contents = names.map((name) => `<Contents><Key>a&amp;b/${name}</Key><Size>1</Size></Contents>`);
  return reply(200, `<ListBucketResult>${contents.join('')}${rest}</ListBucketResult>\n`);
}

const more = (token: string): string =>
  `<IsTruncated>true</IsTruncated><NextContinuationToken>${token}</NextContinuationToken>`;

const cut: Reply = (response) =>
  response.writeHead(200, { 'content-length': 9 }).write('abc', () => response.destroy());

/** Gives the replies in order, and repeats the last. */
async function scripted(
  t: TestContext,
  replies: readonly Reply[],
  options: { timeoutMs?: number; tls?: IssuedFiles } = {},
) {
  const requests: IncomingMessage[] = [];
  const handle = (request: IncomingMessage, response: ServerResponse): void =>
    void (replies[requests.push(request.resume()) - 1] ?? replies.at(-1))?.(response);
  const server = options.tls ? createSecureServer(options.tls, handle) : createServer(handle);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => server.close().closeAllConnections());
  const endpoint = `http${options.tls ? 's' : ''}://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const location = checkBackupTarget({ ...TARGET, s3: { endpoint } }, {}) as S3Location;
  const bucket = new S3Bucket(location, { ...options, credentials: async () => CREDENTIALS });
  return { bucket, requests, endpoint };
}

test('a PUT request is signed and includes the content length, checksum and session token', async (t) => {
  const { bucket, requests } = await scripted(t, [reply(200)]);
  await bucket.put('x/y', Buffer.from('abc'));
  const { url, headers } = requests[0] as IncomingMessage;
  assert.deepEqual(
    [
      url,
      headers['content-length'],
      headers['transfer-encoding'],
      headers['x-amz-content-sha256'],
      headers['x-amz-security-token'],
    ],
    ['/bucket/a%26b/x/y', '3', undefined, createHash('sha256').update('abc').digest('hex'), 'hunter3'],
  );
  assert.equal(headers['content-md5'], createHash('md5').update('abc').digest('base64'));
  assert.match(
    headers.authorization ?? '',
    /SignedHeaders=content-md5;host;x-amz-content-sha256;x-amz-date;x-amz-security-token/,
  );
});

test('a listing follows continuation tokens, even through an empty page', async (t) => {
  const { bucket, requests } = await scripted(t, [
    page(['0', '2'], more('t+/=')),
    page([], more('u')),
    page(['&#51;', '&#x34;']),
  ]);
  assert.deepEqual(await namesIn(bucket, '', '1'), ['2', '3', '4']);
  assert.deepEqual(
    requests.map(({ url }) => url?.replace('/bucket?list-type=2&prefix=a%26b%2F&', '')),
    ['start-after=a%26b%2F1', 'continuation-token=t%2B%2F%3D', 'continuation-token=u'],
  );
});

test('an out-of-order listing is sorted if the first page is out of order, and rejected otherwise', async (t) => {
  const pages = [page(['4', '2'], more('t')), page(['0', '3'])];
  const { bucket, requests } = await scripted(t, [page(['4', '2']), ...pages, ...pages]);
  assert.deepEqual(await namesIn(bucket, '', '1'), ['2', '3', '4']);
  assert.deepEqual(await namesIn(bucket, '', '2'), ['3', '4']);
  assert.equal(requests.filter(({ url }) => url?.includes('start-after')).length, 1);
  const late = [page(['2'], more('t')), page(['1'])];
  const retrying = new RetryingBucket(
    (await scripted(t, [...late, ...late, ...late])).bucket,
    RETRY_POLICY,
    systemRetryHooks(() => {}),
  );
  await assert.rejects(namesIn(retrying), /returned names out of order/);
});

test('an unexpected S3 response is treated as an error', async (t) => {
  const endless = page([], '<IsTruncated>true</IsTruncated><NextContinuationToken>t</NextContinuationToken>');
  for (const one of [reply(200, '<html></html>'), page(['1'], '<IsTruncated>true</IsTruncated>'), endless]) {
    await assert.rejects(namesIn((await scripted(t, [one])).bucket), /not an S3 listing/);
  }
  await assert.rejects(
    (await scripted(t, [reply(404, 'Not Found')])).bucket.get('a', 1),
    /status 404: check the endpoint/,
  );
  const { bucket, requests } = await scripted(t, [
    reply(301, '', { location: '/moved', 'x-amz-bucket-region': 'eu-west-1' }),
  ]);
  await assert.rejects(bucket.put('a', Buffer.of(1)), /status 301: the bucket is in the region eu-west-1/);
  assert.equal(requests.length, 1);
});

test('every kind of request is retried after transient errors, including the very first request', async (t) => {
  const busy = reply(503, '<Error><Code>SlowDown</Code></Error>');
  const throttled = ['ThrottlingException', 'KMS.ThrottlingException'].map((code) =>
    reply(400, `<Error><Code>${code}</Code></Error>`),
  );
  const faults = [busy, busy, cut, ...throttled, reply(400, '<Error><Code>BadDigest</Code></Error>')];
  const cutListing = reply(200, '<ListBucketResult><Contents><Key>a&amp;b/9</Key>');
  const requests: [(bucket: Bucket) => Promise<unknown>, Reply[], unknown][] = [
    [(bucket) => bucket.put('a', Buffer.of(1)), [...faults, reply(200)], undefined],
    [(bucket) => bucket.delete('a'), [...faults, reply(204)], undefined],
    [(bucket) => bucket.has('a'), [busy, busy, reply(404)], false],
    [async (bucket) => String(await bucket.get('a', 9)), [...faults, reply(200, 'whole')], 'whole'],
    [namesIn, [cutListing, cutListing, page(['1'], more('t')), cutListing, page(['1', '2'])], ['1', '2']],
  ];
  const policy = { ...RETRY_POLICY, retryMsMax: 1, firstContactMs: 0 };
  for (const [request, replies, expected] of requests) {
    const problems: string[] = [];
    const waiter = systemRetryHooks((problem) => problems.push(problem));
    assert.deepEqual(await request(new RetryingBucket((await scripted(t, replies)).bucket, policy, waiter)), expected);
    assert.match(problems[0] ?? '', /failed: (status 503|the listing is truncated)/);
  }
});

test("an error omits the server's message, which may quote credentials", async (t) => {
  const { bucket } = await scripted(t, [
    reply(400, '<Error><Code>ExpiredToken</Code><Message>hunter3</Message></Error>'),
  ]);
  await assert.rejects(bucket.get('a', 1), {
    kind: 'denied',
    message: /^(?!.*hunter).*ExpiredToken: renew the session token$/,
  });
});

test('an endless response body is cut off at the size limit', async (t) => {
  const { bucket } = await scripted(t, [(response) => response.write(Buffer.alloc(100))]);
  await assert.rejects(bucket.get('a', 99), { kind: 'too-large' });
});

test('a request to a stalled server ends on timeout or abort', async (t) => {
  for (const stall of [() => undefined, (response) => response.write('a')] satisfies Reply[]) {
    const { bucket } = await scripted(t, [stall], { timeoutMs: 20 });
    await assert.rejects(bucket.get('a', 9), {
      kind: 'unavailable',
      message: /no response for 20 ms|not finish within 600 ms/,
    });
  }
  const stop = new AbortController();
  const { bucket } = await scripted(t, [() => stop.abort(new Error('stopped'))]);
  await assert.rejects(bucket.get('a', 9, stop.signal), { message: 'stopped' });
});

test('a server certificate from a private CA is trusted only if `caFile` contains that CA', async (t) => {
  const ca = new TestCa(t, 'intermediate', new TestCa(t));
  const { endpoint } = await scripted(t, [reply(200)], { tls: ca.issue('s3', 'server') });
  const put = async (caFile?: string): Promise<void> =>
    (await openArchive({ ...TARGET, s3: { ...CREDENTIALS, endpoint, caFile } }, { env: {} })).bucket.put(
      'a',
      Buffer.of(1),
    );
  await put(ca.caFile);
  await assert.rejects(put(), { kind: 'unavailable', message: /UNABLE_TO_VERIFY_LEAF_SIGNATURE/ });
  await assert.rejects(put(ca.write('other', 'text')), {
    kind: 'invalid-setting',
    message: /no PEM certificate found/,
  });
});
