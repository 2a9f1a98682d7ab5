/**
 * Identifies the sender of a request, by a token or a client certificate.
 *
 * The page keeps its token in the tab's session storage. A cookie would also go to every other port of the host. HTTP Basic credentials
 * are ignored, because a browser sends them by itself, and they may be meant for a proxy.
 */
import type { IncomingMessage } from 'node:http';
import { type Caller, type ServedDoor, UserDoor } from '@quorate/replica';
import { SYSTEM } from '@quorate/store';
import { type Callers, type PresentedCredentials, textOf } from '../../auth/callers.js';
import { Peer } from '../../listen/peer.js';
import { CallError } from '../common/errors.js';

const USER = { kind: 'user' } as const;

const LOGIN_NEEDED = new CallError(401, 'login-needed', 'log in first');
const LOGIN_OVER = new CallError(401, 'login-needed', 'the login has ended: log in again');
const AUTH_DISABLED = new CallError(503, 'unavailable', 'authentication has just been disabled: try again');

export class Visitor {
  /** The client's host:port. */
  readonly address: string;
  readonly credentials: PresentedCredentials;
  /** Whether the application has let the visitor act as the member's owner. */
  readonly isOwner: boolean;
  readonly #callers: Callers;
  readonly #wasAuthEnabled: boolean;
  #caller: Caller | typeof SYSTEM | undefined;
  #door: UserDoor | undefined;

  constructor({ socket, headers }: IncomingMessage, callers: Callers, isOwner: boolean) {
    const { address, certificateName } = new Peer(socket);
    const authorization = /^bearer /i.test(headers.authorization ?? '') ? headers.authorization : undefined;
    this.address = address;
    this.credentials = { authorization, certificateName };
    this.isOwner = isOwner;
    this.#callers = callers;
    this.#wasAuthEnabled = callers.isNeeded;
  }

  get caller(): Caller | typeof SYSTEM | undefined {
    return this.#caller;
  }

  get user(): string | undefined {
    return typeof this.#caller === 'object' ? textOf(this.#caller.user) : undefined;
  }

  get hasCredentials(): boolean {
    return this.credentials.authorization !== undefined || Boolean(this.credentials.certificateName);
  }

  /** Identifies the visitor on the member's present state. Returns whether the visitor may call. */
  identify(door: ServedDoor): boolean {
    // Credentials cannot be verified while authentication is disabled, so every caller is anonymous then.
    const found = this.#callers.isNeeded ? this.#callers.identify(this.credentials) : undefined;
    this.#caller = this.isOwner ? SYSTEM : typeof found === 'object' ? found : undefined;
    this.#door = new UserDoor(door, this.#caller);
    return this.#door.refusalOf(USER) === undefined;
  }

  /** The error for a visitor whom identify() has not admitted. */
  get refusal(): CallError {
    return this.credentials.authorization === undefined ? LOGIN_NEEDED : LOGIN_OVER;
  }

  /** The error if the login has ended since identify(). The check does not extend a token's life, so an open tab cannot keep it for ever. */
  loss(): CallError | undefined {
    const { isNeeded } = this.#callers;
    // The host has allowed this request because users protected the store, and may decide otherwise now.
    if (this.#wasAuthEnabled && !isNeeded) return AUTH_DISABLED;
    const token = typeof this.#caller === 'object' && isNeeded ? this.credentials.authorization : undefined;
    const isValid = this.#door?.stillMay(USER) === true && (token === undefined || this.#callers.isLive(token));
    return isValid ? undefined : this.refusal;
  }
}
