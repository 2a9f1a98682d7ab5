/**
 * The pages of docs/reference/api/ and their sections. A section lists exports (`open`) and members (`Store.lock`).
 * The types that these mention follow them, unless an earlier topic has them or some section lists them.
 */

export interface Page {
  /** File name without `.md`. */
  readonly name: string;
  /** The path of a low-level entry point's page, which stays out of the manual. */
  readonly file?: string;
  /** The entry point whose exports the sections list. `browser:connect` names an export of another entry point. */
  readonly entry: string;
  readonly sections: Readonly<Record<string, readonly string[]>>;
  /** Whether the page explains only what its sections list, and not the types that these mention. */
  readonly isBrief?: true;
  /** Whether the page links to the previous page's tables for the fields that both have. */
  readonly continuesPrevious?: true;
  /** Title of a last section, which lists the entry point's remaining exports with one line each. */
  readonly rest?: string;
}

/** Types that programs pass on without looking inside. Their fields are left out. */
export const OPAQUE: readonly string[] = ['client:Condition', 'client:Operation'];

export const PAGES: readonly Page[] = [
  {
    name: 'store',
    entry: 'client',
    sections: {
      'The store': ['Store'],
      Keys: ['Store.kv'],
      Transactions: ['Store.transact', 'index:Tx'],
      'Conditional transactions': ['Store.txn', 'index:Txn', 'index:when', 'index:op', 'Condition', 'Operation'],
      Watches: ['Store.watch'],
      Leases: ['Store.leases'],
    },
  },
  {
    name: 'recipes',
    entry: 'client',
    sections: {
      'Typed values': ['Store.value', 'index:Value', 'twoWay'],
      Locks: ['Store.lock', 'index:Fence'],
      Semaphores: ['Store.semaphore'],
      Barriers: ['Store.barrier'],
      Elections: ['Store.lead', 'Store.leader'],
      Queues: ['Store.queue', 'Store.queues', 'JobError'],
      Channels: ['Store.channel'],
      Schedules: ['Store.schedule', 'Store.scheduled', 'Store.schedules'],
      'Rate limits': ['Store.rateLimit'],
      Caches: ['Store.cache'],
      Memos: ['Store.memo'],
    },
  },
  {
    name: 'errors',
    entry: 'client',
    sections: { 'The error class': ['StoreError', 'ErrorKind', 'Outcome'] },
  },
  {
    name: 'open',
    entry: 'index',
    sections: {
      'Opening a member': ['open'],
      'In a bucket': ['BucketStoreOptions', 'BucketOptions'],
      'Without a disk': ['openStandalone'],
    },
  },
  {
    name: 'shared',
    entry: 'index',
    sections: { 'Sharing a directory': ['SharedOptions', 'SharedStore'] },
    continuesPrevious: true,
  },
  {
    name: 'keep-store',
    entry: 'index',
    sections: { "Keeping an application's store": ['keepStore', 'KeptStore', 'KeptTasks'] },
  },
  {
    name: 'member',
    entry: 'index',
    sections: {
      'The member': ['MemberStore', 'Member'],
      Metrics: ['MemberStore.metrics', 'MemberMetrics'],
    },
  },
  {
    name: 'cluster',
    entry: 'index',
    sections: {
      Membership: ['MemberStore.cluster', 'Cluster', 'MemberInfo'],
      Status: ['MemberStatus'],
      'Comparing the members': ['CheckStatus', 'CheckResult'],
    },
  },
  { name: 'auth', entry: 'index', sections: { 'Users and roles': ['MemberStore.auth', 'AuthOptions'] } },
  {
    name: 'backup',
    entry: 'index',
    sections: {
      'Continuous backup': ['BackupOptions', 'BackupStatus'],
      'Backup files': ['MemberStore.saveSnapshot'],
      Restoring: ['restore', 'inspectSnapshot'],
    },
  },
  {
    name: 'connect',
    entry: 'client',
    sections: { 'In Node.js': ['connect', 'ClientStore'], 'In a browser': ['browser:connect', 'browser:BrowserStore'] },
  },
  {
    name: 'client',
    entry: 'client',
    sections: {
      'The client': ['Client', 'ClientCallOptions'],
      Membership: ['Client.cluster'],
      Maintenance: ['Client.maintenance'],
      'Users and roles': ['Client.auth'],
      'Raw requests': ['Client.call', 'Client.stream'],
    },
    rest: 'Other exports',
  },
  { name: 'testing', entry: 'testing', sections: { 'Test stores': ['testStore', 'TestStore'] }, rest: 'Other exports' },
  {
    name: 'server',
    entry: 'index',
    sections: {
      'Running a server': [
        'parseConfig',
        'ConfigSources',
        'ConfigResult',
        'createLog',
        'LogOptions',
        'startServer',
        'ServerModules',
        'RunningServer',
      ],
    },
    isBrief: true,
    rest: 'Other exports',
  },
  {
    name: 'adapters',
    entry: 'express-session',
    sections: {
      'express-session': ['SessionStore'],
      '@fastify/session': ['fastify-session:SessionStore'],
      'express-rate-limit': ['express-rate-limit:RateLimitStore'],
      Keyv: ['keyv:KeyvStore'],
      unstorage: ['unstorage:storageDriver'],
      'Socket.IO': ['socket.io:createAdapter', 'socket.io:createEmitter'],
      'Web page': ['ui:expressPage', 'ui:fastifyPage'],
    },
  },
  {
    name: 'raft',
    file: 'packages/raft/API.md',
    entry: 'raft',
    sections: { 'The core': ['Raft', 'RaftConfig', 'InitialState', 'Ready', 'Entry', 'HardState', 'ProposeResult'] },
    isBrief: true,
    rest: 'Other exports',
  },
  {
    name: 'simulator',
    file: 'packages/simulator/API.md',
    entry: 'simulator',
    sections: {
      'Your own state machine': ['simulate', 'SimulateOptions', 'MachineUnderTest', 'Machine', 'Caller', 'Simulated'],
      "Quorate's clusters": ['run', 'RunOptions', 'RunResult'],
    },
    isBrief: true,
    rest: 'Other exports',
  },
  {
    name: 'proto',
    file: 'packages/proto/API.md',
    entry: 'proto',
    sections: { 'Codecs and methods': ['Codec', 'Method', 'Writer'] },
    isBrief: true,
    rest: 'Other exports',
  },
  {
    name: 'grpc',
    file: 'packages/grpc/API.md',
    entry: 'grpc',
    sections: { 'The server': ['GrpcServer', 'GrpcServerOptions', 'UnaryCall', 'StreamCall'] },
    isBrief: true,
    rest: 'Other exports',
  },
];
