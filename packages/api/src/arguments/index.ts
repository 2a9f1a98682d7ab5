/** The argument validation that the member and the client share. */
export * from './checks.js';
export { Dialect } from './dialect.js';
export * from './selection.js';
export * from './values.js';
