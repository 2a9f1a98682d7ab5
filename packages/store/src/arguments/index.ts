/** The argument validation that the member and the client share. */

export { CALL_OPTION_CHECKS } from './call-options.js';
export * from './checks.js';
export { type KeySpan, overlaps, spanOf } from './key-order.js';
export * from './selection.js';
export { checks } from './store-checks.js';
export * from './values.js';
