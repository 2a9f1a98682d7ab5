/**
 * An array of numbers outside the JavaScript heap. It grows and shrinks by pages, so no change of its length copies the
 * content.
 */

const PAGE_BITS = 10;
const PAGE_ITEMS: number = 1 << PAGE_BITS;

type Page = Int32Array | Float64Array;

export class PagedNumbers {
  readonly #pageConstructor: new (
    length: number,
  ) => Page;
  readonly #pages: Page[] = [];
  length = 0;

  constructor(kind: new (length: number) => Page) {
    this.#pageConstructor = kind;
  }

  at(index: number): number {
    return (this.#pages[index >>> PAGE_BITS] as Page)[index & (PAGE_ITEMS - 1)] as number;
  }

  set(index: number, value: number): void {
    (this.#pages[index >>> PAGE_BITS] as Page)[index & (PAGE_ITEMS - 1)] = value;
  }

  push(value: number): void {
    if (this.length === this.#pages.length * PAGE_ITEMS) this.#pages.push(new this.#pageConstructor(PAGE_ITEMS));
    this.set(this.length++, value);
  }

  /** Removes and returns the last number, which must exist. */
  pop(): number {
    const value = this.at(--this.length);
    // Keep one empty page, so that pushing and popping at a page boundary allocates nothing.
    if (this.length <= (this.#pages.length - 2) * PAGE_ITEMS) this.#pages.pop();
    return value;
  }

  get allocatedBytes(): number {
    return this.#pages.length * (this.#pages[0]?.byteLength ?? 0);
  }
}
