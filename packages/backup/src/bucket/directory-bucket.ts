/**
 * A bucket in a directory. A file appears whole or not at all, is durable when put() resolves, and is never replaced.
 */
import { randomUUID } from 'node:crypto';
import type { Stats } from 'node:fs';
import { lchown, link, lstat, mkdir, open, readdir, readFile, rename, rm, rmdir, stat, unlink } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { syncHandle } from '@quorate/io/node';
import { BucketError, type BucketErrorKind } from '../common/errors.js';
import { type Bucket, type ListedFile, PAGE_FILES_MAX } from './bucket.js';
import { DiskQueue } from './disk-queue.js';
import { sortedNames } from './sorted-names.js';

/** Files are written here first. Listings skip names that start with a dot. */
const TEMP_FOLDER = '.incoming';
/** A directory with one of these folders has held a backup. A copy by `cp *` lacks the first. */
const BACKUP_FOLDERS = [TEMP_FOLDER, 'timelines'];
/**
 * Name prefix of an empty file that carries a counter. The counter exposes an older copy, or another directory, mounted
 * at the same path.
 */
const GENERATION_FILE_PREFIX = '.generation-';
/** A temporary file of this age is left from a crash. */
const STALE_TEMP_FILE_MS = 86_400_000;
/** Codes of file systems that lack hard links, or cannot sync a directory. */
const UNSUPPORTED_CODES: readonly string[] = ['EPERM', 'ENOTSUP', 'EOPNOTSUPP', 'ENOSYS', 'EINVAL', 'EISDIR'];
const ERROR_KIND_BY_CODE: Readonly<Record<string, BucketErrorKind>> = {
  EACCES: 'denied',
  EPERM: 'denied',
  EROFS: 'denied',
  ENOTDIR: 'no-bucket',
};

/** Returns undefined if the operation fails with one of the codes. */
async function ignoreErrors<Result>(codes: readonly string[], operation: Promise<Result>): Promise<Result | undefined> {
  try {
    return await operation;
  } catch (error) {
    if (codes.includes((error as NodeJS.ErrnoException).code ?? '')) return undefined;
    throw error;
  }
}

function ifExists<Result>(operation: Promise<Result>): Promise<Result | undefined> {
  return ignoreErrors(['ENOENT'], operation);
}

function identityOf({ dev, ino }: Stats): string {
  return `${dev}:${ino}`;
}

/**
 * Gives a new file or folder to the owner of `folder`. Otherwise a command that root runs would leave files that the
 * members cannot use.
 */
async function chownToFolderOwner(path: string, folder: string): Promise<void> {
  if (process.geteuid?.() !== 0) return;
  const { uid, gid } = await stat(folder);
  if (uid !== 0) await ignoreErrors(UNSUPPORTED_CODES, lchown(path, uid, gid));
}

/** Syncs a directory, or writes and syncs a new file. */
async function sync(path: string, bytes?: Uint8Array): Promise<void> {
  const handle = await open(path, bytes === undefined ? 'r' : 'wx', 0o600);
  try {
    if (bytes !== undefined) await handle.writeFile(bytes);
    await syncHandle(handle);
  } finally {
    await handle.close();
  }
}

/** Creates a directory and its parents durably. */
async function makeDirectory(path: string): Promise<void> {
  if (dirname(path) === path || (await ifExists(stat(path))) !== undefined) return;
  await makeDirectory(dirname(path));
  await ignoreErrors(
    ['EEXIST'],
    mkdir(path, 0o700).then(() => chownToFolderOwner(path, dirname(path))),
  );
  await ignoreErrors(UNSUPPORTED_CODES, sync(dirname(path)));
}

/** Gives the temporary file its name. Returns false if the name is taken. */
async function linkIntoPlace(temporary: string, path: string): Promise<boolean> {
  try {
    await link(temporary, path);
  } catch (error) {
    const { code = '' } = error as NodeJS.ErrnoException;
    if (code !== 'EEXIST' && !UNSUPPORTED_CODES.includes(code)) throw error;
    if ((await ifExists(stat(path))) !== undefined) return false;
    await rename(temporary, path);
  }
  return true;
}

/**
 * Returns the last generation number seen in the backup directory: 0 if unknown, and undefined if the path has never
 * held the backup.
 */
export type LastGeneration = () => number | undefined;

export class DirectoryBucket implements Bucket {
  readonly url: string;
  readonly #root: string;
  readonly #queue: DiskQueue;
  readonly #lastGeneration: LastGeneration;
  #mustExist: boolean;
  /**
   * Caches the last successful #checkRoot(): the directory's device and inode, and the generation number that was
   * expected.
   */
  #checkedRootIdentity: string | undefined;
  /** The device and inode of the directory in which this object last wrote a `.generation-N` file. */
  #raisedRootIdentity: string | undefined;
  #hasCleanedTempFiles = false;

  /** Unless `mustExist` is set, a missing directory counts as empty, and the first put creates it. */
  constructor(url: string, directory: string, mustExist: boolean, lastGeneration: LastGeneration = () => undefined) {
    this.url = url;
    this.#root = resolve(directory);
    this.#queue = DiskQueue.of(this.#root);
    this.#mustExist = mustExist;
    this.#lastGeneration = lastGeneration;
  }

  /** Returns the N of the directory's file `.generation-N`, or 0 if there is none. */
  generation(signal?: AbortSignal): Promise<number> {
    return this.#run('reading the generation', signal, async () =>
      Math.max(0, ...(await this.#listGenerationNumbers())),
    );
  }

  /**
   * Raises the N of the file `.generation-N`, which outdates all copies of the directory, unless this object has done
   * so already. Returns N.
   */
  async raiseGeneration(signal?: AbortSignal): Promise<number> {
    const { identity, numbers } = await this.#run('reading the generation', signal, async () => {
      await this.#checkRoot();
      return { identity: identityOf(await stat(this.#root)), numbers: await this.#listGenerationNumbers() };
    });
    const [found, last] = [Math.max(0, ...numbers), this.#lastGeneration() ?? 0];
    if (found >= Math.max(1, last) && this.#raisedRootIdentity === identity) return found;
    const raised = Math.max(found, last) + 1;
    await this.put(GENERATION_FILE_PREFIX + raised, new Uint8Array(0), signal);
    this.#raisedRootIdentity = identity;
    // Only the highest number counts, so a failed deletion does no harm.
    for (const number of numbers) await this.delete(GENERATION_FILE_PREFIX + number, signal).catch(() => {});
    return raised;
  }

  put(name: string, bytes: Uint8Array, signal?: AbortSignal): Promise<void> {
    return this.#run(`writing ${name}`, signal, async () => {
      const path = join(this.#root, name);
      const temporary = join(this.#root, TEMP_FOLDER, randomUUID());

      await this.#checkRoot();
      for (const file of [temporary, path]) await this.#refuseSymlinks(file);
      await makeDirectory(dirname(temporary));
      if (this.#checkedRootIdentity === undefined) await this.#checkRoot();
      await this.#removeStaleTempFiles();

      try {
        await sync(temporary, bytes);
        await makeDirectory(dirname(path));
        await chownToFolderOwner(temporary, dirname(path));
        if (!(await linkIntoPlace(temporary, path)) && !(await readFile(path)).equals(bytes)) {
          throw new BucketError('exists', `${name} already exists in ${this.url} with different content`);
        }
        await ignoreErrors(UNSUPPORTED_CODES, sync(dirname(path)));
      } finally {
        await rm(temporary, { force: true });
      }
    });
  }

  get(name: string, bytesMax: number, signal?: AbortSignal): Promise<Uint8Array | undefined> {
    return this.#run(`reading ${name}`, signal, async () => {
      const path = join(this.#root, name);
      const found = await ifExists(stat(path));
      // Reading a pipe would wait for ever.
      if (found?.isFile() !== true) {
        await this.#checkRoot();
        return undefined;
      }
      if (found.size > bytesMax) throw new BucketError('too-large', `${name} is larger than ${bytesMax} bytes`);
      return ifExists(readFile(path));
    });
  }

  has(name: string, signal?: AbortSignal): Promise<boolean> {
    return this.#run(`looking for ${name}`, signal, async () => {
      const found = await ifExists(stat(join(this.#root, name)));
      await this.#checkRoot();
      return found?.isFile() === true;
    });
  }

  async *list(folder: string, after: string, signal?: AbortSignal): AsyncGenerator<readonly ListedFile[]> {
    const what = `listing ${folder || 'the directory'}`;
    const isWanted = (name: string): boolean =>
      !/^(?:\.|lost\+found\/)/.test(name) &&
      (folder + name > after || (name.endsWith('/') && after.startsWith(folder + name)));
    const names = await this.#run(what, signal, async () => {
      const found = await ifExists(sortedNames(join(this.#root, folder), isWanted));
      await this.#checkRoot();
      return found ?? [];
    });

    const page: string[] = [];
    const flush = (): Promise<ListedFile[]> => this.#run(what, signal, () => this.#statFiles(page.splice(0)));
    for (const name of names) {
      if (name.endsWith('/')) {
        if (page.length > 0) yield await flush();
        yield* this.list(folder + name, after, signal);
      } else if (page.push(folder + name) === PAGE_FILES_MAX) {
        yield await flush();
      }
    }
    if (page.length > 0) yield await flush();
  }

  delete(name: string, signal?: AbortSignal): Promise<void> {
    return this.#run(`deleting ${name}`, signal, async () => {
      const path = join(this.#root, name);
      await this.#refuseSymlinks(path);
      await ifExists(unlink(path));
      try {
        for (let folder = dirname(path); folder.length > this.#root.length; folder = dirname(folder)) {
          await rmdir(folder);
        }
      } catch {
        // The folder still has files.
      }
    });
  }

  async #statFiles(names: readonly string[]): Promise<ListedFile[]> {
    const files: ListedFile[] = [];
    for (const name of names) {
      const found = await ifExists(stat(join(this.#root, name)));
      if (found?.isFile()) files.push({ name, bytes: found.size });
    }
    return files;
  }

  /**
   * Throws if the backup directory has vanished, or an unused or older one has replaced it. Its disk is probably not
   * mounted, and new files would be hidden once it is.
   */
  async #checkRoot(): Promise<void> {
    const root = this.#root;
    const last = this.#lastGeneration();
    const found = await ifExists(stat(root));
    if (found === undefined) {
      this.#checkedRootIdentity = undefined;
      if (!this.#mustExist && last === undefined) return;
      throw new BucketError('no-bucket', `the directory ${root} does not exist: mount its disk, or create it`);
    }

    this.#mustExist = true;
    const identity = `${identityOf(found)}:${last}`;
    if (identity === this.#checkedRootIdentity) return;

    // The content decides, and not the device number, which may change when the same disk is mounted again.
    const isCurrent = last ? Math.max(...(await this.#listGenerationNumbers())) >= last : await this.#hasHeldBackup();
    if (isCurrent) this.#checkedRootIdentity = identity;
    else if (this.#checkedRootIdentity !== undefined || last !== undefined) {
      const advice = `mount its disk, or create ${last ? `the empty file ${GENERATION_FILE_PREFIX}${last}` : `the folder ${TEMP_FOLDER}`} in it to use the directory anyway`;
      throw new BucketError('no-bucket', `the directory ${root} no longer contains the current backup: ${advice}`);
    }
  }

  async #hasHeldBackup(): Promise<boolean> {
    const folders = await Promise.all(BACKUP_FOLDERS.map((name) => ifExists(stat(join(this.#root, name)))));
    return folders.some((folder) => folder !== undefined);
  }

  async #listGenerationNumbers(): Promise<number[]> {
    const names = (await ifExists(readdir(this.#root))) ?? [];
    const numbers = names
      .filter((name) => name.startsWith(GENERATION_FILE_PREFIX))
      .map((name) => name.slice(GENERATION_FILE_PREFIX.length));
    return numbers.filter((number) => /^\d{1,15}$/.test(number)).map(Number);
  }

  /**
   * Refuses other users' symlinks when running as root. The directory's owner could otherwise redirect root's writes
   * and deletions.
   */
  async #refuseSymlinks(file: string): Promise<void> {
    if (process.geteuid?.() !== 0) return;
    for (let folder = dirname(file); folder.length > this.#root.length; folder = dirname(folder)) {
      const found = await ifExists(lstat(folder));
      if (found?.isSymbolicLink() === true && found.uid !== 0) {
        throw new BucketError(
          'denied',
          `${folder} is a symlink owned by user ${found.uid}: run the command as that user`,
        );
      }
    }
  }

  async #removeStaleTempFiles(): Promise<void> {
    if (this.#hasCleanedTempFiles) return;
    this.#hasCleanedTempFiles = true;
    // Root leaves the clean-up to the directory's owner, who could swap the folder for a symlink meanwhile.
    if (process.geteuid?.() === 0 && (await stat(this.#root)).uid !== 0) return;
    const incoming = join(this.#root, TEMP_FOLDER);
    for (const name of await readdir(incoming)) {
      const found = await ifExists(stat(join(incoming, name)));
      if (found?.isFile() && found.mtimeMs < Date.now() - STALE_TEMP_FILE_MS) {
        await rm(join(incoming, name), { force: true });
      }
    }
  }

  async #run<Result>(what: string, signal: AbortSignal | undefined, work: () => Promise<Result>): Promise<Result> {
    try {
      return await this.#queue.run(work, signal);
    } catch (error) {
      signal?.throwIfAborted();
      if (error instanceof BucketError) throw error;
      const { code = '', message } = error as NodeJS.ErrnoException;
      throw new BucketError(ERROR_KIND_BY_CODE[code] ?? 'unavailable', `${what} in ${this.url} failed: ${message}`);
    }
  }
}
