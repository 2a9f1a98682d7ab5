/** `@quorate/api/arguments`: argument validation, exported for clients that use their own error class. */
export * from './kinds.js';
export * from './selection.js';
