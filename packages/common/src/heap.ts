/** A binary min-heap whose items know their position, so that any item can be moved or removed in O(log n). */

export interface HeapItem {
  /** The item's index in the heap. Only the heap changes it. */
  heapIndex: number;
}

export class Heap<Item extends HeapItem> {
  readonly #items: Item[] = [];
  readonly #isBefore: (one: Item, other: Item) => boolean;

  constructor(isBefore: (one: Item, other: Item) => boolean) {
    this.#isBefore = isBefore;
  }

  get size(): number {
    return this.#items.length;
  }

  /** All items, in the heap's order: each item comes after its parent. */
  get items(): readonly Item[] {
    return this.#items;
  }

  get first(): Item | undefined {
    return this.#items[0];
  }

  add(item: Item): void {
    item.heapIndex = this.#items.length;
    this.#items.push(item);
    this.#siftUp(item);
  }

  /** Restores the order after the item's priority has changed. */
  update(item: Item): void {
    this.#siftUp(item);
    this.#siftDown(item);
  }

  remove(item: Item): void {
    const last = this.#items.pop();
    if (last === undefined || last === item) return;
    this.#items[item.heapIndex] = last;
    last.heapIndex = item.heapIndex;
    this.update(last);
  }

  #siftUp(item: Item): void {
    const items = this.#items;
    let position = item.heapIndex;
    while (position > 0) {
      const above = (position - 1) >>> 1;
      const parent = items[above] as Item;
      if (!this.#isBefore(item, parent)) break;
      items[position] = parent;
      parent.heapIndex = position;
      position = above;
    }
    items[position] = item;
    item.heapIndex = position;
  }

  #siftDown(item: Item): void {
    const items = this.#items;
    let position = item.heapIndex;
    for (;;) {
      let below = 2 * position + 1;
      if (below >= items.length) break;
      const right = items[below + 1];
      if (right !== undefined && this.#isBefore(right, items[below] as Item)) below++;
      const child = items[below] as Item;
      if (!this.#isBefore(child, item)) break;

      items[position] = child;
      child.heapIndex = position;
      position = below;
    }

    items[position] = item;
    item.heapIndex = position;
  }
}
