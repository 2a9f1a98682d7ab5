/**
 * Records which user wrote each revision, starting when authentication is first enabled.
 *
 * Consecutive changes by one user share an entry. Entries are encoded as bytes and grouped into blocks. At most
 * BLOCKS_MAX blocks are kept (about 700,000 entries); beyond that, the oldest block is dropped. Compaction drops no
 * entries, so the last author of an old key is usually known.
 *
 *     entry   revision delta varint | user number varint
 *             | user name (length varint and bytes), if the block has not used this user number before
 *
 * The revision delta is the entry's first revision minus the first revision of the previous entry. A block's first
 * entry stores the revision itself. Each block numbers its users from 0, in the order in which they appear. An empty
 * name stands for changes without a user.
 */

import { VARINT_BYTES_MAX } from '@quorate/common/integers';
import { ByteWriter, FieldReader, StoreCodecError } from '../bytes/bytes.js';
import { type Author, SYSTEM } from '../model/auth-types.js';
import type { Platform } from '../model/platform.js';
import { countBelow } from '../model/search.js';

/** A block of author entries is full once it reaches this size. */
const BLOCK_BYTES = 4096;
const BLOCKS_MAX = 512;
const NO_USER = '';

interface Block {
  /** The revision at which the block's first entry starts. */
  readonly revision: number;
  /** The encoded entries. Existing bytes never change: an append creates a new, longer view of the buffer. */
  readonly bytes: Uint8Array;
}

export class Authors {
  readonly #platform: Platform;
  /**
   * Completed blocks of author entries. The array is replaced rather than modified, because read-only views of the
   * store share it.
   */
  #fullBlocks: readonly Block[] = [];
  /** The newest block. Its bytes are at the start of the `#buffer` buffer. */
  #newestBlock: Block | undefined;
  #buffer: Uint8Array;
  /** Starting revision and user name of the newest entry. */
  #revision = 0;
  #user = NO_USER;
  /** Maps each user name to the number that represents the user in the newest block of author entries. */
  #userNumbers = new Map<string, number>();

  constructor(platform: Platform) {
    this.#platform = platform;
    this.#buffer = platform.allocate(0);
  }

  get isEmpty(): boolean {
    return this.#newestBlock === undefined;
  }

  /** Attributes all changes from `revision` onwards to `author`, until a later call names another author. */
  record(revision: number, author: Author | undefined): void {
    const user = author === undefined || author === SYSTEM ? NO_USER : author.user;
    if (user === this.#user) return;
    if (this.#newestBlock !== undefined && this.#newestBlock.bytes.length >= BLOCK_BYTES) this.#startBlock();

    const number = this.#userNumbers.get(user);
    const writer = new ByteWriter(this.#platform, 3 * VARINT_BYTES_MAX + user.length);
    writer.varint(this.#newestBlock === undefined ? revision : revision - this.#revision);
    writer.varint(number ?? this.#userNumbers.size);
    if (number === undefined) {
      writer.latin1(user);
      this.#userNumbers.set(user, this.#userNumbers.size);
    }

    this.#append(revision, writer.finish());
    this.#revision = revision;
    this.#user = user;
  }

  #startBlock(): void {
    const full = [...this.#fullBlocks, this.#newestBlock as Block];
    this.#fullBlocks = full.length < BLOCKS_MAX ? full : full.slice(1);
    this.#newestBlock = undefined;
    this.#userNumbers = new Map();
    this.#buffer = this.#platform.allocate(BLOCK_BYTES);
  }

  #append(revision: number, entry: Uint8Array): void {
    const start = this.#newestBlock?.bytes.length ?? 0;
    const end = start + entry.length;
    if (end > this.#buffer.length) {
      const grown = this.#platform.allocate(Math.max(end, 2 * this.#buffer.length));
      grown.set(this.#buffer.subarray(0, start));
      this.#buffer = grown;
    }
    this.#buffer.set(entry, start);
    this.#newestBlock = { revision: this.#newestBlock?.revision ?? revision, bytes: this.#buffer.subarray(0, end) };
  }

  /**
   * Returns the user who wrote each revision. The result is undefined for a revision whose author is anonymous or
   * unknown. Consecutive lookups in the same block decode the block only once.
   */
  usersOf(revisions: readonly number[]): readonly (string | undefined)[] {
    const blocks = this.blocks();
    let block: Block | undefined;
    let entries: Entries | undefined;
    return revisions.map((revision) => {
      const holding = blocks[countBelow(blocks.length, (at) => (blocks[at] as Block).revision <= revision) - 1];
      if (holding === undefined) return undefined;
      if (entries === undefined || holding !== block) entries = decodeEntries(this.#platform, holding.bytes);
      block = holding;
      const { starts, numbers, users } = entries;
      const last = countBelow(starts.length, (at) => (starts[at] as number) <= revision) - 1;
      // An empty name means no user.
      return users[numbers[last] as number] || undefined;
    });
  }

  /** Returns the blocks of author entries. Later changes do not affect the result. */
  blocks(): readonly Block[] {
    return this.#newestBlock === undefined ? this.#fullBlocks : [...this.#fullBlocks, this.#newestBlock];
  }

  /**
   * Loads the blocks of author entries from a snapshot that was taken at `revision`. Throws a StoreCodecError for
   * invalid blocks.
   */
  static load(platform: Platform, blocks: readonly Uint8Array[], revision: number): Authors {
    const authors = new Authors(platform);
    if (blocks.length > BLOCKS_MAX) {
      throw new StoreCodecError(`the snapshot has too many blocks of revision authors: ${blocks.length}`);
    }
    for (const [index, block] of blocks.entries()) {
      if (index > 0 && (blocks[index - 1] as Uint8Array).length < BLOCK_BYTES) {
        throw new StoreCodecError('a block of revision authors in the snapshot is too short');
      }
      if (index > 0) authors.#startBlock();
      // The oldest entry must have a user name, because recording starts with a change by a named user. This rule does
      // not apply once there are BLOCKS_MAX blocks, because the first block may have been dropped by then.
      authors.#loadBlock(block, revision + 1, blocks.length === BLOCKS_MAX);
    }
    return authors;
  }

  #loadBlock(block: Uint8Array, revisionMax: number, mayBeginWithNobody: boolean): void {
    const { starts, numbers, users } = decodeEntries(this.#platform, block);
    const [first] = starts;
    if (first === undefined) throw new StoreCodecError('a block of revision authors in the snapshot is empty');

    for (const [index, revision] of starts.entries()) {
      const number = numbers[index] as number;
      const user = users[number] as string;
      const isNew = user !== this.#user || (this.#revision === 0 && mayBeginWithNobody);
      const isOrdered = revision > 0 && revision >= this.#revision && revision <= revisionMax && isNew;
      if (!isOrdered || number !== (this.#userNumbers.get(user) ?? this.#userNumbers.size)) {
        throw new StoreCodecError('revision authors in the snapshot are out of order');
      }

      this.#revision = revision;
      this.#user = user;
      this.#userNumbers.set(user, number);
    }

    this.#buffer = Uint8Array.from(block);
    this.#newestBlock = { revision: first, bytes: this.#buffer };
  }
}

/** The decoded author entries of one block, in order. */
interface Entries {
  /** The first revision that each author entry covers. */
  readonly starts: readonly number[];
  /** For each author entry, the number that identifies its user within the block. */
  readonly numbers: readonly number[];
  /** User names, indexed by user number. */
  readonly users: readonly string[];
}

function decodeEntries(platform: Platform, bytes: Uint8Array): Entries {
  const reader = new FieldReader(platform, bytes, 0, bytes.length);
  const starts: number[] = [];
  const numbers: number[] = [];
  const users: string[] = [];

  for (let revision = 0; reader.remaining > 0; ) {
    revision += reader.varint();
    const number = reader.varint();
    if (number > users.length) {
      throw new StoreCodecError(`user index ${number} is out of range: the block lists only ${users.length} users`);
    }
    if (number === users.length) users.push(reader.latin1());
    starts.push(revision);
    numbers.push(number);
  }

  return { starts, numbers, users };
}
