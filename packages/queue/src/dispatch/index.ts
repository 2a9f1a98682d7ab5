/** The dispatcher, which members run for the workers of their clients. */

export { Backlog } from './backlog.js';
export { Dispatcher, dispatchLocally } from './dispatcher.js';
