/** The public options of `quorate/ui`. */

/** The options of the web page in an application. `Request` is the framework's type of request. */
export interface PageOptions<Request> {
  /**
   * Decides each call. `true` lets the visitor act as the member's owner, with every permission. `'read-only'` lets the visitor read
   * everything. Any other result refuses the call.
   *
   * Without this option, visitors log in as the store's users. If the store has no users either, only a browser on this machine gets in,
   * read-only, and only unless NODE_ENV is `production`.
   */
  readonly authorize?: (request: Request) => PageAccess | PromiseLike<PageAccess>;
  /** Refuses every write, whatever the visitor may do. Default: false. */
  readonly readOnly?: boolean;
  /** The name of the environment, such as `production`. */
  readonly name?: string;
  /** The colour of `name`. Default: `blue`. */
  readonly color?: 'red' | 'amber' | 'green' | 'blue' | 'purple';
  /** Origins that may show the page in a frame. Default: none. */
  readonly frameAncestors?: readonly string[];
  /** Host names under which browsers reach the page without HTTPS, besides IP addresses and local names. `*` allows all. */
  readonly hosts?: readonly string[];
  /** Receives the errors that `authorize` throws, and internal errors. Default: process.emitWarning(). */
  readonly onError?: (error: unknown) => void;
}

/** The result of `authorize`. */
export type PageAccess = boolean | 'read-only' | undefined;
