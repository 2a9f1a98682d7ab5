/** A binary min-heap whose items know their position, so that any item can be moved or removed in O(log n). */

export interface HeapItem {
  readonly priority: number;
  /** The item's index in the heap. Only the heap changes it. */
  position: number;
}

export class Heap<Item extends HeapItem> {
  readonly #items: Item[] = [];

  get size(): number {
    return this.#items.length;
  }

  /** The item with the lowest priority. */
  get first(): Item | undefined {
    return this.#items[0];
  }

  add(item: Item): void {
    item.position = this.#items.length;
    this.#items.push(item);
    this.#rise(item);
  }

  /** Restores the order after the item's priority has changed. */
  update(item: Item): void {
    this.#rise(item);
    this.#sink(item);
  }

  remove(item: Item): void {
    const last = this.#items.pop();
    if (last === undefined || last === item) return;
    this.#items[item.position] = last;
    last.position = item.position;
    this.update(last);
  }

  #rise(item: Item): void {
    const items = this.#items;
    const { priority } = item;
    let { position } = item;
    while (position > 0) {
      const above = (position - 1) >>> 1;
      const parent = items[above] as Item;
      if (parent.priority <= priority) break;
      items[position] = parent;
      parent.position = position;
      position = above;
    }
    items[position] = item;
    item.position = position;
  }

  #sink(item: Item): void {
    const items = this.#items;
    const { priority } = item;
    let { position } = item;
    for (;;) {
      let below = 2 * position + 1;
      if (below >= items.length) break;
      const right = items[below + 1];
      if (right !== undefined && right.priority < (items[below] as Item).priority) below++;
      const child = items[below] as Item;
      if (child.priority >= priority) break;
      items[position] = child;
      child.position = position;
      position = below;
    }
    items[position] = item;
    item.position = position;
  }
}
