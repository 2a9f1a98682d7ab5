/** The calls that need no login. */
import type { EmptyObject } from './common.js';

export type NameColor = 'red' | 'amber' | 'green' | 'blue' | 'purple';

/** The files that `quorate ui --offline` has read. */
export interface PageCopy {
  /** Their kind and path, such as "the backup daily.db". */
  readonly source: string;
  readonly revision: number;
  /** The second of the last write in milliseconds since 1970, if it is known. */
  readonly writtenMs: number | undefined;
  /** A sentence that says why the data may be incomplete. */
  readonly caveat: string | undefined;
}

export interface PageSession {
  /** Quorate's version. */
  readonly version: string;
  /** The version of the calls. It grows when a page no longer works with the members of the previous release. */
  readonly callsVersion: 3;
  /** The name of the environment, such as "production". */
  readonly environment?: { readonly name: string; readonly color: NameColor };
  /** A member's URL for code samples. Set only if the page's own origin is not such a URL. */
  readonly endpoint?: string;
  readonly isAuthEnabled: boolean;
  /** True if all other calls fail until the caller has logged in. */
  readonly isLoginNeeded: boolean;
  readonly user?: string;
  /** The source of the identity. `host` is the program that serves the page. Only a `password` login has a logout. */
  readonly loginBy?: 'password' | 'certificate' | 'host';
  /** True if the caller has every permission, as everybody has while authentication is disabled. */
  readonly isRoot: boolean;
  /** The keys that the user may write, with one character per byte. Absent for root, and if they are too many. */
  readonly writable?: readonly { readonly from: string; readonly end: string }[] | undefined;
  readonly isReadOnly: boolean;
  /** A sentence that says why the page is read-only. */
  readonly readOnlyReason?: string;
  /** Set if the page shows files instead of a running member. */
  readonly copy?: PageCopy;
  readonly isPlayground: boolean;
  /** True if the call `sample-data` is served. */
  readonly offersSample: boolean;
}

export type SessionCalls = {
  session: { request: EmptyObject; response: PageSession };
  login: { request: { readonly name: string; readonly password: string }; response: { readonly token: string } };
  logout: { request: EmptyObject; response: EmptyObject };
};

/** Only `quorate dev` serves this call. The sample's keys begin with `shop/`. */
export type SampleCalls = {
  'sample-data': { request: EmptyObject; response: EmptyObject };
};
