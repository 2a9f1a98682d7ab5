/** What the member and the client need to check their arguments. */
export * from './checks.js';
export { Dialect } from './dialect.js';
export * from './selection.js';
export * from './values.js';
