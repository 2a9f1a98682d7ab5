/** Limits that the handshake and the member list share, so that the handshake can carry whatever the list stores. */

/** Maximum length of an address or URL: a 253-character DNS name, a colon and a port, plus headroom. */
export const ADDRESS_CHARS_MAX = 280;
/** Maximum size of the encoded member list, in a snapshot and in the response to a membership query. */
export const MEMBER_LIST_BYTES_MAX: number = 16 * 1024 * 1024;
