/**
 * The interface to random numbers, which come in independent, named streams. Taking numbers from one stream does not
 * affect the others.
 */
export interface Random {
  /** Returns the random number stream called `name`. Repeated calls with one name return the same stream. */
  stream(name: string): RandomStream;
}

export interface RandomStream {
  /** Returns an integer in [0, bound). The bound must be a positive safe integer. */
  integer(bound: number): number;
}
