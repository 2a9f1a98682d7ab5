/**
 * Decides who must prove the join token on the peer port, and computes the proofs. tcp/proof.ts exchanges them.
 *
 * Releases before protocol version 4 cannot prove the token, and a rolling upgrade must admit them. The version that a
 * caller announces cannot be trusted, nor is a low cluster version enough: a member that is catching up has one too. So
 * old callers are admitted only while a member that this one has dialled itself responds with an old version, and never
 * once the cluster is at version 4.
 */
import { createHmac, timingSafeEqual } from 'node:crypto';
import type { Socket } from 'node:net';
import { LogRateLimiter } from '@quorate/io/node';
import { SINCE } from '@quorate/store/model/features';

export const PROOF_BYTES = 32;

export type Prover = 'dialler' | 'acceptor';

export interface JoinTokenOptions {
  readonly token: string;
  /** If true, this member proves the token, but also serves members that do not. */
  readonly isOptional: boolean;
  /** The highest protocol version that this member offers. */
  readonly versionMax: number;
  /** Reports a connection that was refused, at most once a minute per host and reason. */
  readonly onRefused: (remote: string, reason: string) => void;
}

export class JoinToken {
  /** Returns the cluster version. A member that has no state yet makes no exception for old releases. */
  clusterVersion: () => number = () => SINCE.joinTokenProof;
  readonly #options: JoinTokenOptions;
  /** Ids of the dialled members whose last response came from an old release. */
  readonly #oldPeers = new Set<number>();
  readonly #logLimiter = new LogRateLimiter(() => performance.now());

  constructor(options: JoinTokenOptions) {
    this.#options = options;
  }

  /**
   * Whether this member challenges the caller on a connection. A verified certificate proves more than the token does.
   */
  challenges(socket: Socket): boolean {
    return this.#options.versionMax >= SINCE.joinTokenProof && !('authorized' in socket && socket.authorized === true);
  }

  /** Whether this member ends a connection whose other side gives no proof, or a wrong one. */
  demandsProof(socket: Socket): boolean {
    return !this.#options.isOptional && this.challenges(socket);
  }

  /** Whether the cluster may still have members of an old release. */
  get mayHaveOldPeers(): boolean {
    return this.clusterVersion() < SINCE.joinTokenProof;
  }

  /** Whether a caller of an old release is served. */
  get admitsOldCallers(): boolean {
    return this.mayHaveOldPeers && this.#oldPeers.size > 0;
  }

  /** Records whether a dialled member runs an old release. */
  notePeer(id: number, isOld: boolean): void {
    if (isOld) this.#oldPeers.add(id);
    else this.#oldPeers.delete(id);
  }

  /**
   * Computes the HMAC that proves knowledge of the token. `transcript` holds the first message and both sides' nonces,
   * so a proof is valid for one connection and one direction.
   */
  proof(prover: Prover, transcript: readonly Uint8Array[]): Uint8Array {
    const hmac = createHmac('sha256', this.#options.token).update(`quorate peer ${prover}\n`);
    for (const part of transcript) hmac.update(part);
    return hmac.digest();
  }

  verifyProof(given: Uint8Array, prover: Prover, transcript: readonly Uint8Array[]): boolean {
    return given.length === PROOF_BYTES && timingSafeEqual(given, this.proof(prover, transcript));
  }

  report({ remoteAddress = '?', remotePort }: Socket, reason: string): void {
    if (!this.#logLimiter.allows(`${remoteAddress} ${reason}`)) return;
    this.#options.onRefused(`${remoteAddress}:${remotePort ?? '?'}`, reason);
  }
}
