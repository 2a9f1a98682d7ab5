/** A store's auth data: users and roles, the permission checker for them, and the author of each change. */

import type { KeyRanges } from '../keyspace/key-ranges.js';
import { type AuthChange, type AuthErrorCode, type Author, type AuthState, NO_AUTH } from '../model/auth-types.js';
import type { Platform } from '../model/platform.js';
import type { LeaseKeys } from '../model/types.js';
import { type AccessRequest, Authorizer } from './authorizer.js';
import { Authors } from './authors.js';
import { applyAuthChange } from './changes.js';

export interface LoadedPermissions {
  readonly state: AuthState;
  readonly authors: Authors;
}

export class AuthStore {
  readonly authors: Authors;
  readonly #leases: LeaseKeys;
  readonly #clusterVersion: () => number;
  #state: AuthState;
  #authorizer: Authorizer;

  constructor(platform: Platform, leases: LeaseKeys, clusterVersion: () => number, loaded?: LoadedPermissions) {
    this.authors = loaded?.authors ?? new Authors(platform);
    this.#leases = leases;
    this.#clusterVersion = clusterVersion;
    this.#state = loaded?.state ?? NO_AUTH;
    this.#authorizer = new Authorizer(this.#state, leases, clusterVersion);
  }

  get state(): AuthState {
    return this.#state;
  }

  /** Returns an error code if the request is denied, or undefined if it is allowed. */
  refusalOf(
    author: Author | undefined,
    demand: AccessRequest,
    ifCostly?: 'allowed' | 'denied',
  ): AuthErrorCode | undefined {
    return this.#authorizer.refusalOf(author, demand, ifCostly);
  }

  /** See Authorizer.readableBy(). */
  readableBy(author: Author | undefined): KeyRanges | undefined {
    return this.#authorizer.readableBy(author);
  }

  /** Applies an auth change at the store's current `revision`. Returns an error code if the change is rejected. */
  change(change: AuthChange, revision: number): AuthErrorCode | undefined {
    const next = applyAuthChange(this.#state, change);
    if (typeof next === 'string') return next;
    if (next === this.#state) return undefined;
    // Authentication is now disabled, so authors are no longer recorded. Mark all later revisions as having no author.
    if (!next.isEnabled) this.authors.record(revision + 1, undefined);
    this.#state = next;
    this.#authorizer = new Authorizer(next, this.#leases, this.#clusterVersion);
    return undefined;
  }
}
