/**
 * Types that all calls of the web page share.
 *
 * Every call is `POST api/1/NAME`, relative to the page, with a JSON object as its body and the header `quorate-ui: 1`.
 * After a login it also has `authorization: Bearer TOKEN`. The response is JSON, or server-sent events for a stream:
 *
 *     data: MESSAGE
 *
 *     event: error
 *     data: ERROR_BODY
 */

/** A key or value in a response. `text` is set if the bytes are UTF-8. */
export interface JsonBytes {
  readonly base64: string;
  readonly text?: string;
}

/** A key or value in a request. A string stands for its UTF-8 bytes. A JsonBytes can be sent back as it is. */
export type BytesArgument = string | { readonly base64: string };

/** The arguments or the response of a call that has none. */
export type EmptyObject = Readonly<Record<string, never>>;

/** The body of a response with status 400 or above, and the last message of a stream that fails. */
export interface ErrorBody {
  readonly error: {
    /**
     * `login-needed`, `login-failed`, `read-only`, `too-many-requests`, or a code of StoreError, such as
     * `permission-denied`.
     */
    readonly code: string;
    readonly message: string;
    /** `unknown` if a write may have been applied. */
    readonly outcome?: 'unknown';
    /** Data that the call defines, such as the current value after a conflict. */
    readonly details?: unknown;
    readonly retryAfterMs?: number;
  };
}
