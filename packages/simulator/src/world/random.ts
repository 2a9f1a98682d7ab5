/**
 * Generates random numbers from one seed with xoshiro128** (Blackman, Vigna). Splitmix derives the initial state of
 * each stream from the seed and the stream's name.
 *
 * Each part of the simulation has its own named stream, so that an extra draw in one part does not change the draws in
 * others. The code uses only 32-bit integer arithmetic and exact divisions by powers of two, so the numbers are the
 * same on every machine.
 */
import type { Random, RandomStream } from '@quorate/io';

const WORD = 2 ** 32;
/** Exclusive upper bound for the high 21 bits of a 53-bit random number. */
const HIGH_BOUND = 2 ** 21;

export class Stream implements RandomStream {
  #a: number;
  #b: number;
  #c: number;
  #d: number;

  constructor(seed: number, name: string) {
    const next = splitmix(seed, name);
    this.#a = next();
    this.#b = next();
    this.#c = next();
    this.#d = next();
  }

  /** Returns 32 random bits. */
  #word(): number {
    const scaled = Math.imul(this.#b, 5);
    const result = Math.imul((scaled << 7) | (scaled >>> 25), 9) >>> 0;
    const shifted = this.#b << 9;
    this.#c ^= this.#a;
    this.#d ^= this.#b;
    this.#b ^= this.#c;
    this.#a ^= this.#d;
    this.#c ^= shifted;
    this.#d = (this.#d << 11) | (this.#d >>> 21);
    return result;
  }

  /** Returns a random integer in [0, bound). */
  integer(bound: number): number {
    if (!(Number.isSafeInteger(bound) && bound > 0)) {
      throw new RangeError(`invalid bound ${bound}: expected a positive integer`);
    }
    if (bound <= WORD) return Math.floor((this.#word() / WORD) * bound);
    return ((this.#word() % HIGH_BOUND) * WORD + this.#word()) % bound;
  }

  /** Returns a random number in [0, 1). */
  fraction(): number {
    return this.#word() / WORD;
  }

  chance(probability: number): boolean {
    return probability > 0 && this.fraction() < probability;
  }

  /** Returns a uniformly distributed random number in [low, high). */
  between(low: number, high: number): number {
    return low + (high - low) * this.fraction();
  }

  /**
   * Returns a random number in [low, low * 2^doublings), distributed roughly log-uniformly. Avoids logarithms, so that
   * results are the same on every machine.
   */
  magnitude(low: number, doublings: number): number {
    let value = low;
    for (let i = this.integer(doublings); i > 0; i -= 1) value *= 2;
    return value * (1 + this.fraction());
  }

  pick<T>(choices: readonly T[]): T {
    return choices[this.integer(choices.length)] as T;
  }
}

/**
 * Generates the initial state words of a stream. Successive words differ, so the state is never all zeros, which
 * xoshiro forbids.
 */
function splitmix(seed: number, name: string): () => number {
  let state = (seed % WORD) ^ Math.imul(Math.floor(seed / WORD), 0x9e3779b1);
  for (let i = 0; i < name.length; i += 1) state = Math.imul(state ^ name.charCodeAt(i), 0x01000193) ^ (state >>> 15);
  return () => {
    state = (state + 0x9e3779b9) | 0;
    let z = state;
    z = Math.imul(z ^ (z >>> 16), 0x85ebca6b);
    z = Math.imul(z ^ (z >>> 13), 0xc2b2ae35);
    return (z ^ (z >>> 16)) >>> 0;
  };
}

export class SeededRandom implements Random {
  readonly #seed: number;
  readonly #prefix: string;
  readonly #streams = new Map<string, Stream>();

  constructor(seed: number, prefix = '') {
    this.#seed = seed;
    this.#prefix = prefix;
  }

  stream(name: string): Stream {
    let stream = this.#streams.get(name);
    if (stream === undefined) {
      stream = new Stream(this.#seed, this.#prefix + name);
      this.#streams.set(name, stream);
    }
    return stream;
  }

  /** Returns a generator whose stream names are scoped by `prefix`. */
  within(prefix: string): SeededRandom {
    return new SeededRandom(this.#seed, `${this.#prefix}${prefix}/`);
  }
}
