/** The exports that only Quorate's own server and command line need. Users cannot import this module. */

export { TooManyPartsError } from './common/limits.js';
export { endOfString, excessOf } from './json/depth.js';
export { type JsonPart, jsonPartLength } from './json/text.js';
