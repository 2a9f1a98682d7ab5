/**
 * Both sides of a handshake, including the proof of the join token. An acceptor that has a token puts three messages between the first one
 * and its response:
 *
 *   hello or query  ->
 *                   <-  challenge: the acceptor's nonce
 *   proof           ->  the dialler's nonce and proof
 *                   <-  confirmation: the acceptor's proof; empty if it refuses the dialler's
 *                   <-  response or view
 *
 * The dialler proves first, so that an unauthenticated caller gets nothing from which to guess the token.
 */
import { randomBytes } from 'node:crypto';
import type { Socket } from 'node:net';
import type { Platform } from '@quorate/store';
import { SINCE } from '@quorate/store/model/features';
import { WireError } from '../wire/error.js';
import type { VersionRange } from '../wire/versions.js';
import { encodeAnswer, envelope, type HandshakeMessage, HandshakeReader, offerOf } from './handshake.js';
import { type JoinToken, PROOF_BYTES } from './join-token.js';

const NONCE_BYTES = 16;
const NOTHING: Uint8Array = new Uint8Array(0);

const OTHER_TOKEN = 'it has another join token';
const NO_TOKEN = 'it has no join token';
const TOO_OLD = 'it offers a protocol version that cannot prove the join token';

export interface HandshakeEnd {
  readonly platform: Platform;
  readonly socket: Socket;
  readonly token: JoinToken | undefined;
}

/** A handshake message that has passed the join token check, or needs none. */
export interface Received extends HandshakeMessage {
  /**
   * True if the sender need not prove the join token, because it runs an old release. The connection must close when that exemption ends.
   */
  readonly isExcused: boolean;
}

export class DiallingHandshake {
  readonly #end: HandshakeEnd;
  readonly #wanted: 'answer' | 'view';
  readonly #transcript: Uint8Array[];
  #reader: HandshakeReader;
  #isConfirmed = false;

  /** Sends `first`, a hello or a query. */
  constructor(end: HandshakeEnd, first: Uint8Array, wanted: 'answer' | 'view') {
    this.#end = end;
    this.#wanted = wanted;
    this.#transcript = [first];
    this.#reader = new HandshakeReader(end.platform, wanted, 'challenge');
    end.socket.write(first);
  }

  /** Returns the response or the view, or undefined if more bytes are needed. Throws a WireError if the other side is refused. */
  push(chunk: Uint8Array): Received | undefined {
    const message = this.#reader.push(chunk);
    if (message === undefined) return undefined;
    if (message.side === 'challenge') this.#prove(message.body);
    else if (message.side === 'confirmation') this.#confirm(message.body);
    else return { ...message, isExcused: this.#isExcused(message) };
    return this.push(message.rest);
  }

  #prove(challenge: Uint8Array): void {
    const { platform, socket, token } = this.#end;
    if (challenge.length !== NONCE_BYTES) throw new WireError(`a challenge of ${challenge.length} bytes`);
    const nonce = randomBytes(NONCE_BYTES);
    this.#transcript.push(challenge, nonce);
    // A member without a token responds too, because the proof may be optional at the other side.
    const proof = token?.proof('dialler', this.#transcript) ?? NOTHING;
    socket.write(envelope(platform, 'proof', Buffer.concat([nonce, proof])));
    this.#reader = new HandshakeReader(platform, 'confirmation');
  }

  #confirm(proof: Uint8Array): void {
    const { platform, socket, token } = this.#end;
    if (token === undefined && proof.length === 0)
      throw new WireError('it needs a join token, and this member has none');
    const isWrong = token?.demandsProof(socket) === true && !token.isProof(proof, 'acceptor', this.#transcript);
    if (isWrong || proof.length === 0) throw refusal(this.#end, OTHER_TOKEN);
    this.#isConfirmed = true;
    this.#reader = new HandshakeReader(platform, this.#wanted);
  }

  #isExcused({ side, body }: HandshakeMessage): boolean {
    const { socket, token } = this.#end;
    if (this.#isConfirmed || token?.demandsProof(socket) !== true) return false;
    // The response to a membership query has no protocol version, so assume an old release.
    const isOld = side === 'view' || offerOf(body).highest < SINCE.joinTokenProof;
    if (isOld && token.mayHaveOldPeers) return true;
    throw refusal(this.#end, isOld && side === 'answer' ? TOO_OLD : NO_TOKEN);
  }
}

export class AcceptingHandshake {
  readonly #end: HandshakeEnd;
  readonly #versions: VersionRange | undefined;
  #reader: HandshakeReader;
  /** The first message and this side's nonce, while waiting for the dialler's proof. */
  #challenged: { readonly first: HandshakeMessage; readonly nonce: Uint8Array } | undefined;

  /** Without `versions`, hello messages need no proof of the join token. That mode is for QueryListener, which never responds to them. */
  constructor(end: HandshakeEnd, versions: VersionRange | undefined) {
    this.#end = end;
    this.#versions = versions;
    this.#reader = new HandshakeReader(end.platform, 'hello', 'query');
  }

  /** Returns the hello or the query, or undefined if more bytes are needed. Throws a WireError if the other side is refused. */
  push(chunk: Uint8Array): Received | undefined {
    const { platform, socket, token } = this.#end;
    const message = this.#reader.push(chunk);
    if (message === undefined) return undefined;
    if (token === undefined || !token.challenges(socket)) return { ...message, isExcused: false };
    if (this.#challenged !== undefined) {
      const { first, nonce } = this.#challenged;
      this.#check(token, [envelope(platform, first.side, first.body), nonce], message.body);
      return { ...first, rest: message.rest, isExcused: false };
    }
    if (message.side === 'hello') {
      if (this.#versions === undefined) return { ...message, isExcused: true };
      if (offerOf(message.body).highest < SINCE.joinTokenProof) return this.#old(token, message, this.#versions);
    }
    // A query does not show its sender's version, and an old release would not understand a challenge.
    if (message.side === 'query' && token.admitsOldCallers) return { ...message, isExcused: true };
    const nonce = randomBytes(NONCE_BYTES);
    this.#challenged = { first: message, nonce };
    this.#reader = new HandshakeReader(platform, 'proof');
    socket.write(envelope(platform, 'challenge', nonce));
    return this.push(message.rest);
  }

  #check(token: JoinToken, before: readonly Uint8Array[], body: Uint8Array): void {
    const { platform, socket } = this.#end;
    const transcript = [...before, body.subarray(0, NONCE_BYTES)];
    const proof = body.subarray(NONCE_BYTES);
    const isProven = token.isProof(proof, 'dialler', transcript);
    const isRefused = !isProven && token.demandsProof(socket);
    // Where the proof is optional, a dialler without it gets random bytes: a real proof would let it test guesses of the token.
    const own = isProven ? token.proof('acceptor', transcript) : randomBytes(PROOF_BYTES);
    socket.write(envelope(platform, 'confirmation', isRefused ? NOTHING : own));
    if (isRefused) throw refusal(this.#end, proof.length === 0 ? NO_TOKEN : OTHER_TOKEN);
  }

  #old(token: JoinToken, hello: HandshakeMessage, versions: VersionRange): Received {
    const { platform, socket } = this.#end;
    const isExcused = token.demandsProof(socket);
    if (!isExcused || token.admitsOldCallers) return { ...hello, isExcused };
    // During an upgrade, an old member may dial in before this member has dialled it and learned its version. Close without a refusal, so
    // that it dials again soon.
    if (token.mayHaveOldPeers) throw new WireError(TOO_OLD);
    const speaks = { ...versions, lowest: SINCE.joinTokenProof };
    socket.write(encodeAnswer(platform, { speaks, from: 0, refusal: 'version' }));
    throw refusal(this.#end, TOO_OLD);
  }
}

function refusal({ socket, token }: HandshakeEnd, reason: string): WireError {
  token?.report(socket, reason);
  return new WireError(reason);
}
