/** What Quorate's own server and command line need beyond the public API. Users cannot import this module. */

export { TooManyPartsError } from './common/limits.js';
export { endOfString, excessOf } from './json/depth.js';
export { type JsonPart, jsonPartLength } from './json/text.js';
