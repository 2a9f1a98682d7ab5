/** The public options of `quorate/ui`. */

/** The options of the web page in an application. `Request` is the framework's type of request. */
export interface PageOptions<Request> {
  /**
   * Authorizes each call. `true` gives the caller every permission. `'read-only'` lets the caller read everything. Any
   * other result refuses the call.
   *
   * Without this option, callers log in as the store's users. If the store has no users either, every call is
   * refused.
   */
  readonly authorize?: ((request: Request) => PageAccess | PromiseLike<PageAccess>) | undefined;
  /** Refuses every write, whatever the caller's permissions. Default: false. */
  readonly readOnly?: boolean | undefined;
  /** The name of the environment, such as `production`. */
  readonly name?: string | undefined;
  /** The colour of `name`. Default: `blue`. */
  readonly color?: 'red' | 'amber' | 'green' | 'blue' | 'purple' | undefined;
  /** Origins that may show the page in a frame. Default: none. */
  readonly frameAncestors?: readonly string[] | undefined;
  /**
   * Host names under which browsers reach the page without HTTPS, besides IP addresses and local names. `*` allows all.
   */
  readonly hosts?: readonly string[] | undefined;
  /** Receives the errors that `authorize` throws, and internal errors. Default: process.emitWarning(). */
  readonly onError?: ((error: unknown) => void) | undefined;
}

/** The result of `authorize`. */
export type PageAccess = boolean | 'read-only' | undefined;
