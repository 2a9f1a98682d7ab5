/** The variables that are named after the flags: alone, beside their older names, and as the defaults of the image. */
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
  ['QUORATE_ADVERTISE', 'QUORATE_ADVERTISE_ADDRESS', 'outside:1'],
  ['QUORATE_PEER_ADVERTISE', 'QUORATE_RAFT_ADVERTISE_ADDRESS', 'a:2'],
  ['QUORATE_JOIN', 'SERVICE_RAFT_JOIN_ADDR', 'b:1,c:1'],
  ['QUORATE_BOOTSTRAP', 'SERVICE_RAFT_LEADER', 'false'],
  ['QUORATE_BOOTSTRAP_EXPECT', 'QUORATE_EXPECT', '3'],
  ['QUORATE_QUOTA', 'QUORATE_QUOTA_BYTES', '5MB'],
] as const;
const PLAIN = Object.fromEntries(NAMES.map(([plain, , text]) => [plain, text]));
const OLDER = Object.fromEntries(NAMES.map(([, older, text]) => [older, text]));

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

test('legacy and current variable names produce the same configuration without warnings', () => {
  for (const source of ['env', 'file']) {
    const older = accepted({ [source]: OLDER });
    for (const variables of [PLAIN, { ...PLAIN, ...OLDER }]) {
      const { config, entries, warnings } = accepted({ [source]: variables });
      assert.deepEqual([config, configJson(entries), warnings], [older.config, configJson(older.entries), []]);
    }
    assert.equal(parseSettings(sourcesOf({ [source]: PLAIN }), ['raftStoreDir']).config.raftStoreDir, 'dir');
  }
});

test('a legacy variable overrides its newer equivalent when both come from the same source', () => {
  for (const source of ['env', 'file']) {
    const { config, warnings } = accepted({ [source]: { ...OLDER, QUORATE_NAME: 'production' } });
    assert.equal(config.raftNodeId, 'a');
    assert.match(warnings.join(), /SERVICE_RAFT_NODE_ID overrides QUORATE_NAME/);
  }
});

test('a legacy variable in the env file overrides its newer equivalent in the environment', () => {
  const { config, warnings } = accepted({ file: OLDER, env: { QUORATE_QUOTA: '6MB' } });
  assert.equal(config.quotaBytes, 5e6);
  assert.deepEqual(warnings, ['QUORATE_QUOTA_BYTES (.env line 10) overrides QUORATE_QUOTA (environment)']);
  const env = { ...OLDER, QUORATE_SETTINGS_FILE: 'live' };
  assert.equal(accepted({ env, live: 'QUORATE_QUOTA=7MB' }).config.quotaBytes, 7e6);
  assert.equal(accepted({ env, live: 'QUORATE_QUOTA=' }).config.quotaBytes, undefined);
  const forEtcd = withSettingsFile({ ...config, settingsFile: 'live' }, () => 'QUORATE_QUOTA=8MB');
  assert.equal(forEtcd.ok && forEtcd.config.quotaBytes, 8e6);
});

test('QUORATE_NAME and QUORATE_DATA_DIR in the environment do not override legacy variables in the env file', () => {
  const env = { QUORATE_NAME: 'production', QUORATE_DATA_DIR: '/srv', QUORATE_JOIN: 'yes' };
  const { config, warnings } = accepted({ env, file: OLDER, memberIn: (dir) => (dir === 'dir' ? 'a' : undefined) });
  assert.deepEqual([config, warnings.length], [accepted({ file: OLDER }).config, 3]);
});

test('QUORATE_DATA_DIR does not override the legacy data directory variable in the env file', () => {
  const given = { env: { QUORATE_DATA_DIR: 'other' }, file: OLDER, memberIn: () => 'a' };
  assert.equal(accepted(given).config.raftStoreDir, 'dir');
});

test('QUORATE_BOOTSTRAP is ignored with a warning when flags or legacy variables configure the cluster', () => {
  const flags = { ...ALONE, raftAddress: 'a:2', raftJoinAddresses: 'b:1,c:1' };
  for (const given of [
    { flags },
    { flags, file: { QUORATE_BOOTSTRAP: 'true' } },
    { flags: { ...ALONE, raftAddress: 'a:2' }, file: { QUORATE_EXPECT: '1' } },
  ]) {
    for (const text of ['true', 'no']) {
      const { config, warnings } = accepted({ ...given, env: { QUORATE_BOOTSTRAP: text } });
      assert.equal(config.raftLeader, undefined);
      assert.match(warnings.join(), /QUORATE_BOOTSTRAP is ignored/);
    }
  }
  const env = { ...PLAIN, QUORATE_BOOTSTRAP: 'true', QUORATE_BOOTSTRAP_EXPECT: '' };
  assert.equal(accepted({ env }).config.raftLeader, true);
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

test('--print-config shows a setting under its new name only if that name was used to set it', () => {
  assert.match(configTable(accepted({ flags: ALONE }).entries), /^SERVICE_RAFT_STORE_DIR +dir /m);
  assert.match(configTable(accepted({ env: PLAIN }).entries), /^QUORATE_DATA_DIR +dir /m);
});

test('a member refuses to start standalone when an unrecognized variable appears to list its peers', () => {
  for (const [serverAddress, env, ok] of [
    ['x:1', { ETCD_INITIAL_CLUSTER: 'e1=http://x:2380,e2=http://y:2380' }, true],
    ['x:1', { ETCD_INITIAL_CLUSTER: 'b=http://y:2380,a=http://x:2380' }, false],
    ['x:1', { QUORATE_PEERS: 'x:2,z:2' }, false],
    ['x:1', { ETCD_PEERS: 'y:1, x:1' }, false],
    ['x:1', { ETCD_PEERS: 'a:2,b:2' }, false],
    [':1', { ETCD_PEERS: 'y:1,z:1' }, false],
  ] as const) {
    const result = parseConfig(sourcesOf({ flags: { ...ALONE, serverAddress }, env }));
    assert.equal(result.ok, ok, JSON.stringify(env));
    assert.match((result.ok ? result.warnings : result.errors).join(), /lists members/);
  }
});

test("the Docker image's defaults can be overridden by legacy environment variables but not by an env file", () => {
  const { config, warnings } = accepted({ env: { ...IMAGE, ...OLDER } });
  assert.deepEqual([config, warnings], [accepted({ env: OLDER }).config, []]);
  const inFile = { file: OLDER, memberIn: (dir: string) => (dir === 'dir' ? 'a' : undefined) };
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
