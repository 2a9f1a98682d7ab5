/** The variables that are named after the flags: alone, beside their second names, and as the defaults of the image. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { parseConfig, parseSettings, withSettingsFile } from '../../src/config/parse.js';
import { configJson, configTable } from '../../src/config/print.js';
import type { ConfigSources } from '../../src/config/sources.js';

const DOCKERFILE = readFileSync(new URL('../../../../../deploy/Dockerfile', import.meta.url), 'utf8');
const IMAGE = Object.fromEntries(
  [...DOCKERFILE.matchAll(/^(?:ENV)? +(QUORATE_\w+)=(\S+)/gm)].map(([, name = '', text]) => [name, text]),
);
const ALONE = { raftNodeId: 'a', raftStoreDir: 'dir', serverAddress: 'a:1' };
const NAMES = [
  ['QUORATE_NAME', 'SERVICE_RAFT_NODE_ID', 'a'],
  ['QUORATE_DATA_DIR', 'SERVICE_RAFT_STORE_DIR', 'dir'],
  ['QUORATE_LISTEN', 'SERVER_ADDRESS', ':1'],
  ['QUORATE_PEER_LISTEN', 'SERVICE_RAFT_ADDR', ':2'],
  ['QUORATE_ADVERTISE', 'QUORATE_ADVERTISE', 'outside:1'],
  ['QUORATE_PEER_ADVERTISE', 'QUORATE_PEER_ADVERTISE', 'a:2'],
  ['QUORATE_JOIN', 'SERVICE_RAFT_JOIN_ADDR', 'b:1,c:1'],
  ['QUORATE_BOOTSTRAP', 'SERVICE_RAFT_LEADER', 'false'],
  ['QUORATE_BOOTSTRAP_EXPECT', 'QUORATE_BOOTSTRAP_EXPECT', '3'],
  ['QUORATE_QUOTA', 'QUORATE_QUOTA', '5MB'],
] as const;
const PLAIN = Object.fromEntries(NAMES.map(([plain, , text]) => [plain, text]));
const SECOND = Object.fromEntries(NAMES.map(([, second, text]) => [second, text]));

type Given = Partial<ConfigSources> & { readonly file?: ConfigSources['env']; readonly live?: string };

function sourcesOf({ file = {}, live, ...rest }: Given): ConfigSources {
  const lines = Object.entries(file).map((pair) => pair.join('='));
  // The made-up hosts of these tests are not loopback addresses.
  const flags = { trustedNetwork: 'true', ...rest.flags };
  return { env: {}, readFile: (path) => (path === 'live' ? live : lines.join('\n')), ...rest, flags };
}

function accepted(given: Given) {
  const result = parseConfig(sourcesOf(given));
  assert.ok(result.ok, JSON.stringify(result));
  return result;
}

test('both names of a setting produce the same configuration without warnings', () => {
  for (const source of ['env', 'file']) {
    const second = accepted({ [source]: SECOND });
    for (const variables of [PLAIN, { ...PLAIN, ...SECOND }]) {
      const { config, entries, warnings } = accepted({ [source]: variables });
      assert.deepEqual([config, configJson(entries), warnings], [second.config, configJson(second.entries), []]);
    }
    assert.equal(parseSettings(sourcesOf({ [source]: PLAIN }), ['raftStoreDir']).config.raftStoreDir, 'dir');
  }
});

function errorsOf(given: Given): string {
  const result = parseConfig(sourcesOf(given));
  return result.ok ? '' : result.errors.join('\n');
}

test('two names with different values are refused, unless a flag gives the setting', () => {
  const other = { QUORATE_NAME: 'production' };
  for (const given of [
    { env: { ...SECOND, ...other } },
    { file: { ...SECOND, ...other } },
    { env: other, file: SECOND },
    { env: SECOND, file: other },
    { env: { ...SECOND, QUORATE_SETTINGS_FILE: 'live' }, live: 'QUORATE_NAME=production' },
  ]) {
    assert.match(errorsOf(given), /^QUORATE_NAME \(.*\) and SERVICE_RAFT_NODE_ID \(.*\) are one setting, but differ/);
    assert.equal(accepted({ ...given, flags: { raftNodeId: 'b' } }).config.raftNodeId, 'b');
  }
  const { errors } = parseSettings(sourcesOf({ env: { QUORATE_DATA_DIR: 'other' }, file: SECOND }), ['raftStoreDir']);
  assert.match(errors.join(), /are one setting/);
});

test('the settings file overrides the environment, and an empty value there restores the default', () => {
  const env = { ...SECOND, QUORATE_SETTINGS_FILE: 'live' };
  const { config } = accepted({ env, live: 'QUORATE_QUOTA=7MB' });
  assert.equal(config.quotaBytes, 7e6);
  assert.equal(accepted({ env, live: 'QUORATE_QUOTA=' }).config.quotaBytes, undefined);
  const forEtcd = withSettingsFile(config, () => 'QUORATE_QUOTA=8MB');
  assert.equal(forEtcd.ok && forEtcd.config.quotaBytes, 8e6);
});

test('QUORATE_BOOTSTRAP is refused beside --join or SERVICE_RAFT_JOIN_ADDR', () => {
  const [flags, env] = [{ ...ALONE, raftAddress: 'a:2' }, { QUORATE_BOOTSTRAP: 'true' }];
  for (const given of [
    { flags: { ...flags, raftJoinAddresses: 'b:1' } },
    { file: { SERVICE_RAFT_JOIN_ADDR: 'b:1' } },
  ]) {
    assert.match(errorsOf({ flags, env, ...given }), /QUORATE_BOOTSTRAP cannot be combined with --join/);
  }
  assert.equal(accepted({ flags, env: { ...env, QUORATE_JOIN: 'b:1' } }).config.raftLeader, true);
});

test("QUORATE_DATA_DIR is rejected if it would abandon existing data in the Docker image's default directory", () => {
  const env = { ...IMAGE, QUORATE_DATA_DIR: '/data', SERVICE_RAFT_NODE_ID: 'a' };
  const memberIn = (dir: string) => (dir === '/data/member' ? env.SERVICE_RAFT_NODE_ID : undefined);
  const result = parseConfig(sourcesOf({ env, memberIn }));
  assert.match(result.ok ? '' : result.errors.join(), /this member already has data in \/data\/member/);
  for (const given of [
    { memberIn: () => undefined },
    { memberIn: () => 'a' },
    { flags: { raftStoreDir: '/data' } },
    { flags: { raftNodeId: 'b' } },
  ]) {
    assert.equal(accepted({ env, memberIn, ...given }).config.raftStoreDir, '/data', JSON.stringify(given));
  }
});

test('--print-config shows a setting under its QUORATE_ name', () => {
  assert.match(configTable(accepted({ env: SECOND }).entries), /^QUORATE_DATA_DIR +dir /m);
});

test('a member refuses to start standalone when an unrecognized variable appears to list its peers', () => {
  for (const [serverAddress, env, ok] of [
    ['x:1', { ETCD_INITIAL_CLUSTER: 'e1=http://x:2380,e2=http://y:2380' }, true],
    ['x:1', { ETCD_INITIAL_CLUSTER: 'b=http://y:2380,a=http://x:2380' }, false],
    ['x:1', { ETCD_PEERS: 'y:1, x:1' }, false],
    ['x:1', { ETCD_PEERS: 'a:2,b:2' }, false],
    [':1', { ETCD_PEERS: 'y:1,z:1' }, false],
  ] as const) {
    const result = parseConfig(sourcesOf({ flags: { ...ALONE, serverAddress }, env }));
    assert.equal(result.ok, ok, JSON.stringify(env));
    assert.match((result.ok ? result.warnings : result.errors).join(), /lists members/);
  }
});

test("the Docker image's defaults can be overridden by second names in the environment but not by an env file", () => {
  const { config, warnings } = accepted({ env: { ...IMAGE, ...SECOND } });
  assert.deepEqual([config, warnings], [accepted({ env: SECOND }).config, []]);
  const inFile = { file: SECOND, memberIn: (dir: string) => (dir === 'dir' ? 'a' : undefined) };
  assert.equal(accepted({ ...inFile, env: IMAGE }).config.raftStoreDir, '/data/member');
  assert.equal(accepted({ ...inFile, env: { ...IMAGE, SERVICE_RAFT_STORE_DIR: '' } }).config.raftStoreDir, 'dir');
});

test('a member in the Docker image runs standalone unless a cluster setting is given', () => {
  assert.deepEqual(accepted({ env: IMAGE, flags: ALONE }).config, accepted({ flags: ALONE }).config);
  assert.equal(
    accepted({ env: { ...IMAGE, QUORATE_NAME: 'a', QUORATE_DATA_DIR: '/data/a' } }).config.raftAddress,
    undefined,
  );
  const first = { ...ALONE, expect: '1', raftAdvertiseAddress: 'a:12380' };
  assert.equal(accepted({ env: IMAGE, flags: first }).config.raftAddress, ':2380');
  for (const given of [
    { flags: { ...ALONE, raftAddress: ':2380' } },
    { flags: { ...ALONE, raftAdvertiseAddress: 'a:2380' } },
    { flags: { ...ALONE, raftJoinAddresses: 'b:1' } },
    { env: { ...IMAGE, QUORATE_PEER_LISTEN: '0.0.0.0:2380' } },
    { env: { ...IMAGE, SERVICE_RAFT_ADDR: ':2380' } },
    { env: { QUORATE_PEER_LISTEN: ':2380' } },
    { file: { QUORATE_PEER_LISTEN: ':2380' } },
  ]) {
    assert.equal(parseConfig(sourcesOf({ env: IMAGE, flags: ALONE, ...given })).ok, false, JSON.stringify(given));
  }
});

test('a member that listens on every interface advertises the host of its peer address', () => {
  for (const [flags, advertised] of [
    [{ serverAddress: '0.0.0.0:1', raftAddress: '10.0.0.1:2' }, '10.0.0.1:1'],
    [{ serverAddress: ':1', raftAddress: ':2', raftAdvertiseAddress: 'a:2' }, 'a:1'],
    [{ serverAddress: ':1', raftAddress: '[fd00::1]:2' }, '[fd00::1]:1'],
    [{ serverAddress: '0.0.0.0:1', raftAddress: '[fd00::1]:2' }, 'localhost:1'],
    [{ serverAddress: ':1', raftAddress: '10.0.0.1:2', raftJoinAddresses: 'localhost:3' }, 'localhost:1'],
    [{ serverAddress: ':1', raftAddress: '127.0.0.1:2' }, 'localhost:1'],
  ] as const) {
    const { config, warnings } = accepted({ flags: { ...ALONE, expect: '1', ...flags } });
    assert.deepEqual([config.advertiseAddress, warnings.length], [advertised, advertised === 'localhost:1' ? 1 : 0]);
  }
});
