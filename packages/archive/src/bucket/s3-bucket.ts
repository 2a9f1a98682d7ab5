/**
 * A bucket of Amazon S3 or a compatible service. It uses only what all of them offer: PUT, GET, DELETE and LIST, with a signed body of a
 * known length. There are no multipart uploads and no conditional writes.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { AwsV4Signer } from 'aws4fetch';
import { BucketError } from '../common/errors.js';
import { THREAD_POOL } from '../common/work.js';
import type { Bucket, ListedFile } from './bucket.js';
import type { CredentialSource } from './credentials.js';
import { type HttpResponse, send } from './http.js';
import { failureOf, parseListing } from './s3-responses.js';
import type { S3Location } from './target.js';

const TIMEOUT_MS = 20_000;
/** A restore makes thousands of requests, and one that fails must not end it. The uploader repeats its puts itself. */
const READ_PAUSES_MS: readonly number[] = [100, 400, 1600];
/** A page has 1,000 names of at most 1,024 bytes, which XML may escape. */
const LISTING_BYTES_MAX = 8 * 1024 * 1024;
const NO_BYTES = new Uint8Array(0);

export interface S3Options {
  readonly credentials: CredentialSource;
  /** The certificate authorities in PEM. */
  readonly ca?: string | undefined;
  /** Milliseconds without progress after which a request fails. */
  readonly timeoutMs?: number;
  /** Milliseconds before each repetition of a read. */
  readonly readPausesMs?: readonly number[];
}

interface Call {
  readonly method: 'PUT' | 'GET' | 'DELETE';
  /** The operation and its object, for messages. */
  readonly what: string;
  /** The path and query after the bucket's address. */
  readonly path: string;
  readonly body?: Uint8Array;
  readonly bytesMax?: number;
  readonly signal: AbortSignal | undefined;
}

/** Escapes as the signature does, so that the server sees the path that was signed. */
function escaped(text: string): string {
  return encodeURIComponent(text).replaceAll(/[!'()*]/g, (mark) => `%${mark.charCodeAt(0).toString(16).toUpperCase()}`);
}

export class S3Bucket implements Bucket {
  readonly url: string;
  readonly #location: S3Location;
  readonly #options: S3Options;
  /** The signer's derived keys, one for each day and secret. */
  readonly #signingKeys = new Map<string, ArrayBuffer>();

  constructor(location: S3Location, options: S3Options) {
    this.url = location.url;
    this.#location = location;
    this.#options = options;
  }

  async put(name: string, body: Uint8Array, signal?: AbortSignal): Promise<void> {
    await this.#attempt({ method: 'PUT', what: `writing ${name}`, path: this.#pathOf(name), body, signal });
  }

  async get(name: string, bytesMax: number, signal?: AbortSignal): Promise<Uint8Array | undefined> {
    const call: Call = { method: 'GET', what: `reading ${name}`, path: this.#pathOf(name), bytesMax, signal };
    const { status, body } = await this.#read(call);
    if (status === 404) return undefined;
    if (body === undefined) throw new BucketError('too-large', `${name} has more than ${bytesMax} bytes`);
    return body;
  }

  async *list(folder: string, after: string, signal?: AbortSignal): AsyncGenerator<readonly ListedFile[]> {
    const { prefix } = this.#location;
    const what = `listing ${folder || 'the prefix'}`;
    const query = `${this.#location.base.split('/').length > 3 ? '' : '/'}?list-type=2&prefix=${escaped(prefix + folder)}`;
    let from = after === '' ? '' : `&start-after=${escaped(prefix + after)}`;
    for (;;) {
      const { body } = await this.#read({
        method: 'GET',
        what,
        path: query + from,
        bytesMax: LISTING_BYTES_MAX,
        signal,
      });
      const listing = parseListing(body?.toString() ?? '');
      const next = listing?.next === undefined ? undefined : `&continuation-token=${escaped(listing.next)}`;
      if (listing === undefined || next === from)
        throw new BucketError(
          'unavailable',
          this.#message(what, 'the response is not a listing of S3: check the endpoint'),
        );
      yield listing.files
        .filter(({ name }) => name.startsWith(prefix + folder) && name > prefix + after)
        .map(({ name, bytes }) => ({ name: name.slice(prefix.length), bytes }));
      if (next === undefined) return;
      from = next;
    }
  }

  async delete(name: string, signal?: AbortSignal): Promise<void> {
    await this.#attempt({ method: 'DELETE', what: `deleting ${name}`, path: this.#pathOf(name), signal });
  }

  #pathOf(name: string): string {
    return `/${(this.#location.prefix + name).split('/').map(escaped).join('/')}`;
  }

  #message(what: string, problem: string): string {
    return `${what} in ${this.url} at ${new URL(this.#location.base).origin} failed: ${problem}`;
  }

  async #read(call: Call): Promise<HttpResponse> {
    for (const pauseMs of this.#options.readPausesMs ?? READ_PAUSES_MS) {
      try {
        return await this.#attempt(call);
      } catch (error) {
        if (!(error instanceof BucketError) || error.kind !== 'unavailable') throw error;
      }
      await sleep(pauseMs, undefined, { signal: call.signal }).catch(() => undefined);
    }
    return this.#attempt(call);
  }

  /** Returns a success, or the 404 of a file that does not exist. */
  async #attempt({ method, what, path, body, bytesMax = 0, signal }: Call): Promise<HttpResponse> {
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
    if (response.status === 404 && code === 'NoSuchKey' && method !== 'PUT') return response;
    throw new BucketError(kind, this.#message(what, problem));
  }

  async #sign(method: string, url: URL, body: Uint8Array | undefined, what: string): Promise<Record<string, string>> {
    const credentials = await this.#options.credentials().catch((error: unknown) => {
      throw new BucketError('denied', this.#message(what, (error as Error).message));
    });
    if (this.#signingKeys.size > 1) this.#signingKeys.clear();
    const signer = new AwsV4Signer({
      ...credentials,
      method,
      url: url.href,
      // The library would leave the body unsigned, which some services refuse.
      headers: { 'x-amz-content-sha256': await THREAD_POOL.sha256(body ?? NO_BYTES) },
      service: 's3',
      region: this.#location.region,
      cache: this.#signingKeys,
    });
    const headers = Object.fromEntries((await signer.sign()).headers as Iterable<[string, string]>);
    return body === undefined ? headers : { ...headers, 'content-length': String(body.length) };
  }
}
