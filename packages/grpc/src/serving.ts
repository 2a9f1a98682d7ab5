/** The exports that only Quorate's own server and command line need. Users cannot import this module. */

export { COSTLY_BYTES, EventLoopBudget, eventLoopBudget } from './common/event-loop-budget.js';
export type { Accountant, ClaimedHead } from './common/reservations.js';
export type { HttpHandler, HttpStream } from './http2/http-stream.js';
