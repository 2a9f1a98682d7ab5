/** Tests the configuration, errors and warnings that quorate-etcd derives from its flags and environment variables. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { TXN_OPERATIONS_CEILING } from '@quorate/server/config';
import { TXN_OPERATIONS_MAX } from '@quorate/state-machine';
import { readArguments } from '../../src/etcd-command/arguments.js';
import { runEtcdCommand } from '../../src/etcd-command/command.js';
import { etcdFlags, variableOf } from '../../src/etcd-command/flags.js';
import { type EtcdCommandPlan, planServer } from '../../src/etcd-command/plan.js';
import { haveSameAddresses } from '../../src/etcd-command/same-addresses.js';

type Env = Readonly<Record<string, string>>;

function values(line: string, env: Env = {}): Readonly<Record<string, string>> {
  const read = readArguments(line.split(' ').filter(Boolean), env);
  assert.equal(read.kind, 'values', JSON.stringify(read));
  return read.kind === 'values' ? Object.fromEntries(read.values) : {};
}

function wrong(line: string, env: Env = {}): string {
  const read = readArguments(line.split(' ').filter(Boolean), env);
  return read.kind === 'wrong' ? read.errors.join('\n') : `not wrong: ${JSON.stringify(read)}`;
}

function plan(line: string, env: Env = {}, hasData = false): EtcdCommandPlan {
  const read = readArguments(line.split(' ').filter(Boolean), env);
  assert.ok(read.kind === 'values', JSON.stringify(read));
  return planServer(read.values, () => hasData, env);
}

function planned(line: string, env: Env = {}): Extract<EtcdCommandPlan, { ok: true }> {
  const made = plan(line, env);
  assert.ok(made.ok, JSON.stringify(made));
  return made;
}

function refused(line: string, env: Env = {}, hasData = false): string {
  const made = plan(line, env, hasData);
  return made.ok ? 'not refused' : made.errors.join('\n');
}

describe('quorate-etcd argument parsing', () => {
  for (const [line, expected] of [
    ['--name a', { name: 'a' }],
    ['-name a', { name: 'a' }],
    ['--name=a', { name: 'a' }],
    ['-name=a', { name: 'a' }],
    ['--name= --data-dir d', { name: '', 'data-dir': 'd' }],
    ['--name a --name b', { name: 'b' }],
    ['--initial-cluster a=http://x:1,b=http://y:1', { 'initial-cluster': 'a=http://x:1,b=http://y:1' }],
    ['--force-new-cluster --name a', { 'force-new-cluster': 'true', name: 'a' }],
    ['--pre-vote=false', { 'pre-vote': 'false' }],
    ['--quota-backend-bytes -1', { 'quota-backend-bytes': '-1' }],
    ['--', {}],
  ] as const) {
    it(`the parser accepts "${line}"`, () => assert.deepEqual(values(line), expected));
  }

  for (const [line, expected] of [
    ['--data-dri a', 'flag provided but not defined: -data-dri; did you mean --data-dir?'],
    ['--name', 'flag needs an argument: -name'],
    ['serve', '"serve" is not a valid flag'],
    ['--pre-vote false', '"false" is not a valid flag'],
    ['---name a', 'bad flag syntax: ---name'],
    ['-- a', '"a" is not a valid flag'],
    ['--heartbeat-interval 1s', 'invalid value "1s" for flag -heartbeat-interval: parse error'],
    ['--max-txn-ops -1', 'invalid value "-1" for flag -max-txn-ops: parse error'],
    ['--force-new-cluster=maybe', 'invalid value "maybe" for flag -force-new-cluster: parse error'],
    ['--grpc-keepalive-timeout 20', 'invalid value "20" for flag -grpc-keepalive-timeout: parse error'],
  ] as const) {
    it(`the parser rejects "${line}"`, () => assert.equal(wrong(line), expected));
  }

  it('the parser prefers flags over environment variables and warns about unknown variables', () => {
    const env = {
      ETCD_NAME: 'a',
      ETCD_DATA_DIR: 'd',
      ETCD_WAL_DIR: '',
      ETCD_NONSENSE: '1',
      ETCDCTL_API: '3',
      PATH: '/',
    };
    const read = readArguments(['--name', 'b'], env);
    assert.ok(read.kind === 'values');
    assert.deepEqual(Object.fromEntries(read.values), { name: 'b', 'data-dir': 'd' });
    assert.deepEqual(read.warnings, [
      'ETCD_NAME is shadowed by the flag --name',
      'unrecognized environment variable ETCD_NONSENSE',
    ]);
    const bitnami = readArguments([], { ETCD_ROOT_PASSWORD: 'a secret' });
    assert.ok(bitnami.kind === 'values');
    assert.match(bitnami.warnings.join(), /ETCD_ROOT_PASSWORD: authentication is off.*auth enable/);
    assert.match(
      wrong('', { ETCD_ELECTION_TIMEOUT: 'long' }),
      /ETCD_ELECTION_TIMEOUT has an invalid value; allowed: a non-negative integer/,
    );
  });

  it('the parser maps each flag to a unique environment variable', () => {
    const variables = etcdFlags.map(({ name }) => variableOf(name));
    assert.equal(new Set(variables).size, variables.length);
  });
});

describe('etcd flag translation', () => {
  it('the default settings match those of etcd', () => {
    const { config, etcdOptions, warnings } = planned('');
    assert.deepEqual(warnings, []);
    assert.equal(config.serverAddress, 'localhost:2379');
    assert.equal(config.raftAddress, 'localhost:2380');
    assert.equal(config.raftStoreDir, 'default.etcd');
    assert.equal(config.raftNodeId, 'default');
    assert.deepEqual([config.heartbeatIntervalMs, config.electionTimeoutMs, config.raftTimeoutMs], [100, 1000, 7000]);
    assert.deepEqual(etcdOptions.settings, {
      txnOperationsMax: 128,
      requestBytesMax: 1_572_864,
      isStrict: true,
      hasEtcdSnapshots: true,
      progressIntervalMs: 600_000,
    });
    assert.deepEqual(etcdOptions.member, {
      clientUrls: ['http://localhost:2379'],
      cluster: {
        token: 'etcd-cluster',
        members: [{ name: 'default', peerUrls: ['http://localhost:2380'] }],
        state: 'new',
      },
      forceNewCluster: false,
      learnersMax: 1,
      quotaBytes: 0,
      historyMode: 'periodic',
    });
  });

  it('the flags of a typical systemd unit are translated into server settings', () => {
    const line = `--name infra1 --data-dir /var/lib/etcd --listen-peer-urls http://10.0.1.10:2380,http://127.0.0.1:7001
      --listen-client-urls http://10.0.1.10:2379,http://127.0.0.1:2379 --advertise-client-urls http://10.0.1.10:2379
      --initial-advertise-peer-urls http://10.0.1.10:2380 --listen-metrics-urls http://0.0.0.0:2381
      --initial-cluster infra1=http://10.0.1.10:2380,infra2=http://infra2.example:2380
      --initial-cluster-state existing --initial-cluster-token t1 --quota-backend-bytes=8589934592
      --auto-compaction-retention 5m --max-txn-ops 1024 --max-learners 2 --log-level warn --log-format console
      --watch-progress-notify-interval 5s`;
    const { config, etcdOptions, warnings } = planned(line.replaceAll('\n', ' '));
    assert.deepEqual(warnings, []);
    assert.equal(config.serverAddress, '10.0.1.10:2379');
    assert.equal(config.advertiseAddress, '10.0.1.10:2379');
    assert.equal(config.raftAddress, '10.0.1.10:2380');
    assert.deepEqual([config.logLevel, config.logFormat], ['warn', 'text']);
    assert.deepEqual(etcdOptions.clientAddresses, ['127.0.0.1:2379']);
    assert.deepEqual(etcdOptions.peerAddresses, ['127.0.0.1:7001']);
    assert.deepEqual(etcdOptions.metricsAddresses, ['0.0.0.0:2381']);
    assert.deepEqual(etcdOptions.settings, {
      txnOperationsMax: 1024,
      requestBytesMax: 1_572_864,
      isStrict: true,
      hasEtcdSnapshots: true,
      progressIntervalMs: 5000,
    });
    assert.equal(etcdOptions.member.quotaBytes, 8_589_934_592);
    assert.equal(etcdOptions.member.historyRetentionMs, 300_000);
    assert.equal(etcdOptions.member.learnersMax, 2);
    assert.deepEqual(etcdOptions.member.cluster, {
      token: 't1',
      members: [
        { name: 'infra1', peerUrls: ['http://10.0.1.10:2380'] },
        { name: 'infra2', peerUrls: ['http://infra2.example:2380'] },
      ],
      state: 'existing',
    });
  });

  for (const [line, expected] of [
    ['--auto-compaction-retention 0', { historyMode: 'off' }],
    ['--auto-compaction-retention 8', { historyMode: 'periodic', historyRetentionMs: 28_800_000 }],
    ['--auto-compaction-retention 30m', { historyMode: 'periodic', historyRetentionMs: 1_800_000 }],
    [
      '--auto-compaction-mode revision --auto-compaction-retention 1000',
      { historyMode: 'revision', historyRetentionRevisions: 1000 },
    ],
  ] as const) {
    it(`"${line}" configures history retention without a size limit`, () => {
      const { historyMode, historyRetentionMs, historyRetentionRevisions, historyBytesMax } =
        planned(line).etcdOptions.member;
      const made = { historyMode, historyRetentionMs, historyRetentionRevisions, historyBytesMax };
      assert.deepEqual(JSON.parse(JSON.stringify(made)), { ...expected, historyBytesMax: Number.MAX_SAFE_INTEGER });
    });
  }

  it('quorate-etcd accepts several peer URLs for one member and sorts them alphabetically', () => {
    const urls = 'http://b:1,http://a:1/';
    const line = `--initial-advertise-peer-urls ${urls} --initial-cluster default=http://b:1,default=http://a:1`;
    const { config, etcdOptions } = planned(line);
    assert.deepEqual(etcdOptions.member.cluster?.members, [
      { name: 'default', peerUrls: ['http://a:1', 'http://b:1'] },
    ]);
    assert.equal(config.raftAdvertiseAddress, 'a:1');
  });

  for (const [line, expected] of [
    ['--listen-client-urls http://10.0.0.1:1', /--advertise-client-urls is required when --listen-client-urls is set/],
    ['--listen-peer-urls http://example.com:1', /expected IP in URL for binding \(http:\/\/example.com:1\)/],
    [
      '--listen-peer-urls https://10.0.0.1:1',
      /^TLS key\/cert \(--peer-cert-file, --peer-key-file\) must be provided for peer url https:\/\/10.0.0.1:1$/,
    ],
    ['--tls-min-version TLS1.3 --tls-max-version TLS1.2', /--tls-min-version is greater than --tls-max-version/],
    ['--tls-min-version TLS1.1', /unexpected TLS version "TLS1.1"/],
    ['--peer-cert-allowed-cn a --peer-cert-allowed-hostname b', /are mutually exclusive/],
    ['--listen-peer-urls unix://a', /unix sockets are not supported/],
    ['--advertise-client-urls 10.0.0.1:1', /is not a URL of the form/],
    ['--initial-cluster a=http://x:1', /couldn't find local name "default" in the initial cluster configuration/],
    ['--initial-cluster default=http://x:1', /--initial-cluster has default=http:\/\/x:1 but missing from/],
    ['--initial-cluster nonsense', /is not of the form name=http/],
    ['--initial-cluster default=http://localhost:2380,b=http://localhost:2380', /duplicate URLs/],
    ['--initial-cluster-state running', /invalid value "running" for flag -initial-cluster-state/],
    [
      '--heartbeat-interval 300',
      /--election-timeout\[1s\] should be at least as 5 times as --heartbeat-interval\[300ms\]/,
    ],
    ['--election-timeout 60000', /is too long/],
    ['--auto-compaction-mode daily', /unknown auto-compaction-mode/],
    ['--auto-compaction-retention daily', /error parsing CompactionRetention/],
    ['--max-txn-ops 16385', /^--max-txn-ops=16385 is too large: the maximum is 16384$/],
    ['--log-level loud', /unrecognized log level/],
    ['--unsafe-no-fsync', /--unsafe-no-fsync=true is refused/],
    ['--auth-token jwt', /invalid --auth-token: expected simple, or jwt,sign-method=/],
    ['--discovery-srv example.com', /--discovery-srv=example.com is refused/],
  ] as const) {
    it(`quorate-etcd rejects "${line}"`, () => assert.match(refused(line), expected));
  }

  it('quorate-etcd applies --strict-reconfig-check and QUORATE_CLUSTER_VERSION_MAX', () => {
    const { config, etcdOptions } = planned('--strict-reconfig-check=false', { QUORATE_CLUSTER_VERSION_MAX: '9' });
    assert.deepEqual([etcdOptions.settings.isStrict, config.clusterVersionMax], [false, 9]);
    assert.equal(planned('').etcdOptions.settings.isStrict, true);
  });

  it("quorate-etcd accepts --max-txn-ops values up to the store's maximum", () => {
    assert.equal(TXN_OPERATIONS_CEILING, TXN_OPERATIONS_MAX);
    assert.equal(planned('--max-txn-ops 16384').etcdOptions.settings.txnOperationsMax, TXN_OPERATIONS_MAX);
  });

  it('a member that already has data does not need to be listed in --initial-cluster', () => {
    assert.equal(refused('--initial-cluster a=http://x:1', {}, true), 'not refused');
  });

  it("quorate-etcd warns about ignored flags unless they are set to etcd's default", () => {
    const line = '--enable-v2 --max-wals 9 --pre-vote=true --unsafe-no-fsync=false --cert-file= --snapshot-count 10000';
    assert.deepEqual(planned(line).warnings, [
      '--max-wals=9 is ignored: the log is removed after a snapshot',
      '--enable-v2=true is ignored: the v2 API is not served',
      '--snapshot-count=10000: snapshots depend on bytes here: used as 10240000 bytes of log, 1 KiB per entry',
    ]);
    assert.match(planned('--force-new-cluster').warnings.join(), /all other members are removed for good/);
  });
});

async function run(...argv: string[]): Promise<{ code: number; out: string; err: string }> {
  let [out, err] = ['', ''];
  const io = { env: {}, out: (text: string) => void (out += text), err: (text: string) => void (err += text) };
  const code = await runEtcdCommand(argv, io, () => Promise.reject(new Error('nothing is to be started')));
  return { code, out, err };
}

describe('the quorate-etcd command', () => {
  it('--version prints version information, and -h lists every flag', async () => {
    const version = await run('--version');
    assert.equal(version.code, 0);
    assert.match(version.out, /^etcd Version: \d+\.\d+\.\d+\nQuorate Version: /);
    const help = await run('-h');
    assert.equal(help.code, 0);
    for (const { name } of etcdFlags) assert.ok(help.out.includes(`  --${name} '`), name);
  });

  it('the exit code is 2 for an unknown flag and 1 for an unsupported flag', async () => {
    assert.equal((await run('--nonsense')).code, 2);
    const { code, err } = await run('--unsafe-no-fsync');
    assert.equal(code, 1);
    assert.match(err, /^quorate-etcd: --unsafe-no-fsync=true is refused: /);
  });
});

describe('peer URL validation', () => {
  const hosts: Readonly<Record<string, readonly string[]>> = {
    a: ['10.0.0.1', 'fd00::1'],
    b: ['10.0.0.2'],
    '10.0.0.1': ['10.0.0.1'],
    'fd00::1': ['fd00::1'],
    '10.0.0.2': ['10.0.0.2'],
  };
  const resolve = (host: string): Promise<readonly string[]> => Promise.resolve(hosts[host] ?? []);

  it('two host names match if they resolve to the same addresses', async () => {
    for (const [listed, advertised, expected] of [
      ['http://a:1', 'http://10.0.0.1:1', true],
      ['http://a:1', 'http://[fd00::1]:1', true],
      ['http://a:1,http://b:2', 'http://10.0.0.2:2,http://10.0.0.1:1', true],
      ['http://a:1', 'http://10.0.0.2:1', false],
      ['http://a:1', 'http://10.0.0.1:2', false],
      ['http://a:1,http://a:1', 'http://10.0.0.1:1', false],
      ['http://nobody:1', 'http://10.0.0.1:1', false],
    ] as const) {
      const same = await haveSameAddresses(listed.split(','), advertised.split(','), resolve);
      assert.equal(same, expected, `${listed} ${advertised}`);
    }
  });

  it('a DNS check is required if the advertised host name differs from the name in --initial-cluster', async () => {
    const line = '--initial-advertise-peer-urls http://127.0.0.1:1 --initial-cluster default=http://localhost:1';
    assert.deepEqual(planned(line).urlMismatch?.listed, ['http://localhost:1']);
    assert.equal(planned('--initial-cluster default=http://localhost:2380').urlMismatch, undefined);
  });
});

it('advertising port 0 is allowed for client URLs but not for peer URLs', () => {
  const line = '--listen-client-urls http://127.0.0.1:0 --advertise-client-urls http://127.0.0.1:0';
  assert.equal(planned(line).config.advertiseAddress, '');
  assert.match(refused('--initial-advertise-peer-urls http://127.0.0.1:0'), /port 0 cannot be advertised/);
});

it('cross-origin requests are allowed only for origins listed in --cors', () => {
  assert.deepEqual(planned('').config.origins, []);
  assert.deepEqual(planned('--cors=*').config.origins, ['*']);
  assert.deepEqual(planned('--cors http://a:1,https://b/').config.origins, ['http://a:1', 'https://b']);
  assert.match(refused('--cors a'), /--cors=a .* allowed: \* for all, or origins/);
});

it('a member name with control characters is rejected unless the member already has data', () => {
  const env = { ETCD_NAME: 'a\x1b[31mb' };
  assert.match(refused('', env), /--name is "a\\u001b\[31mb": a member's name must not contain control characters/);
  assert.ok(plan('', env, true).ok);
});

it("quoted values from a Docker env file are rejected on a member's first start", () => {
  const env = { ETCD_DATA_DIR: '"/data"', ETCD_NAME: 'a\r' };
  const errors = refused('', env);
  assert.match(errors, /--data-dir is "\\"\/data\\""; did you mean "\/data"\?/);
  assert.match(errors, /--name is "a\\r"/);
  assert.ok(plan('', env, true).ok);
});

describe('QUORATE_USER_LEASES_MAX', () => {
  it('quorate-etcd reads the setting from the environment', () => {
    assert.equal(planned('', { QUORATE_USER_LEASES_MAX: '7' }).config.userLeasesMax, 7);
    assert.match(refused('', { QUORATE_USER_LEASES_MAX: 'many' }), /QUORATE_USER_LEASES_MAX .* allowed: /);
  });
});

describe('unsupported security settings', () => {
  it('quorate-etcd rejects a setting if ignoring it would leave the member unprotected', () => {
    for (const name of ['QUORATE_ROOT_PASSWORD', 'QUORATE_ROOT_PASSWORD_FILE', 'QUORATE_ROOT_CERTIFICATE']) {
      assert.match(refused('', { [name]: 'true' }), new RegExp(`^${name} is supported only by .*auth enable`));
    }
    assert.ok(plan('', { QUORATE_ROOT_CERTIFICATE: 'false' }).ok);
  });

  it('quorate-etcd only warns about settings for the peer port', () => {
    for (const name of ['QUORATE_JOIN_TOKEN', 'QUORATE_JOIN_TOKEN_FILE']) {
      assert.match(planned('', { [name]: 'sixteen-characters' }).warnings.join(), new RegExp(`${name} is ignored: `));
    }
  });
});

describe('QUORATE_AWAIT_DISK', () => {
  it('quorate-etcd reads the setting from the environment', () => {
    assert.equal(planned('').config.awaitDisk, 'brief');
    assert.equal(planned('', { QUORATE_AWAIT_DISK: 'never' }).config.awaitDisk, 'never');
    assert.match(refused('', { QUORATE_AWAIT_DISK: 'often' }), /QUORATE_AWAIT_DISK .* allowed: .*brief.*never/);
  });
});
