/** Says which test files belong to which run. Each list holds fragments of paths. costs.txt has the measurements behind the tiers. */
import { matches } from './files.js';

/** The files that `make test` leaves out. Any other file is in the first tier, where it can start no program that needs installing. */
const SECOND_TIER = [
  // These files start many processes, or install packages.
  ...['browser/', 'deploy/', 'every-call/', 'failover/', 'kubeadm/', 'package/', 'playground/', 'processes/']
    .concat('releases/failover-', 'releases/held-', 'releases/locks-', 'releases/queue-', 'releases/schedule-')
    .map((part) => `system-tests/test/${part}`),
  ...['backup/snapshot-command.', 'keys/', 'migrate/', 'program.', 'serve/dev.', 'serve/signals.'].map(
    (part) => `cli/test/${part}`,
  ),
  ...['example.', 'guide.'].map((part) => `api/test/${part}`),
  'library/test/sharing/takeover.',
  'server/test/foreign/',
  'simulator/test/seeds.',
  'tools/test/',
  // These files take more than ten seconds of CPU time each.
  ...['auth-run.', 'bootstrap.', 'faults.', 'identity-run.', 'machine.', 'memory-run.', 'recipes.', 'repair-run.'].map(
    (part) => `simulator/test/${part}`,
  ),
  ...['little-memory.', 'static-cluster.'].map((part) => `replica/test/member/${part}`),
  'replica/test/embedded/month.',
  'server/test/etcd/guards/permissions-at-members.',
  'store/test/write/scattered-deletion.',
  // These files run etcd or its tools.
  ...[
    'arguments/call-limits.',
    'contract.servers.',
    'corners.',
    'etcdctl.',
    'permissions.',
    'programs.',
    'store/descending.',
    'store/once-limits.',
    'tracing.',
  ]
    .concat(
      'recipes/lock-costs.',
      'recipes/lock-faults.',
      'recipes/queue/costs.',
      'recipes/queue/fleet.stores.',
      'recipes/queue/long-queues.stores.',
      'recipes/queue/operations.',
      'recipes/queue/transactions.',
      'recipes/rate-limit.',
      'recipes/schedule.',
    )
    .map((part) => `api/test/${part}`),
  ...['backup/etcd-move.', 'etcd-command/move-advice.'].map((part) => `cli/test/${part}`),
  ...['connection.', 'kv.', 'watch-links.', 'watch.'].map((part) => `client/test/${part}`),
  ...['caches.', 'rate-limit.', 'sessions.'].map((part) => `integrations/test/${part}`),
  'grpc/test/foreign-clients.',
  // These files run OpenSSL.
  ...['adapters/tls/chains.', 'adapters/tls/material.', 'member/peer-tls.'].map((part) => `replica/test/${part}`),
  'cli/test/certificates/',
  'client/test/tls.',
  'server/test/tls/tls.',
  // These files run Chromium, an S3 server, unshare, or the installer of the tools.
  'api/test/browser.',
  'archive/test/s3-server.',
  ...['disk/directory-lock.', 'disk/make-directory.', 'tcp/sockets.'].map((part) => `replica/test/adapters/${part}`),
  'server/test/run/data-directory.',
  'testkit/test/tools.',
];

/** The clusters of real processes that the first tier runs all the same: the key API with failover, TLS with users, and backup. */
const FIRST_TIER_CLUSTERS = ['failures.', 'secure-start.', 'backup-of-three.'].map(
  (part) => `system-tests/test/processes/${part}`,
);

/** The files that .ci/run leaves to `make test-all`, because two slow cores would need more than 30 minutes with them. */
export const LONGEST = [
  'package/applications.',
  ...['chart-pods.', 'chart-scaling.', 'machines.'].map((part) => `deploy/${part}`),
  'every-call/every-call.',
  'foreign/clients.',
  ...['cluster.', 'frame.', 'keys.', 'playground.', 'users.'].map((part) => `system-tests/test/browser/${part}`),
  ...['careless-client.', 'member-differs.', 'operators-year.'].map((part) => `processes/${part}`),
  'processes/upgrades-from-previous.',
  'member/little-memory.',
  ...['machine.', 'memory-run.', 'seeds.'].map((part) => `simulator/test/${part}`),
];

/** The files that also run on Node.js 24. */
export const NODE_24 = [
  'tls',
  'certificate',
  'secure-',
  'cli/test/program',
  'test/keys/',
  'test/backup/',
  'test/users/',
  'releases/locks-',
  'releases/released-files.',
  'serve/dev',
  'installed',
  'idle-memory',
];

/** The files that CI runs on macOS and Windows. They need no shell, no /proc and no handler of a signal. */
export const PORTABLE = [
  'packages/common/',
  'packages/raft/',
  'packages/proto/',
  'packages/store/',
  ...['core/', 'wal/', 'wire/', 'virtual/'].map((part) => `replica/test/${part}`),
  ...['faults.', 'history.', 'machine.'].map((part) => `simulator/test/${part}`),
  // These tests use real files, sockets and processes.
  ...['member.', 'joining.', 'released-data.'].map((part) => `replica/test/member/${part}`),
  'replica/test/adapters/system/system.',
  'server/test/http-api/http-api.',
  'server/test/etcd/services.',
  'client/test/kv.',
  'api/test/contract.',
  ...['adapters/disk/disk.', 'adapters/disk/desktop.', 'adapters/tcp/listen.'].map((part) => `replica/test/${part}`),
  ...['keys/start-command.', 'serve/dev-port.'].map((part) => `cli/test/${part}`),
  ...['package/first-day.', 'releases/held-directory.'].map((part) => `system-tests/test/${part}`),
];

/** The files that share their process with no other. */
export const ALONE = [
  // These tests measure the sockets, warnings or memory of their whole process.
  'client/test/connection.',
  'grpc/test/abuse.',
  'test/member/arguments.',
  // These files mock timers or Node.js functions, which would disturb members and clients that other test files have started.
  'client/test/lease-terms.',
  'client/test/watch.',
  '/other-systems.',
  '/hung-disk.',
  'test/member/process.',
  '/deploy/',
  // These files shorten the pages of every worker in their process.
  'recipes/queue/long-queues.',
  // This file has a `before` hook at its top level, whose failure would fail the other files too.
  'migrate/revisions.',
];

/** The files that run one after another in one process. Chromium may raise its own priority, and several browsers starve the members. */
export const IN_TURN = ['system-tests/test/browser/'];

export function isFirstTier(file: string): boolean {
  return matches(file, FIRST_TIER_CLUSTERS) || !matches(file, SECOND_TIER);
}

/** Returns the fragments of these lists that match none of the files. */
export function staleFragments(files: readonly string[]): string[] {
  const fragments = [...SECOND_TIER, ...FIRST_TIER_CLUSTERS, ...LONGEST, ...NODE_24, ...PORTABLE, ...ALONE, ...IN_TURN];
  return fragments.filter((fragment) => !files.some((file) => matches(file, [fragment])));
}
