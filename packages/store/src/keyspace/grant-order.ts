/**
 * Keeps leases in grant order, for snapshots. Leases are stored in copy-on-write blocks, so creating a read-only view copies only one
 * pointer per block. That takes microseconds even for a million leases.
 */
import type { LeaseInfo } from '../model/types.js';

const BLOCK_LEASES = 256;
/**
 * A block removes its empty slots once it has this many slots for each remaining lease. Without that, a single long-lived lease would keep
 * a full-size block in memory.
 */
const SLOTS_PER_LEASE_MAX = 4;

export class GrantBlock {
  /** The block's leases. When a lease ends, its slot is set to undefined. */
  infos: (LeaseInfo | undefined)[] = [];
  /** The position of each lease in this block. Positions are updated when the block drops its empty slots. */
  positions: GrantPosition[] = [];
  live = 0;
  /**
   * Copy-on-write generation: the number of freeze() calls at the time when `infos` was created or last copied. After a further freeze()
   * call, a read-only view shares the array, so the next write must copy it.
   */
  edition: number;

  constructor(edition: number) {
    this.edition = edition;
  }
}

/** A lease's location in the grant order: its block and its slot in that block. */
export interface GrantPosition {
  readonly block: GrantBlock;
  slot: number;
}

export class FrozenGrants {
  readonly size: number;
  readonly #blocks: readonly (readonly (LeaseInfo | undefined)[])[];

  constructor(size: number, blocks: readonly (readonly (LeaseInfo | undefined)[])[]) {
    this.size = size;
    this.#blocks = blocks;
  }

  *[Symbol.iterator](): Generator<LeaseInfo, undefined> {
    for (const infos of this.#blocks) {
      for (const info of infos) {
        if (info !== undefined) yield info;
      }
    }
    return undefined;
  }
}

export class GrantOrder {
  readonly #blocks: GrantBlock[] = [];
  #edition = 0;
  #size = 0;

  push(info: LeaseInfo): GrantPosition {
    let block = this.#blocks.at(-1);
    if (block === undefined || block.infos.length === BLOCK_LEASES) {
      block = new GrantBlock(this.#edition);
      this.#blocks.push(block);
    }
    this.#own(block).push(info);
    block.live++;
    this.#size++;
    const position = { block, slot: block.infos.length - 1 };
    block.positions.push(position);
    return position;
  }

  replace({ block, slot }: GrantPosition, info: LeaseInfo): void {
    this.#own(block)[slot] = info;
  }

  remove({ block, slot }: GrantPosition): void {
    this.#own(block)[slot] = undefined;
    block.live--;
    this.#size--;
    if (block.live === 0) this.#blocks.splice(this.#blocks.indexOf(block), 1);
    else if (block.infos.length >= SLOTS_PER_LEASE_MAX * block.live) dropEmptySlots(block);
  }

  /** Returns an immutable view of the leases in grant order. Takes time linear in the number of blocks. */
  freeze(): FrozenGrants {
    this.#edition++;
    return new FrozenGrants(
      this.#size,
      this.#blocks.map(({ infos }) => infos),
    );
  }

  #own(block: GrantBlock): (LeaseInfo | undefined)[] {
    if (block.edition !== this.#edition) {
      block.infos = block.infos.slice();
      block.edition = this.#edition;
    }
    return block.infos;
  }
}

function dropEmptySlots(block: GrantBlock): void {
  // filter() allocates more capacity than it needs. slice() makes a copy of the exact size.
  block.positions = block.positions.filter(({ slot }) => block.infos[slot] !== undefined).slice();
  block.infos = block.positions.map(({ slot }) => block.infos[slot]);
  block.positions.forEach((position, slot) => {
    position.slot = slot;
  });
}
