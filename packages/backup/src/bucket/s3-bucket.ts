/**
 * A bucket of Amazon S3 or a compatible service. It uses only what all of them offer: PUT, GET, HEAD, DELETE and LIST,
 * with a signed body of a known length. There are no multipart uploads and no conditional writes.
 */
import { getFips } from 'node:crypto';
import { AwsV4Signer } from 'aws4fetch';
import { THREAD_POOL_CODEC } from '../common/codec.js';
import { BucketError } from '../common/errors.js';
import type { Bucket, ListedFile } from './bucket.js';
import type { CredentialSource } from './credentials.js';
import { type BucketResponse, send } from './http.js';
import { failureOf, parseListing } from './s3-responses.js';
import type { S3Location } from './target.js';

const TIMEOUT_MS = 20_000;
/** A page has 1,000 names of at most 1,024 bytes, which XML may escape. */
const LISTING_BYTES_MAX = 8 * 1024 * 1024;
const NO_BYTES = new Uint8Array(0);

export interface S3Options {
  readonly credentials: CredentialSource;
  /** The certificate authorities in PEM. */
  readonly ca?: string | undefined;
  /** Milliseconds without progress after which a request fails. */
  readonly timeoutMs?: number;
}

interface S3Request {
  readonly method: 'PUT' | 'GET' | 'HEAD' | 'DELETE';
  /** The operation and its object, for messages. */
  readonly what: string;
  /** The path and query after the bucket's address. */
  readonly path: string;
  readonly body?: Uint8Array;
  /** Maximum size of the response. */
  readonly bytesMax?: number;
  readonly signal: AbortSignal | undefined;
}

/** Escapes as the signature does, so that the server sees the path that was signed. */
function uriEncode(text: string): string {
  return encodeURIComponent(text).replaceAll(
    /[!'()*]/g,
    (character) => `%${character.charCodeAt(0).toString(16).toUpperCase()}`,
  );
}

/** A bucket with an object lock demands a checksum. Every service knows MD5, but Node.js lacks it in FIPS mode. */
async function checksumHeader(body: Uint8Array, sha256: string): Promise<Record<string, string>> {
  if (getFips() === 1) return { 'x-amz-checksum-sha256': Buffer.from(sha256, 'hex').toString('base64') };
  return { 'content-md5': (await THREAD_POOL_CODEC.digest('md5', body)).toString('base64') };
}

export class S3Bucket implements Bucket {
  readonly url: string;
  readonly #location: S3Location;
  readonly #options: S3Options;
  /** The signer's derived keys, one for each day and secret. */
  readonly #signingKeys = new Map<string, ArrayBuffer>();
  /** Whether a listing has come out of order. */
  #isUnsorted = false;

  constructor(location: S3Location, options: S3Options) {
    this.url = location.url;
    this.#location = location;
    this.#options = options;
  }

  async put(name: string, body: Uint8Array, signal?: AbortSignal): Promise<void> {
    await this.#attempt({ method: 'PUT', what: `writing ${name}`, path: this.#pathOf(name), body, signal });
  }

  async get(name: string, bytesMax: number, signal?: AbortSignal): Promise<Uint8Array | undefined> {
    const call: S3Request = { method: 'GET', what: `reading ${name}`, path: this.#pathOf(name), bytesMax, signal };
    const { status, body } = await this.#attempt(call);
    if (status === 404) return undefined;
    if (body === undefined) throw new BucketError('too-large', `${name} is larger than ${bytesMax} bytes`);
    return body;
  }

  async has(name: string, signal?: AbortSignal): Promise<boolean> {
    const call: S3Request = { method: 'HEAD', what: `looking for ${name}`, path: this.#pathOf(name), signal };
    return (await this.#attempt(call)).status !== 404;
  }

  /**
   * Some services, such as Storj, list in an order of their own. There, `start-after` is useless, and the whole folder
   * is sorted here.
   */
  async *list(folder: string, after: string, signal?: AbortSignal): AsyncGenerator<readonly ListedFile[]> {
    let [seen, last, count] = ['', after, 0];
    let isSorted = !this.#isUnsorted;
    for await (const page of isSorted ? this.#pages(folder, after, signal) : []) {
      isSorted = page.every(({ name }, at) => name >= (page[at - 1]?.name ?? seen));
      if (!isSorted) break;
      const wanted = page.filter(({ name }) => name > after);
      [seen, last, count] = [page.at(-1)?.name ?? seen, wanted.at(-1)?.name ?? last, count + wanted.length];
      yield wanted;
    }
    if (isSorted) return;

    this.#isUnsorted = true;
    const all: ListedFile[] = [];
    for await (const page of this.#pages(folder, '', signal)) all.push(...page.filter(({ name }) => name > after));
    const rest = all.filter(({ name }) => name > last).toSorted((a, b) => (a.name < b.name ? -1 : 1));

    // Some names belong before those already yielded. A retry would resume after them, so the whole listing must fail.
    if (all.length - rest.length > count) {
      const problem = 'the service returned names out of order partway through the listing; try again';
      throw new BucketError('unsorted', this.#message(`listing ${folder || 'the prefix'}`, problem));
    }
    yield rest;
  }

  async *#pages(folder: string, after: string, signal?: AbortSignal): AsyncGenerator<readonly ListedFile[]> {
    const { prefix } = this.#location;
    const what = `listing ${folder || 'the prefix'}`;
    const query = `${this.#location.base.split('/').length > 3 ? '' : '/'}?list-type=2&prefix=${uriEncode(prefix + folder)}`;
    let from = after === '' ? '' : `&start-after=${uriEncode(prefix + after)}`;

    for (;;) {
      const { body } = await this.#attempt({
        method: 'GET',
        what,
        path: query + from,
        bytesMax: LISTING_BYTES_MAX,
        signal,
      });

      const xml = body?.toString() ?? '';
      const listing = parseListing(xml);
      // S3 sends its status before it has the whole listing, and may fail after that.
      if (xml.includes('<ListBucketResult') && !xml.includes('</ListBucketResult>')) {
        throw new BucketError('unavailable', this.#message(what, 'the listing is truncated'), true);
      }
      const next = listing?.next === undefined ? undefined : `&continuation-token=${uriEncode(listing.next)}`;
      if (listing === undefined || next === from) {
        throw new BucketError(
          'unavailable',
          this.#message(what, 'the response is not an S3 listing: check the endpoint'),
        );
      }

      yield listing.files
        .filter(({ name }) => name.startsWith(prefix + folder))
        .map(({ name, bytes }) => ({ name: name.slice(prefix.length), bytes }));
      if (next === undefined) return;
      from = next;
    }
  }

  async delete(name: string, signal?: AbortSignal): Promise<void> {
    await this.#attempt({ method: 'DELETE', what: `deleting ${name}`, path: this.#pathOf(name), signal });
  }

  #pathOf(name: string): string {
    return `/${(this.#location.prefix + name).split('/').map(uriEncode).join('/')}`;
  }

  #message(what: string, problem: string): string {
    return `${what} in ${this.url} at ${new URL(this.#location.base).origin} failed: ${problem}`;
  }

  /** Returns a success, or the 404 of a file that does not exist. */
  async #attempt({ method, what, path, body, bytesMax = 0, signal }: S3Request): Promise<BucketResponse> {
    signal?.throwIfAborted();
    const url = new URL(this.#location.base + path);
    const headers = await this.#sign(method, url, body, what);

    const { ca, timeoutMs = TIMEOUT_MS } = this.#options;
    const response = await send({ method, url, headers, body, ca, bytesMax, timeoutMs, signal }).catch(
      (error: unknown) => {
        signal?.throwIfAborted();
        const { message, code } = error as NodeJS.ErrnoException;
        const problem = code === undefined || message.includes(code) ? message : `${message} (${code})`;
        throw new BucketError('unavailable', this.#message(what, problem.trim()));
      },
    );
    if (response.status === 200 || (response.status === 204 && method !== 'GET')) return response;

    const { kind, code, problem } = failureOf(response);
    // A response to HEAD has no body, and so no code.
    if (response.status === 404 && (method === 'HEAD' || (code === 'NoSuchKey' && method !== 'PUT'))) return response;
    throw new BucketError(kind, this.#message(what, problem), true);
  }

  async #sign(method: string, url: URL, body: Uint8Array | undefined, what: string): Promise<Record<string, string>> {
    const credentials = await this.#options.credentials().catch((error: unknown) => {
      const { kind = 'denied', isFromService = false } = error instanceof BucketError ? error : {};
      throw new BucketError(kind, this.#message(what, (error as Error).message), isFromService);
    });

    if (this.#signingKeys.size > 1) this.#signingKeys.clear();
    const sha256 = await THREAD_POOL_CODEC.sha256(body ?? NO_BYTES);
    const signer = new AwsV4Signer({
      ...credentials,
      method,
      url: url.href,
      // The library would leave the body unsigned, which some services refuse.
      headers: { 'x-amz-content-sha256': sha256, ...(body && (await checksumHeader(body, sha256))) },
      service: 's3',
      region: this.#location.region,
      cache: this.#signingKeys,
    });

    const headers = Object.fromEntries((await signer.sign()).headers as Iterable<[string, string]>);
    return body === undefined ? headers : { ...headers, 'content-length': String(body.length) };
  }
}
