/** Internal entry point: the web page's server and calls. */

export { checks } from './ui/common/arguments.js';
export { type BaseCallContext, type PageCallTable, stream, write } from './ui/common/call.js';
export { CallError, conflict } from './ui/common/errors.js';
export { BODY_BYTES_MAX } from './ui/http/handler.js';
export { expressPage, type PageOptions } from './ui/mount.js';
export { type PageServer, type PageServerOptions, startPageServer } from './ui/page-server.js';
export { CALLS } from './ui/tables.js';
export { startSample } from './ui/work/sample.js';
