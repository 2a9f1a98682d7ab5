/** Reads S3's two kinds of XML, listings and errors. Both are flat, so patterns suffice. */
import type { BucketErrorKind } from '../common/errors.js';
import type { ListedFile } from './bucket.js';
import type { BucketResponse } from './http.js';

const ENTITIES: Readonly<Record<string, string>> = { amp: '&', lt: '<', gt: '>', quot: '"', apos: "'" };
const CODE_POINT_MAX = 0x10ffff;

/** Returns the text of the first element with that name. */
export function elementText(xml: string, name: string): string | undefined {
  const start = xml.indexOf(`<${name}>`);
  const end = xml.indexOf(`</${name}>`, start);
  if (start === -1 || end === -1) return undefined;
  return xml.slice(start + name.length + 2, end).replaceAll(/&(?:#(\d+|x[\da-f]+)|(\w+));/gi, (all, code, entity) => {
    if (code === undefined) return ENTITIES[entity as string] ?? all;
    return String.fromCodePoint(Math.min(Number(`0${code}`), CODE_POINT_MAX));
  });
}

export interface Listing {
  readonly files: readonly ListedFile[];
  /** The token of the next page, if there is one. */
  readonly next: string | undefined;
}

/** Returns undefined unless the text is a whole listing. Anything else must not pass for an empty or shorter bucket. */
export function parseListing(xml: string): Listing | undefined {
  if (!/<\/ListBucketResult>\s*$/.test(xml.slice(-100))) return undefined;
  const files: ListedFile[] = [];
  for (const item of xml.split('<Contents>').slice(1)) {
    const name = elementText(item, 'Key');
    const bytes = Number(elementText(item, 'Size'));
    if (name === undefined || !Number.isSafeInteger(bytes) || bytes < 0) return undefined;
    files.push({ name, bytes });
  }
  if (elementText(xml, 'IsTruncated') !== 'true') return { files, next: undefined };
  const next = elementText(xml, 'NextContinuationToken');
  return next ? { files, next } : undefined;
}

const ADVICE_BY_CODE: Readonly<Record<string, string>> = {
  AccessDenied: 'the credentials need permission to put, get, list and delete objects under the prefix',
  ExpiredToken: 'renew the session token',
  InvalidAccessKeyId: 'check the access key id and the endpoint',
  NoSuchBucket: 'create the bucket, or check its name and the endpoint',
  RequestTimeTooSkewed: "correct this machine's clock",
  SignatureDoesNotMatch: 'check the secret access key and the region',
};

/**
 * Codes of transient errors that come with a 4xx status. Throttling has many codes, such as KMS.ThrottlingException.
 */
const TRANSIENT_CODES =
  /Throttl|^(?:SlowDown|TooManyRequests|RequestLimitExceeded|RequestTimeout|BadDigest|IncompleteBody|OperationAborted)/;

export interface S3Failure {
  readonly kind: BucketErrorKind;
  readonly code: string | undefined;
  readonly problem: string;
}

/**
 * Describes a response that is not a success. The server's own message is left out, because servers quote credentials
 * in it.
 */
export function failureOf({ status, headers, body }: BucketResponse): S3Failure {
  const xml = body?.toString() ?? '';
  const code = /^[A-Za-z.]{1,60}$/.exec(elementText(xml, 'Code') ?? '')?.[0];
  const region = /^[a-z\d-]{1,30}$/.exec(
    elementText(xml, 'Region') ?? String(headers['x-amz-bucket-region'] ?? ''),
  )?.[0];
  const isMoved = status >= 300 && status < 400;
  let advice = code === undefined ? undefined : Object.hasOwn(ADVICE_BY_CODE, code) && ADVICE_BY_CODE[code];
  if (!advice && region !== undefined && status <= 400) advice = `the bucket is in the region ${region}`;
  if (!advice && (isMoved || (code === undefined && status < 500))) advice = 'check the endpoint and the region';
  const isTransient =
    (status >= 500 && status !== 501) || status === 408 || status === 429 || TRANSIENT_CODES.test(code ?? '');
  const kind = isTransient ? 'unavailable' : status === 404 || isMoved ? 'no-bucket' : 'denied';
  return { kind, code, problem: `status ${status}${code ? ` ${code}` : ''}${advice ? `: ${advice}` : ''}` };
}
