/**
 * Remembers how each recently closed stream ended. This determines which frames may still arrive on it (RFC 9113 5.1,
 * "closed").
 */

const HISTORY_SIZE = 128;

export const StreamEnding = { unknown: 0, complete: 1, resetByPeer: 2, resetByUs: 3 } as const;
export type StreamEnding = (typeof StreamEnding)[keyof typeof StreamEnding];

export class ClosedStreams {
  #ids: Uint32Array | undefined;
  #endings: Uint8Array | undefined;
  #next = 0;

  add(id: number, ending: StreamEnding): void {
    this.#ids ??= new Uint32Array(HISTORY_SIZE);
    this.#endings ??= new Uint8Array(HISTORY_SIZE);
    this.#ids[this.#next] = id;
    this.#endings[this.#next] = ending;
    this.#next = (this.#next + 1) % HISTORY_SIZE;
  }

  /** Returns how the stream ended, or `unknown` if it was not closed recently. */
  ending(id: number): StreamEnding {
    if (this.#ids === undefined || this.#endings === undefined) return StreamEnding.unknown;
    for (let back = 1; back <= HISTORY_SIZE; back++) {
      const at = (this.#next - back + HISTORY_SIZE) % HISTORY_SIZE;
      if (this.#ids[at] === id) return this.#endings[at] as StreamEnding;
    }
    return StreamEnding.unknown;
  }
}
