/**
 * One connection's slot under the member's connection limit. The caller is unknown until the first request. So a connection that finds no
 * free slot enters a small overflow queue for a few seconds, where it can send a health probe, log in, or identify its caller.
 */
import type { ClaimTerms } from './claim.js';
import type { Holder, Pool, PoolHold, Who } from './pool.js';

const LOBBY_SEATS = 100;
const LOBBY_MS = 3_000;

/** The connections without a slot, the oldest first. */
export type Lobby = Map<Seat, NodeJS.Timeout>;

export class Seat implements Holder {
  readonly isShared = false;
  readonly #pool: Pool;
  readonly #lobby: Lobby;
  readonly #hold: PoolHold;
  readonly #close: () => void;
  #who: Who;
  #identify: ClaimTerms['identify'];

  constructor(pool: Pool, lobby: Lobby, who: Who, close: () => void) {
    this.#pool = pool;
    this.#lobby = lobby;
    this.#who = who;
    this.#close = close;
    this.#hold = pool.open(who, this);
    if (this.#takeIfFree()) return;
    const [oldest] = lobby.keys();
    if (lobby.size >= LOBBY_SEATS) oldest?.evict();
    lobby.set(this, setTimeout(() => this.#endWait(), LOBBY_MS).unref());
  }

  identify(): Who {
    return this.#identify?.() ?? this.#who;
  }

  /** Charges the connection to the sender of a request. Returns the reason if that caller gets no slot. */
  use({ who, identify, isBulky }: Pick<ClaimTerms, 'who' | 'identify' | 'isBulky'>): string | undefined {
    if (this.#who.isStranger && isBulky !== true) this.#identify = identify ?? this.#identify;
    if (!who.isStranger && who.name !== this.#who.name) {
      this.#who = who;
      this.#identify = undefined;
      this.#pool.move(this.#hold, who);
    }
    if (this.#hold.amount === 0) {
      if (who.isStranger) return undefined;
      const refusal = this.#pool.resize(this.#hold, 1);
      if (refusal !== undefined) return refusal;
      this.#leaveLobby();
    }
    if (this.#hold.state !== 'standing') this.#hold.enter('standing');
    return undefined;
  }

  /** Marks the connection as idle, which makes it the first to be closed. */
  rest(): void {
    if (this.#hold.amount > 0) this.#hold.enter('waiting');
  }

  release(): void {
    this.#leaveLobby();
    this.#pool.release(this.#hold);
  }

  evict(): void {
    this.release();
    this.#close();
  }

  #endWait(): void {
    // A stream's password may have been verified since its only request.
    this.use({ who: this.identify() });
    if (this.#hold.amount === 0 && !this.#takeIfFree()) this.evict();
  }

  #takeIfFree(): boolean {
    if (!this.#pool.takeIfFree(this.#hold, 1)) return false;
    this.#leaveLobby();
    this.rest();
    return true;
  }

  #leaveLobby(): void {
    clearTimeout(this.#lobby.get(this));
    this.#lobby.delete(this);
  }
}
