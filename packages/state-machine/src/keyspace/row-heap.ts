/**
 * A binary min-heap of lease rows. Each row keeps its position in a field, so any row can be removed in O(log n).
 *
 * The common Heap would need an object for each lease. These typed arrays stay outside the JavaScript heap and its
 * garbage collection.
 */
import { assert } from '@quorate/common/assert';
import { PagedNumbers } from '../bytes/paged-numbers.js';
import type { LeaseRows, Row } from './lease-rows.js';

type Fields = Pick<LeaseRows, 'field' | 'setField'>;

export class RowHeap {
  readonly #fields: Fields;
  readonly #positionField: number;
  readonly #rows: PagedNumbers = new PagedNumbers(Int32Array);
  /** The priority of each of #rows. Reading it from the row would miss the CPU cache at every step. */
  readonly #priorities: PagedNumbers = new PagedNumbers(Float64Array);

  constructor(fields: Fields, positionField: number) {
    this.#fields = fields;
    this.#positionField = positionField;
  }

  get size(): number {
    return this.#rows.length;
  }

  /** The lowest priority; Infinity in an empty heap. */
  get lowest(): number {
    return this.size === 0 ? Number.POSITIVE_INFINITY : this.#priorities.at(0);
  }

  get allocatedBytes(): number {
    return this.#rows.allocatedBytes + this.#priorities.allocatedBytes;
  }

  add(row: Row, priority: number): void {
    this.#rows.push(row);
    this.#priorities.push(priority);
    this.#sift(row, priority, this.size - 1);
  }

  update(row: Row, priority: number): void {
    this.#sift(row, priority, this.#positionOf(row));
  }

  remove(row: Row): void {
    const last = this.#rows.pop();
    const priority = this.#priorities.pop();
    if (last !== row) this.#sift(last, priority, this.#positionOf(row));
  }

  /** Call this with the new number of a row that has moved. */
  onRowMoved(row: Row): void {
    this.#rows.set(this.#positionOf(row), row);
  }

  /** Visits the rows with a priority of at most `priorityMax`, in no particular order, while `visit` returns true. */
  visitUpTo(priorityMax: number, visit: (row: Row) => boolean): void {
    const positions = [0];
    for (let position = positions.pop(); position !== undefined; position = positions.pop()) {
      if (position >= this.size || this.#priorities.at(position) > priorityMax) continue;
      if (!visit(this.#rows.at(position))) return;
      positions.push(2 * position + 2, 2 * position + 1);
    }
  }

  /** Throws if the heap is out of order, or holds a row that `belongs` rejects. Used by tests. */
  check(belongs: (row: Row, priority: number) => boolean): void {
    for (let position = 0; position < this.size; position++) {
      const [row, priority] = [this.#rows.at(position), this.#priorities.at(position)];
      assert(
        this.#positionOf(row) === position && belongs(row, priority),
        "a row's recorded position must match its position in the heap",
      );
      assert(
        position === 0 || this.#priorities.at((position - 1) >>> 1) <= priority,
        'a row must not sort before its parent in the heap',
      );
    }
  }

  #positionOf(row: Row): number {
    return this.#fields.field(row, this.#positionField);
  }

  /** Puts a row into the vacant position `from`, or as far above or below it as its priority demands. */
  #sift(row: Row, priority: number, from: number): void {
    const priorities = this.#priorities;
    let position = from;
    while (position > 0 && priorities.at((position - 1) >>> 1) > priority) {
      position = this.#moveInto(position, (position - 1) >>> 1);
    }
    for (let below = 2 * position + 1; below < this.size; below = 2 * position + 1) {
      if (below + 1 < this.size && priorities.at(below + 1) < priorities.at(below)) below++;
      if (priorities.at(below) >= priority) break;
      position = this.#moveInto(position, below);
    }
    this.#setAt(row, priority, position);
  }

  /** Moves the row at `from` to `vacant`, and returns the position that is vacant now. */
  #moveInto(vacant: number, from: number): number {
    this.#setAt(this.#rows.at(from), this.#priorities.at(from), vacant);
    return from;
  }

  #setAt(row: Row, priority: number, position: number): void {
    this.#rows.set(position, row);
    this.#priorities.set(position, priority);
    this.#fields.setField(row, this.#positionField, position);
  }
}
