/**
 * Interfaces through which the application reserves memory for calls in its own budget, in addition to the
 * per-connection limits.
 */

export interface Evictable {
  /** Ends the call or connection. Its memory reservation is already released. */
  evict(reason: string): void;
}

export interface CallReservation {
  /**
   * Sets the number of buffered input bytes. Returns false if they do not fit, after evicting the call or connection.
   */
  keep(bytes: number): boolean;
  /**
   * Sets the call's state. `waiting`: a message is incomplete. `standing`: open for as long as the client likes.
   * `working`: the server is processing it.
   */
  enter(state: 'waiting' | 'standing' | 'working'): void;
  /** Reports received bytes of an incomplete message, which extend the time allowed for receiving it. */
  progress(bytes: number): void;
  setUnread(bytes: number): void;
  /** Whether the memory budget has capacity for a response now. If not, whenRoom() calls back once it has. */
  readonly hasRoom: boolean;
  whenRoom(then: () => void): void;
  release(): void;
}

/** The request headers from which an Accountant determines a call's memory cost and its caller. */
export interface ClaimedHead {
  readonly path: string;
  readonly isHttp: boolean;
  readonly method: { readonly kind: string } | undefined;
  readonly metadata: { get(name: string): string | undefined };
}

/** Reserves memory for the calls and buffers of one connection. */
export interface Accountant {
  /**
   * Returns the trailers of a call that ends for lack of memory. `isUnread` says that no handler has seen a request of
   * that call.
   */
  trailersOf?(isUnread: boolean): readonly (readonly [name: string, value: string])[];
  /** Reserves memory for a new call. If the budget is exhausted, returns the reason as a string. */
  claimCall(head: ClaimedHead, headBytes: number, nowMs: number, claimant: Evictable): CallReservation | string;
  /** Returns an empty memory reservation for a buffer of the connection itself. */
  claimBuffer(claimant: Evictable): CallReservation;
}
