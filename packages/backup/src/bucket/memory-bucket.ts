/** A bucket in memory, for tests and the simulator. It uses no timers, so it is deterministic. */
import { BucketError } from '../common/errors.js';
import { type Bucket, type ListedFile, PAGE_FILES_MAX } from './bucket.js';

export type BucketOperation = 'put' | 'get' | 'list' | 'delete';

/**
 * Runs around each request, and may delay it, fail it, or call `perform` and then fail as if the response were lost.
 */
export type Interceptor = <Result>(operation: BucketOperation, name: string, perform: () => Result) => Promise<Result>;

export class MemoryBucket implements Bucket {
  readonly url: string = 'memory:';
  /** The files by name. Tests may change them. */
  readonly files: Map<string, Uint8Array>;
  /** The number of requests so far. Each page of a listing is one request. */
  readonly requests: Record<BucketOperation, number> = { put: 0, get: 0, list: 0, delete: 0 };
  intercept: Interceptor = async (_operation, _name, perform) => perform();

  /** Buckets that share `files` are several clients of one bucket, each with its own faults. */
  constructor(files: Map<string, Uint8Array> = new Map()) {
    this.files = files;
  }

  put(name: string, bytes: Uint8Array, signal?: AbortSignal): Promise<void> {
    return this.#request('put', name, signal, () => {
      const stored = this.files.get(name);
      if (stored === undefined) this.files.set(name, new Uint8Array(bytes));
      else if (Buffer.compare(stored, bytes) !== 0) {
        throw new BucketError('exists', `${name} already exists with different content`);
      }
    });
  }

  get(name: string, bytesMax: number, signal?: AbortSignal): Promise<Uint8Array | undefined> {
    return this.#request('get', name, signal, () => {
      const stored = this.files.get(name);
      if (stored === undefined) return undefined;
      if (stored.length > bytesMax) throw new BucketError('too-large', `${name} is larger than ${bytesMax} bytes`);
      return new Uint8Array(stored);
    });
  }

  has(name: string, signal?: AbortSignal): Promise<boolean> {
    return this.#request('get', name, signal, () => this.files.has(name));
  }

  async *list(folder: string, after: string, signal?: AbortSignal): AsyncGenerator<readonly ListedFile[]> {
    const names: string[] = [];
    for (let start = 0; start === 0 || start < names.length; start += PAGE_FILES_MAX) {
      yield await this.#request('list', folder, signal, () => {
        if (start === 0) {
          for (const name of this.files.keys()) if (name.startsWith(folder) && name > after) names.push(name);
          names.sort();
        }
        return names.slice(start, start + PAGE_FILES_MAX).flatMap((name) => {
          const stored = this.files.get(name);
          return stored === undefined ? [] : [{ name, bytes: stored.length }];
        });
      });
    }
  }

  delete(name: string, signal?: AbortSignal): Promise<void> {
    return this.#request('delete', name, signal, () => void this.files.delete(name));
  }

  async #request<Result>(
    operation: BucketOperation,
    name: string,
    signal: AbortSignal | undefined,
    perform: () => Result,
  ): Promise<Result> {
    signal?.throwIfAborted();
    this.requests[operation]++;
    const result = await this.intercept(operation, name, perform);
    signal?.throwIfAborted();
    return result;
  }
}
