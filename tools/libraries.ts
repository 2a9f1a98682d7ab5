/**
 * A library that the npm package `quorate` exports. Examples: `quorate` itself, `quorate/client` and `quorate/raft`.
 */
export interface Library {
  /** Name of the entry point. `index` is the package's main entry. */
  readonly name: string;
  /** Path of the compiled module, relative to packages/. */
  readonly module: string;
}

/** The only list of the package's entry points. */
export const LIBRARIES: readonly Library[] = [
  { name: 'index', module: 'library/dist/src/index.js' },
  { name: 'testing', module: 'member/dist/src/test-store.js' },
  { name: 'ui', module: 'server/dist/src/ui/mount.js' },
  // Browser bundlers use this entry point instead of the Node.js client.
  { name: 'browser', module: 'client/dist/src/browser/index.js' },
  ...['client', 'raft', 'simulator', 'proto', 'grpc'].map((name) => ({ name, module: `${name}/dist/src/index.js` })),
  ...['express-session', 'fastify-session', 'express-rate-limit', 'keyv', 'unstorage', 'socket.io'].map((name) => ({
    name,
    module: `adapters/dist/src/${name}.js`,
  })),
];
