/** The interface through which a server's owner accounts for the memory of calls, beyond the limits of each connection. */

export interface Claimant {
  /** Ends the call or connection. Its claim is released already. */
  evict(reason: string): void;
}

export interface CallClaim {
  /** Sets the bytes of input that are kept. Returns false after evicting the claimant. */
  keep(bytes: number): boolean;
  /** `waiting`: for the rest of a message. `standing`: for as long as the client likes. `working`: for the server. */
  enter(state: 'waiting' | 'standing' | 'working'): void;
  /** Reports bytes of an unfinished message, which put off its deadline. */
  progress(bytes: number): void;
  setUnread(bytes: number): void;
  /** Whether a response may be built now. If not, whenRoom() calls back once. */
  readonly hasRoom: boolean;
  whenRoom(then: () => void): void;
  release(): void;
}

/** The part of a request's headers that decides its cost and its caller. */
export interface ClaimedHead {
  readonly path: string;
  readonly isHttp: boolean;
  readonly method: { readonly kind: string } | undefined;
  readonly metadata: { get(name: string): string | undefined };
}

/** Makes the claims of one connection. */
export interface Accountant {
  /** Returns the trailers of a call that ends for lack of room. `isUnread` says that no handler has seen a request of that call. */
  trailersOf?(isUnread: boolean): readonly (readonly [name: string, value: string])[];
  /** Returns the reason instead if there is no room. */
  claimCall(head: ClaimedHead, headBytes: number, nowMs: number, claimant: Claimant): CallClaim | string;
  /** Returns an empty claim for a buffer of the connection itself. */
  claimBuffer(claimant: Claimant): CallClaim;
}
