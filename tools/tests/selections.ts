/** Selects test files for other systems, and for processes of their own. Each list holds fragments of paths. */
import { matches } from './files.js';

/** The slow tests of code that depends on the version of Node.js. CI runs them on each supported version. */
export const NODE_INTERNALS = [
  // These tests cover TLS, the handles of sockets, and the buffer pool.
  'tls',
  'certificate',
  'secure-cluster.',
  'io/test/disk/',
  'io/test/system/',
  'io/test/passwords/',
  'transport/test/tcp/',
  'server/test/http/',
  'client/test/http2.',
  'auth/audit-memory.',
  // This test covers the heap that proxies take.
  'codecs/long-list.',
  // These tests cover AsyncLocalStorage and diagnostics channels.
  'api/test/contract.members.',
  'api/test/tracing.',
  // These tests cover V8's memory, flags and heap statistics, and worker threads.
  'auth/token-map.',
  'keyspace/sorted-keys-memory.',
  'recipes/channel-volume.',
  'library/test/v8-flags.',
  'runtime/early-optimization.',
  'server/test/etcd/metrics.',
  'test/users/',
  // These tests start whole servers.
  'failures/three-calls.',
  'library/test/start-server.',
  // These tests cover the loading of modules, and the streams and compression of files.
  'package/first-day.',
  'cli/test/program',
  'serve/dev',
  'backup/backups.',
  'releases/newest-files.',
];

/** The files that CI runs on macOS and Windows. They need no shell, no /proc and no handler of a signal. */
export const PORTABLE = [
  'packages/common/',
  'packages/raft/',
  'packages/proto/',
  'packages/state-machine/',
  'packages/wal/',
  'packages/replica/',
  'io/test/ownership/',
  'io/test/virtual/',
  'transport/test/wire/',
  'transport/test/virtual/',
  ...['faults.', 'history.', 'machine.'].map((part) => `simulator/test/${part}`),
  // These tests use real files, sockets and processes.
  ...['member.', 'joining.', 'released-data.'].map((part) => `member/test/member/${part}`),
  'io/test/system/system.',
  'server/test/http-api/http-api.',
  'server/test/etcd/services.',
  'client/test/kv.',
  'api/test/contract.',
  'io/test/disk/disk.',
  'io/test/disk/desktop.',
  'transport/test/tcp/listen.',
  ...['keys/start-command.', 'serve/dev-port.'].map((part) => `cli/test/${part}`),
  ...['package/first-day.', 'releases/held-directory.'].map((part) => `system-tests/test/${part}`),
];

/** The files that share their process with no other. */
export const ALONE = [
  // These tests measure the sockets, warnings or memory of their whole process.
  'api/test/leaks.',
  'client/test/connection.',
  'recipes/channel-volume.',
  'grpc/test/abuse.',
  'test/member/arguments.',
  'adapters/test/socket.io/',
  'system-tests/test/endings/',
  'library/test/keep-store.',
  // These files mock timers or Node.js functions, which would disturb members and clients that other test files have
  // started.
  'client/test/lease-terms.',
  'client/test/outage-warning.',
  'client/test/watch.',
  'library/test/v8-flags.',
  '/other-systems.',
  '/hung-disk.',
  '/stale-names.',
  'examples/webhooks.',
  'test/member/process.',
  '/deploy/',
  // These files shorten the pages of every worker in their process.
  'recipes/queue/long-queues.',
  // These files have a `before` hook at their top level, whose failure would fail the other files too.
  'tools/test/first-commands.',
  'migrate/revisions.',
];

/**
 * The files that run one after another in one process. Chromium may raise its own priority, and several browsers starve
 * the members.
 */
export const IN_TURN = ['system-tests/test/browser/'];

/** Returns the fragments of these lists that match none of the files. */
export function staleFragments(files: readonly string[]): string[] {
  const fragments = [...NODE_INTERNALS, ...PORTABLE, ...ALONE, ...IN_TURN];
  return fragments.filter((fragment) => !files.some((file) => matches(file, [fragment])));
}
