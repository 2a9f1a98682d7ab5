/**
 * Tracks call deadlines in a hashed timing wheel (Varghese and Lauck, "Hashed and hierarchical timing wheels", scheme
 * 6). Adding or removing a deadline takes constant time. A single timer fires when the next non-empty slot is due. A
 * slot may also hold entries that are due in a later rotation of the wheel, and those stay in the slot.
 */

const SLOT_MS = 8;
const SLOTS = 1024;

/** An entry in the timing wheel. Entries in the same slot form a doubly linked list. */
export interface DeadlineEntry {
  readonly deadlineMs: number;
  deadlinePrevious: DeadlineEntry | undefined;
  deadlineNext: DeadlineEntry | undefined;
  /** Index of the entry's slot, or -1 if the entry is not scheduled. */
  deadlineSlot: number;
  expire(): void;
}

export class DeadlineWheel {
  readonly #slots: (DeadlineEntry | undefined)[] = Array.from({ length: SLOTS }, () => undefined);
  readonly #now: () => number;
  #timer: NodeJS.Timeout | undefined;
  #armedTick = Infinity;
  /** The last tick whose slot has been processed. */
  #visitedTick: number;
  #count = 0;

  constructor(now: () => number) {
    this.#now = now;
    this.#visitedTick = Math.floor(now() / SLOT_MS);
  }

  get size(): number {
    return this.#count;
  }

  add(entry: DeadlineEntry): void {
    // Round up, so that no entry expires early. A deadline that has already passed goes into the next slot.
    const tick = Math.max(Math.ceil(entry.deadlineMs / SLOT_MS), this.#visitedTick + 1);
    const slot = tick % SLOTS;
    const first = this.#slots[slot];
    entry.deadlineSlot = slot;
    entry.deadlineNext = first;
    if (first !== undefined) first.deadlinePrevious = entry;
    this.#slots[slot] = entry;
    this.#count += 1;
    if (tick < this.#armedTick) this.#arm(tick);
  }

  remove(entry: DeadlineEntry): void {
    if (entry.deadlineSlot < 0) return;
    if (entry.deadlinePrevious === undefined) this.#slots[entry.deadlineSlot] = entry.deadlineNext;
    else entry.deadlinePrevious.deadlineNext = entry.deadlineNext;
    if (entry.deadlineNext !== undefined) entry.deadlineNext.deadlinePrevious = entry.deadlinePrevious;
    entry.deadlinePrevious = undefined;
    entry.deadlineNext = undefined;
    entry.deadlineSlot = -1;
    this.#count -= 1;
  }

  #arm(tick: number): void {
    if (this.#timer !== undefined) clearTimeout(this.#timer);
    this.#armedTick = tick;
    // Cap the delay: a deadline may exceed setTimeout's maximum.
    const delayMs = Math.min(SLOTS * SLOT_MS, Math.max(1, Math.ceil(tick * SLOT_MS - this.#now())));
    this.#timer = setTimeout(() => this.#expireDueEntries(), delayMs);
    this.#timer.unref();
  }

  #expireDueEntries(): void {
    this.#timer = undefined;
    this.#armedTick = Infinity;

    const nowTick = Math.floor(this.#now() / SLOT_MS);
    const due: DeadlineEntry[] = [];
    const from = Math.max(this.#visitedTick + 1, nowTick - SLOTS + 1);
    for (let tick = from; tick <= nowTick; tick++) {
      for (let entry = this.#slots[tick % SLOTS]; entry !== undefined; entry = entry.deadlineNext) {
        if (entry.deadlineMs <= nowTick * SLOT_MS) due.push(entry);
      }
    }
    this.#visitedTick = Math.max(nowTick, this.#visitedTick);

    for (const entry of due) this.remove(entry);
    this.#armNext();
    for (const entry of due) entry.expire();
  }

  #armNext(): void {
    if (this.#count === 0) return;
    for (let tick = this.#visitedTick + 1; tick <= this.#visitedTick + SLOTS; tick++) {
      if (this.#slots[tick % SLOTS] !== undefined) return this.#arm(tick);
    }
  }
}
