/** Tests the configuration: source precedence, every value type, every error, and both output formats. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { decodeTextFile } from '@quorate/common/text-encoding';
import { editDistance, nearest } from '@quorate/store/common';
import { VERSIONS } from '@quorate/transport/wire';
import * as fc from 'fast-check';
import { backupOptions } from '../../src/config/backup-settings.js';
import { formatDurationMs, parseDurationMs } from '../../src/config/duration.js';
import { parseEnvFile } from '../../src/config/env-file.js';
import { type ConfigResult, parseConfig } from '../../src/config/parse.js';
import { configJson, configTable } from '../../src/config/print.js';
import type { Config, SettingKey } from '../../src/config/settings.js';

const SEED_FILE = `SERVER_ADDRESS=localhost:8889
SERVICE_KEY_MAX_LEN=100
SERVICE_VAL_MAX_LEN=200
SERVICE_MAX_MAP_SIZE=1000
SERVICE_RAFT_LEADER=false
SERVICE_RAFT_STORE_DIR="./node2"
SERVICE_RAFT_ADDR=localhost:21002
SERVICE_RAFT_NODE_ID=node2
SERVICE_RAFT_JOIN_ADDR=localhost:8888
`;

interface Given {
  readonly flags?: Partial<Record<SettingKey, string>>;
  readonly env?: Record<string, string>;
  readonly file?: string;
  /** Maps each data directory to the name of the member that owns it. */
  readonly members?: Readonly<Record<string, string>>;
}

function parse({ flags = {}, env = {}, file = SEED_FILE, members = {} }: Given = {}): ConfigResult {
  return parseConfig({ flags, env, readFile: () => file, memberIn: (dir) => members[dir] });
}

/** Parses the settings with further files, keyed by path. */
function parseWith(env: Record<string, string>, files: Record<string, string> = {}): ConfigResult {
  return parseConfig({ flags: {}, env, readFile: (path) => (path === '.env' ? SEED_FILE : files[path]) });
}

test('AWS_* variables in the env file are passed to the backup options', () => {
  const result = parse({
    file: `${SEED_FILE}QUORATE_BACKUP_URL=s3://b\nQUORATE_BACKUP_KEY_FILE=none\nAWS_PROFILE="kv" # ours\n`,
  });
  assert.deepEqual(result.ok && backupOptions(result.config)?.s3?.variables, { AWS_PROFILE: 'kv' });
});

test('a secret file is read verbatim except for its trailing newline, and is never printed', () => {
  const env = { QUORATE_ROOT_PASSWORD_FILE: 'root', QUORATE_JOIN_TOKEN_FILE: 'token' };
  const result = parseWith(env, { root: '"pass" #word\r\n', token: 'sixteen-characters\n' });
  assert.ok(result.ok);
  assert.deepEqual([result.config.rootPassword, result.config.joinToken], ['"pass" #word', 'sixteen-characters']);
  assert.deepEqual(result.warnings, []);
  assert.match(configTable(result.entries), /^QUORATE_ROOT_PASSWORD +\(secret\) +QUORATE_ROOT_PASSWORD_FILE root$/m);
});

test('quotes and # in QUORATE_ROOT_PASSWORD are part of the password', () => {
  assert.equal(accepted({ env: { QUORATE_ROOT_PASSWORD: '"pass" #word' } }).rootPassword, '"pass" #word');
  for (const text of ['a password\n', '\ufeffa password']) {
    assert.match(
      refused({ env: { QUORATE_ROOT_PASSWORD: text } }).join(),
      /remove the quotes, spaces, comment, line end/,
    );
  }
});

test('a root password that is empty or starts with # is never silently ignored', () => {
  assert.equal(accepted({ env: { QUORATE_ROOT_PASSWORD: '#first-character' } }).rootPassword, '#first-character');
  for (const given of [
    { file: `${SEED_FILE}QUORATE_ROOT_PASSWORD= # none yet` },
    { env: { QUORATE_ROOT_PASSWORD: '' } },
    { env: { QUORATE_ROOT_PASSWORD_FILE: '' } },
  ]) {
    assert.match(refused(given).join('\n'), /^QUORATE_ROOT_PASSWORD(?:_FILE)? is empty: /);
  }
  const file = `${SEED_FILE}QUORATE_ROOT_PASSWORD="#first-character"`;
  assert.equal(accepted({ file, env: { QUORATE_ROOT_PASSWORD: '' } }).rootPassword, '#first-character');
});

test('unexpanded placeholders and empty values in security settings are reported', () => {
  for (const reference of ['{ROOT_PASSWORD}', '{ROOT:-}', '(ROOT)', 'ROOT_PASSWORD']) {
    const errors = refused({ file: `${SEED_FILE}QUORATE_ROOT_PASSWORD=$${reference}` });
    assert.match(errors.join(), /the value is an unexpanded variable reference/);
  }
  assert.equal(accepted({ env: { QUORATE_ROOT_PASSWORD: '$ecret{1}' } }).rootPassword, '$ecret{1}');
  assert.match(parseWith({ QUORATE_TLS_DIR: '' }).warnings.join(), /^QUORATE_TLS_DIR is empty/);
  assert.match(parseWith({ QUORATE_SETTINGS_FILE: 'live' }, { live: '' }).warnings.join(), /live holds no setting/);
  assert.ok(!parseWith({ QUORATE_ROOT_PASSWORD_FILE: 'root' }, { root: '"$(root)"\n' }).ok);
  const fromFile = parseWith({ QUORATE_ROOT_PASSWORD_FILE: 'root' }, { root: '{{ my password }}' });
  assert.ok(fromFile.ok && fromFile.config.unexpanded === undefined);
  assert.match(fromFile.warnings.join(), /that text is the secret/);
  for (const text of [
    '$(openssl rand -hex 16)',
    '`cat secret`',
    '$K8S_ROOT_PASSWORD',
    '$root_password',
    '{{ root_password }}',
  ]) {
    const result = parseWith({ QUORATE_ROOT_PASSWORD: text });
    assert.deepEqual(result.ok && result.config.unexpanded, ['QUORATE_ROOT_PASSWORD']);
    assert.match(result.warnings.join(), /^QUORATE_ROOT_PASSWORD .*nothing has expanded/);
  }
});

test('a secret in angle brackets is accepted with a warning that does not reveal the secret', () => {
  const result = parseWith({ QUORATE_ROOT_PASSWORD: '<your-password>' });
  assert.ok(result.ok && result.config.unexpanded === undefined);
  assert.match(result.warnings.join(), /^QUORATE_ROOT_PASSWORD [^<]*placeholder[^<]*$/);
});

test('a join token that begins with # is never silently ignored', () => {
  const token = '#sixteen-characters';
  assert.equal(accepted({ env: { QUORATE_JOIN_TOKEN: token } }).joinToken, token);
  assert.equal(accepted({ file: `${SEED_FILE}QUORATE_JOIN_TOKEN="${token}"` }).joinToken, token);
  assert.match(refused({ env: { QUORATE_JOIN_TOKEN: '#short' } }).join(), /16 to 256/);
  const unquoted = refused({ file: `${SEED_FILE}QUORATE_JOIN_TOKEN=${token}` }).join();
  assert.match(unquoted, /^.env line 10 would cut QUORATE_JOIN_TOKEN at #: quote/);
  assert.ok(!unquoted.includes(token));
  for (const unset of ['', ' # none yet']) {
    assert.equal(accepted({ file: `${SEED_FILE}QUORATE_JOIN_TOKEN=${unset}` }).joinToken, undefined);
  }
});

test('an empty join token is treated as unset, with a warning', () => {
  for (const name of ['QUORATE_JOIN_TOKEN', 'QUORATE_JOIN_TOKEN_FILE']) {
    const { ok, warnings } = parseWith({ [name]: '' });
    assert.deepEqual([ok, warnings], [true, [`${name} is empty, and counts as not set`]]);
  }
});

test('settings that would lock out the root user are rejected with an explanation', () => {
  const fromFile = { QUORATE_ROOT_PASSWORD_FILE: 'root' };
  for (const [env, files, error] of [
    [fromFile, {}, /^QUORATE_ROOT_PASSWORD_FILE \(environment\): no such file$/],
    [fromFile, { root: '\n' }, /QUORATE_ROOT_PASSWORD_FILE .*is empty/],
    [fromFile, { root: 'two lines\nof text' }, /QUORATE_ROOT_PASSWORD_FILE .*several lines/],
    [{ ...fromFile, QUORATE_ROOT_PASSWORD: 'a password' }, { root: 'a password' }, /set only one of the two$/],
    [{ QUORATE_ROOT_PASSWORD: 'short' }, {}, /too short: it must be at least 8 bytes/],
    [{ QUORATE_ROOT_CERTIFICATE: 'true' }, {}, /requires a client CA/],
    [
      { QUORATE_ROOT_CERTIFICATE: 'true', QUORATE_TLS_DIR: 'tls', QUORATE_TLS_CLIENT_CERT_AUTH: 'false' },
      {},
      /requires client certificate authentication/,
    ],
  ] as const) {
    const result = parseWith(env, files);
    assert.match(result.ok ? 'accepted' : result.errors.join('\n'), error);
  }
});

function accepted(given?: Given): Config {
  const result = parse(given);
  assert.ok(result.ok, result.ok ? '' : result.errors.join('\n'));
  return result.config;
}

function refused(given: Given): readonly string[] {
  const result = parse(given);
  assert.ok(!result.ok, 'was accepted');
  return result.errors;
}

test('the example env file is parsed correctly, and omitted settings get their defaults', () => {
  const config = accepted();
  assert.equal(config.serverAddress, 'localhost:8889');
  assert.equal(config.shutdownTimeoutMs, 5000);
  assert.equal(config.httpTimeoutMs, 30_000);
  assert.deepEqual([config.keyBytesMax, config.valueBytesMax, config.keysMax], [100, 200, 1000]);
  assert.equal(config.raftLeader, false);
  assert.equal(config.raftStoreDir, './node2');
  assert.equal(config.raftAddress, 'localhost:21002');
  assert.equal(config.raftNodeId, 'node2');
  assert.deepEqual(config.raftJoinAddresses, ['localhost:8888']);
  assert.equal(config.raftTimeoutMs, 20_000);
  assert.equal(config.debug, false);
  assert.equal(config.advertiseAddress, 'localhost:8889');
  assert.equal(config.raftAdvertiseAddress, 'localhost:21002');
  assert.deepEqual([config.heartbeatIntervalMs, config.electionTimeoutMs], [100, 500]);
});

test('the order of precedence is flags, environment, env file, defaults', () => {
  const file = `${SEED_FILE}SERVICE_RAFT_TIMEOUT=1s\nSERVER_SHUTDOWN_TIMEOUT=1s\nROUTER_REQUEST_TIMEOUT=1s\n`;
  const env = { SERVER_SHUTDOWN_TIMEOUT: '2s', ROUTER_REQUEST_TIMEOUT: '2s' };
  const result = parse({ file, env, flags: { httpTimeoutMs: '3s' } });
  assert.ok(result.ok);
  assert.deepEqual(
    [result.config.raftTimeoutMs, result.config.shutdownTimeoutMs, result.config.httpTimeoutMs],
    [1000, 2000, 3000],
  );
  const origins = new Map(result.entries.map((entry) => [entry.key, entry.origin]));
  assert.equal(origins.get('raftTimeoutMs'), '.env');
  assert.equal(origins.get('shutdownTimeoutMs'), 'environment');
  assert.equal(origins.get('httpTimeoutMs'), 'flag --router-request-timeout');
  assert.equal(origins.get('keysMax'), '.env');
  assert.equal(origins.get('debug'), 'default');
  assert.equal(origins.get('advertiseAddress'), 'from QUORATE_LISTEN');
});

test('an empty value in the environment or env file is treated as unset', () => {
  const config = accepted({ file: `${SEED_FILE}SERVICE_RAFT_JOIN_ADDR=\n`, env: { SERVER_SHUTDOWN_TIMEOUT: '' } });
  assert.deepEqual(config.raftJoinAddresses, []);
  assert.equal(config.shutdownTimeoutMs, 5000);
});

test('a missing .env is ignored, but a missing or unreadable --env-file is an error', () => {
  const env = { SERVER_ADDRESS: 'localhost:1', SERVICE_DEBUG: 'true' };
  assert.ok(parseConfig({ flags: {}, env, readFile: () => undefined }).ok);
  const missing = parseConfig({ flags: {}, env, envFile: '.env9', readFile: () => undefined });
  assert.deepEqual(!missing.ok && missing.errors, ['--env-file .env9: no such file']);
  const broken = parseConfig({
    flags: {},
    env,
    envFile: 'folder',
    readFile: () => {
      throw new Error('EISDIR');
    },
  });
  assert.deepEqual(!broken.ok && broken.errors, ['cannot read --env-file folder: EISDIR']);
});

test('all missing required settings are reported together with their flags', () => {
  const errors = refused({ file: '' });
  assert.deepEqual(
    errors.map((error) => error.split(' ')[0]),
    ['QUORATE_LISTEN', 'QUORATE_DATA_DIR', 'QUORATE_NAME'],
  );
  assert.match(errors[0] ?? '', /^QUORATE_LISTEN is required: set it, or pass --listen; allowed: host:port/);
});

test('Raft settings are optional when SERVICE_DEBUG is set', () => {
  assert.equal(accepted({ file: 'SERVER_ADDRESS=localhost:8888\nSERVICE_DEBUG=true\n' }).raftNodeId, undefined);
});

const WRONG: readonly (readonly [SettingKey, string, string])[] = [
  ['serverAddress', 'localhost', 'host:port with a port from 0 to 65535'],
  ['serverAddress', 'localhost:65536', 'host:port'],
  ['serverAddress', 'http://localhost:1', 'host:port'],
  ['serverAddress', '::1:8888', 'host:port'],
  ['raftAddress', 'localhost:0', 'a port from 1 to 65535'],
  ['shutdownTimeoutMs', '5', 'a duration from 0s to 1h, written like 500ms, 5s or 1m30s'],
  ['shutdownTimeoutMs', '-1s', 'a duration'],
  ['httpTimeoutMs', '5 s', 'a duration'],
  ['httpTimeoutMs', '25h', 'to 1h'],
  ['keyBytesMax', '0', 'a size from 1 '],
  ['keyBytesMax', '1e3', 'a size'],
  ['valueBytesMax', '-1', 'a size from 0'],
  ['keysMax', 'many', 'a whole number of keys from 1'],
  ['raftLeader', 'yes', 'true or false'],
  ['raftNodeId', 'node1 # the first', 'a trailing comment'],
  ['raftJoinAddresses', 'localhost:8888,nowhere', 'separated by commas'],
  ['raftJoinAddresses', ':8888', 'host:port of a member'],
  ['raftTimeoutMs', 'soon', 'a duration'],
  ['debug', '2', 'true or false'],
  ['advertiseAddress', 'localhost:0', 'from 1 to 65535'],
  ['logLevel', 'loud', 'trace, debug, info, warn, error, fatal, silent'],
  ['logFormat', 'xml', 'json, text'],
  ['requestsMax', '0', 'a whole number of requests from 1'],
  ['origins', 'app.example.org', '* for all, or origins separated by commas'],
  ['quotaBytes', '0', 'a size from 1 '],
  ['bodyBytesMax', '10', 'a size from 1KiB to 64MiB'],
];

test('the error for an invalid value names the variable, its source and the allowed values', () => {
  for (const [key, value, allowed] of WRONG) {
    const errors = refused({ flags: { [key]: value } });
    const [error = ''] = errors;
    assert.ok(/^[A-Z_]+ \(flag --[a-z-]+\): /.test(error), error);
    assert.ok(!error.includes(JSON.stringify(value)) && error.includes(allowed), `${error}\nlacks ${allowed}`);
  }
});

test('all configuration errors are reported together', () => {
  const file = 'SERVER_ADDRESS=nowhere\nSERVICE_RAFT_LEADER=maybe\nSERVICE_KEY_MAX_LEN=x\nQUORATE_LOG_LEVEL=loud\n';
  const errors = refused({ file });
  assert.equal(errors.length, 7);
  assert.match(
    errors[1] ?? '',
    /^SERVICE_KEY_MAX_LEN \(\.env line 3\): invalid value; allowed: a size from 1 to 64KiB/,
  );
});

test('settings that conflict with each other are rejected', () => {
  assert.match(
    refused({ flags: { electionTimeoutMs: '400ms' } }).join(),
    /QUORATE_ELECTION_TIMEOUT 400ms is too short: it must be at least 500ms, which is 5 times QUORATE_HEARTBEAT_INTERVAL/,
  );
  assert.match(
    refused({ flags: { valueBytesMax: '1000000' } }).join(),
    /QUORATE_HTTP_BODY_MAX_BYTES 1572864 is too small: .* can take 6000664 bytes as JSON/,
  );
  assert.match(
    refused({ flags: { raftAddress: 'localhost:8889' } }).join(),
    /QUORATE_PEER_LISTEN and QUORATE_LISTEN are both localhost:8889/,
  );
  assert.match(refused({ flags: { raftTimeoutMs: '5ms' } }).join(), /SERVICE_RAFT_TIMEOUT 5ms is too short/);
});

test('a wildcard address is never advertised', () => {
  const errors = refused({ flags: { raftAddress: '0.0.0.0:21002' } });
  assert.match(errors.join(), /set QUORATE_PEER_ADVERTISE/);
  const given = { raftAddress: ':21002', raftAdvertiseAddress: '10.0.0.2:21002', trustedNetwork: 'true' };
  assert.equal(accepted({ flags: given }).raftAddress, ':21002');
  const result = parse({ flags: { serverAddress: ':8889', trustedNetwork: 'true' } });
  assert.ok(result.ok);
  assert.equal(result.config.advertiseAddress, 'localhost:8889');
  assert.match(result.warnings.join(), /set QUORATE_ADVERTISE/);
});

test('an unknown variable with a prefix that other programs share causes a warning', () => {
  const file = `${SEED_FILE}SERVICE_KEY_MAXLEN=5\nPATH_X=2\nservice_debugs=1\n`;
  const { ok, warnings } = parse({ file, env: { SERVER_SOFTWARE: 'x' } });
  assert.ok(ok);
  assert.deepEqual(warnings, [
    '.env line 10: SERVICE_KEY_MAXLEN is not a setting; did you mean SERVICE_KEY_MAX_LEN?',
    '.env line 12: service_debugs is not a setting; did you mean SERVICE_DEBUG?',
  ]);
});

test('QUORATE_CLUSTER_VERSION_MAX is refused below the lowest version that members speak', () => {
  const files = [-1, 0].map((step) => `${SEED_FILE}QUORATE_CLUSTER_VERSION_MAX=${VERSIONS.lowest + step}\n`);
  assert.deepEqual(
    files.map((file) => parse({ file }).ok),
    [false, true],
  );
});

test('QUORATE_CLUSTER_VERSION_MAX is refused above the highest version that members speak', () => {
  const files = [0, 1].map((step) => `${SEED_FILE}QUORATE_CLUSTER_VERSION_MAX=${VERSIONS.highest + step}\n`);
  assert.deepEqual(
    files.map((file) => parse({ file }).ok),
    [true, false],
  );
});

const refusalOfUrl = (url: string): string =>
  refused({ file: `${SEED_FILE}QUORATE_BACKUP_KEY_FILE=none\nQUORATE_BACKUP_URL=${url}\n` }).join();

test("a variable in the backup's URL is refused, with the cure for its kind of bucket", () => {
  assert.match(refusalOfUrl('s3://bucket/$S3_PREFIX/kv'), /the variable \$S3_PREFIX, .* A new URL begins a new backup/);
  assert.match(refusalOfUrl('file:///backups/$HOST'), /the variable \$HOST, .* as %24$/);
});

test('a misspelt variable that would leave a member alone or open is refused', () => {
  for (const name of ['SERVICE_RAFT_JOIN', ' QUORATE_ROOT_PASSWORD', 'quorate.root.password', 'QUORATE_ENV_FILE']) {
    assert.equal(parse({ file: SEED_FILE, env: { [name]: 'a:1' } }).ok, false, name);
  }
  assert.equal(parse({ file: `${SEED_FILE}server_address=localhost:1\n` }).ok, false);
});

test("another program's escaped line end or quote does not swallow the next line", () => {
  for (const value of ['"\\n"', '"{\n \\"a\\": 1\n}"', '"C:\\dir\\"']) {
    const result = parse({ file: `${SEED_FILE}OTHER=${value}\nQUORATE_LOG_LEVEL=error\n` });
    assert.equal(result.ok && result.config.logLevel, 'error', value);
  }
  assert.match(refused({ file: `${SEED_FILE}QUORATE_ROOT_PASSWORD="abc"#def\n` }).join(), /would cut/);
});

test('an unknown QUORATE_ variable is refused, unless it is empty', () => {
  for (const [name, advice] of [
    ['QUORATE_EXPECT', '; did you mean QUORATE_BOOTSTRAP_EXPECT?'],
    ['QUORATE_ROOT_PASWORD', '; did you mean QUORATE_ROOT_PASSWORD?'],
    ['quorate_join_token', '; did you mean QUORATE_JOIN_TOKEN?'],
    ['QUORATE_SOMETHING_UNHEARD_OF', ': rename or remove it'],
  ] as const) {
    const error = `${name} is not a setting${advice}`;
    assert.deepEqual(refused({ env: { [name]: 'hush' } }), [`environment: ${error}`]);
    assert.deepEqual(refused({ file: `${SEED_FILE}${name}=hush\n` }), [`.env line 10: ${error}`]);
    accepted({ env: { [name]: '' }, file: `${SEED_FILE}${name}=\n` });
  }
  refused({ env: { QUORATE_PORT: '2379' } });
});

test('the variables of Kubernetes, Docker links and the client commands are ignored', () => {
  const injected = ['quorate', 'quorate-headless', 'quorate-ui', 'quorate-2', 'eu-quorate'].flatMap((service) =>
    Object.entries({
      SERVICE_HOST: '10.0.0.1',
      SERVICE_PORT: '2379',
      SERVICE_PORT_CLIENT: '2379',
      PORT: 'tcp://10.0.0.1:2379',
      PORT_2379_TCP: 'tcp://10.0.0.1:2379',
      PORT_2379_TCP_ADDR: '10.0.0.1',
      PORT_2379_TCP_PORT: '2379',
      PORT_2379_TCP_PORT_END: '2380',
      PORT_2379_TCP_PROTO: 'tcp',
      NAME: `/web/${service}`,
      ENV_QUORATE_LISTEN: ':2379',
    }).map(([name, text]) => [`${service.toUpperCase().replace('-', '_')}_${name}`, text]),
  );
  const commands = [
    'ENDPOINTS',
    'USER',
    'PASSWORD',
    'PASSWORD_FILE',
    'CACERT',
    'CERT',
    'KEY',
    'LOCK_KEY',
    'LOCK_REVISION',
  ];
  const env = Object.fromEntries([...injected, ...commands.map((name) => [`QUORATE_${name}`, 'x'])]);
  assert.deepEqual(parse({ env }), parse());
});

test("pm2's variable for an application, and a Dockerfile's QUORATE_VERSION, are ignored", () => {
  for (const name of ['quorate-1', 'quorate_db']) {
    assert.deepEqual(parse({ env: { name, [name]: '{}', QUORATE_VERSION: '1.2.3' } }), parse());
    refused({ env: { name, [name]: '{}', quorate_root_password: '{a password}' } });
  }
});

const unclosed = (quote: string): string =>
  `.env line 2 has unbalanced quotes in SERVER_ADDRESS: the value must end at its second ${quote}`;

test('a malformed line in an env file is reported with its line number', () => {
  const allowed = '(expected NAME=value, NAME="value", a # comment, or a blank line)';
  const cases: readonly (readonly [string, string])[] = [
    ['garbage line', `.env line 2 is malformed ${allowed}`],
    ['=5', `.env line 2 is malformed ${allowed}`],
    ['SERVER ADDRESS=localhost:9901', `.env line 2 is malformed ${allowed}`],
    ['SERVER_ADDRESS="localhost:9901', unclosed('"')],
    ["SERVER_ADDRESS='localhost:9901", unclosed("'")],
    ['SERVER_ADDRESS="localhost:9901" x', unclosed('"')],
    ['SERVER_ADDRESS="localhost:9901\nSERVICE_RAFT_NODE_ID="a"', unclosed('"')],
  ];
  for (const [line, error] of cases) {
    const errors = refused({ file: `# one\n${line}\nSERVICE_DEBUG=true\n` });
    assert.deepEqual([errors[0], errors.filter((one) => one.includes('required'))], [error, []]);
  }
  assert.equal(refused({ file: 'a\nSERVICE_KEY_MAX_LEN=x\nb\n' }).length, 3);
});

test('an env file may have comments, quotes, empty lines and values of several lines', () => {
  const file = `\uFEFF# comment

 SERVER_ADDRESS = localhost:8888 # here
export A=b
EMPTY=
EMPTY_TOO="" # nothing
SINGLE='it is "this" # and that'\r
DOUBLE="one\\ntwo" # "three"
BACK=\`it's\`
SPANS="BEGIN
 # not a comment
END"
HASH=a#b
TWICE=1
TWICE=it's
LAST.NAME-1=x=y`;
  const { values, errors } = parseEnvFile(file);
  assert.deepEqual(errors, []);
  const first = [...values].map(([name, { text }]) => [name, text]);
  assert.deepEqual(Object.fromEntries(first), {
    SERVER_ADDRESS: 'localhost:8888',
    A: 'b',
    EMPTY: '',
    EMPTY_TOO: '',
    SINGLE: 'it is "this" # and that',
    DOUBLE: 'one\ntwo',
    BACK: "it's",
    SPANS: 'BEGIN\n # not a comment\nEND',
    HASH: 'a',
    TWICE: "it's",
    'LAST.NAME-1': 'x=y',
  });
});

test("--bootstrap-expect requires the other members' addresses and conflicts with --bootstrap", () => {
  const file = SEED_FILE.replace('SERVICE_RAFT_LEADER=false\n', '');
  assert.equal(accepted({ file }).raftLeader, undefined);
  const raftJoinAddresses = 'a:1,b:1,c:1';
  const config = accepted({ file, flags: { expect: '3', raftJoinAddresses } });
  assert.deepEqual([config.expect, config.raftLeader], [3, undefined]);
  assert.equal(accepted({ flags: { expect: '1' } }).expect, 1);
  const [missing] = refused({ file, flags: { expect: '3' } });
  assert.match(
    missing ?? '',
    /^QUORATE_BOOTSTRAP_EXPECT 3 requires the client addresses of all 3 members .* but got 1$/,
  );
  const [contradiction] = refused({ flags: { expect: '3', raftJoinAddresses, raftLeader: 'true' } });
  assert.match(contradiction ?? '', /set only one of the two$/);
  assert.match(refused({ flags: { expect: '10' } }).join(), /QUORATE_BOOTSTRAP_EXPECT .* from 1 to 9/);
});

test('--join accepts a comma-separated list', () => {
  const { raftJoinAddresses } = accepted({ flags: { raftJoinAddresses: 'localhost:8888, [::1]:8889' } });
  assert.deepEqual(raftJoinAddresses, ['localhost:8888', '[::1]:8889']);
});

test('--print-config shows each value and where it came from, as a table and as JSON', () => {
  const result = parse({ flags: { raftTimeoutMs: '90s' } });
  assert.ok(result.ok);
  const table = configTable(result.entries);
  assert.match(table, /^QUORATE_LISTEN +localhost:8889 +\.env$/m);
  assert.match(table, /^SERVICE_RAFT_TIMEOUT +1m30s +flag --service-raft-timeout$/m);
  assert.match(table, /^SERVER_SHUTDOWN_TIMEOUT +5s +default$/m);
  const json = JSON.parse(configJson(result.entries)) as Record<string, unknown>;
  assert.deepEqual(json['QUORATE_NAME'], { value: 'node2', origin: '.env', flag: '--name' });
  const secret = { key: 'raftNodeId', name: 'X', value: 'hush', origin: '.env', secret: true } as const;
  assert.ok(!configTable([secret]).includes('hush') && !configJson([secret]).includes('hush'));
});

test("durations are parsed with Go's syntax", () => {
  const cases: readonly (readonly [string, number | undefined])[] = [
    ['500ms', 500],
    ['5s', 5000],
    ['1m', 60_000],
    ['1h30m', 5_400_000],
    ['1.5s', 1500],
    ['.5s', 500],
    ['1.s', 1000],
    ['250µs', 0.25],
    ['250μs', 0.25],
    ['250us', 0.25],
    ['1500000ns', 1.5],
    ['-2s', -2000],
    ['+2s', 2000],
    ['0', 0],
    ['', undefined],
    ['5', undefined],
    ['s', undefined],
    ['5x', undefined],
    ['1s ', undefined],
    ['1s-2s', undefined],
    ['.s', undefined],
    ['-', undefined],
  ];
  for (const [text, expected] of cases) assert.equal(parseDurationMs(text), expected, text);
});

test('durations round-trip through formatting and parsing', () => {
  fc.assert(
    fc.property(fc.integer({ min: 0, max: 100_000_000 }), (durationMs) => {
      assert.equal(parseDurationMs(formatDurationMs(durationMs)), durationMs);
    }),
  );
});

test('a correction for a misspelt name is suggested only if there is a close match', () => {
  assert.equal(editDistance('kitten', 'sitting'), 3);
  assert.equal(nearest('SERVICE_VAL_MAX', ['SERVICE_VAL_MAX_LEN', 'SERVER_ADDRESS']), 'SERVICE_VAL_MAX_LEN');
  assert.equal(nearest('QUORATE_A', ['SERVICE_RAFT_JOIN_ADDR']), undefined);
});

test('quotes, spaces and line ends around a value in the environment are refused', () => {
  for (const text of ['"sixteen-characters"', "'sixteen-characters'", 'sixteen-characters\r', ' sixteen-characters ']) {
    for (const name of ['SERVICE_RAFT_STORE_DIR', 'QUORATE_JOIN_TOKEN']) {
      assert.deepEqual(refused({ env: { [name]: text } }), [
        `${name} (environment): remove the quotes, spaces, comment, line end or byte order mark around the value`,
      ]);
    }
  }
  assert.match(refused({ env: { SERVICE_RAFT_STORE_DIR: '/data # a comment' } }).join(), /comment/);
  assert.match(refused({ env: { QUORATE_AUDIT_LOG: 'audit.log # a comment' } }).join(), /comment/);
});

test('a value that the parser of env files would change is refused', () => {
  for (const [line, error] of [
    ['SERVICE_RAFT_NODE_ID=node#1', /^.env line 10 would cut SERVICE_RAFT_NODE_ID at #/],
    ['AWS_SECRET_ACCESS_KEY=a#b', /^.env line 10 would cut AWS_SECRET_ACCESS_KEY at #/],
    ['SERVICE_RAFT_STORE_DIR="C:\\new"', /^.env line 10 has \\n or \\r in SERVICE_RAFT_STORE_DIR.*single quotes$/],
  ] as const) {
    assert.match(refused({ file: SEED_FILE + line }).join(), error);
  }
  const config = accepted({ file: `${SEED_FILE}SERVICE_RAFT_NODE_ID="node#1"\nSERVICE_RAFT_STORE_DIR='C:\\new'` });
  assert.deepEqual([config.raftNodeId, config.raftStoreDir], ['node#1', 'C:\\new']);
});

test('a setting on two lines causes a warning', () => {
  assert.deepEqual(parse({ file: `${SEED_FILE}SERVICE_KEY_MAX_LEN=5` }).warnings, [
    '.env line 2 is ignored: line 10 sets SERVICE_KEY_MAX_LEN too',
  ]);
});

test('an env file must be UTF-8, with any line ending and with or without a byte order mark', () => {
  const text = SEED_FILE.replace('./node2', './nöde2');
  for (const form of [text, `\ufeff${text}`, text.replaceAll('\n', '\r\n'), text.replaceAll('\n', '\r')]) {
    assert.equal(accepted({ file: decodeTextFile(Buffer.from(form)) }).raftStoreDir, './nöde2');
  }
  for (const bytes of [Buffer.from(text, 'latin1'), Buffer.from(SEED_FILE, 'utf16le')]) {
    assert.throws(() => decodeTextFile(bytes), /not UTF-8 text/);
  }
});

function logFormatIn(env: Record<string, string>, isTerminal: boolean): string | undefined {
  const result = parseConfig({ flags: {}, env, readFile: () => SEED_FILE, isTerminal });
  return result.ok ? result.config.logFormat : undefined;
}

test('the log format defaults to text in a terminal', () => {
  assert.equal(logFormatIn({}, true), 'text');
  assert.equal(logFormatIn({}, false), 'json');
  assert.equal(logFormatIn({ QUORATE_LOG_FORMAT: 'json' }, true), 'json');
});

test('a value is rejected if it contains NAME=value for another setting', () => {
  const joined = 'data QUORATE_ROOT_PASSWORD=hush-hush';
  for (const given of [
    { file: `${SEED_FILE}SERVICE_RAFT_STORE_DIR=${joined}` },
    { file: `${SEED_FILE}OTHER=${joined.toLowerCase()}` },
    { file: `${SEED_FILE}OTHER="a\nQUORATE_ROOT_PASSWORD=hush-hush"` },
    { env: { SERVICE_RAFT_STORE_DIR: joined } },
    { env: { QUORATE_SETTINGS_FILE: joined } },
  ]) {
    assert.match(refused(given).join(), /^(?!.*hush).* contains QUORATE_ROOT_PASSWORD=, so a line break/);
  }
  const meant = 'OPTIONS="-e QUORATE_LOG_LEVEL=debug"\n# QUORATE_TLS_DIR=tls\nA=1 # or QUORATE_LOG_LEVEL=debug\n';
  const { ok, warnings } = parse({ file: SEED_FILE + meant });
  assert.deepEqual([ok, warnings], [true, []]);
});

test('a secret placed in the wrong setting is rejected without appearing in the error message', () => {
  for (const line of [
    'QUORATE_ROOT_PASSWORD_FILE=hush',
    'QUORATE_AUTH_TOKEN=hush',
    'SERVICE_RAFT_JOIN_ADDR=root:hush@127.0.0.1:1',
    'QUORATE_JOIN_TOKENhushhushhush==',
    'hush="',
    'QUORATE_TLS_KEY_FILE=-----BEGIN PRIVATE KEY----- hush',
  ]) {
    const readFile = (path: string): string | undefined => (path === '.env' ? SEED_FILE + line : undefined);
    assert.match(JSON.stringify(parseConfig({ flags: {}, env: {}, readFile })), /^(?!.*hush)\{"ok":false.*line 10/i);
  }
});

test('log levels are case-insensitive, and "warning" is an alias for "warn"', () => {
  const levels = ['INFO', 'Warn', 'warning'].map((logLevel) => accepted({ flags: { logLevel } }).logLevel);
  assert.deepEqual(levels, ['info', 'warn', 'warn']);
});

test('a member runs standalone only if no cluster setting is present', () => {
  const flags = { raftNodeId: 'a', raftStoreDir: 'a', serverAddress: 'localhost:8888' };
  assert.equal(accepted({ file: '', flags }).raftAddress, undefined);
  const hints = [
    { raftLeader: 'true' },
    { raftLeader: 'false' },
    { expect: '1' },
    { raftJoinAddresses: 'b:1' },
    { joinAlso: 'b:1' },
  ];
  for (const hint of hints) {
    assert.match(refused({ file: '', flags: { ...flags, ...hint } }).join(), /^QUORATE_PEER_LISTEN is required: /);
  }
  for (const hint of [{ raftAddress: 'a:1' }, { raftAdvertiseAddress: 'a:1' }]) {
    assert.match(refused({ file: '', flags: { ...flags, ...hint } }).join(), /^QUORATE_BOOTSTRAP is required /);
  }
  const [wrong, ...others] = refused({
    file: '',
    flags: { ...flags, raftAddress: 'localhost:1', raftJoinAddresses: 'b' },
  });
  assert.deepEqual([wrong?.startsWith('QUORATE_JOIN (flag --join): '), others], [true, []]);
});

test('a size can be given in bytes or with a unit', () => {
  const sizes = {
    4000000000: 4e9,
    '4GiB': 4 * 2 ** 30,
    '4Gi': 4 * 2 ** 30,
    '4 gib': 4 * 2 ** 30,
    '4GB': 4e9,
    '1.5MiB': 1.5 * 2 ** 20,
    '4.1MB': 4_100_000,
    '64kB': 64_000,
    '100B': 100,
    '1TiB': 2 ** 40,
  };
  for (const [text, bytes] of Object.entries(sizes)) {
    assert.equal(accepted({ env: { QUORATE_QUOTA: text } }).quotaBytes, bytes, text);
  }
  for (const text of ['4G', '4m', '1.5', '1,5GiB', '-1GiB', '0GiB', '2TiB', 'GiB', '4GiBs', '1e9']) {
    assert.match(refused({ flags: { quotaBytes: text } }).join(), /allowed: a size from 1 to 1TiB, in bytes or/, text);
  }
  assert.match(parse({ flags: { quotaBytes: '64' } }).warnings.join(), /is only 64 bytes: add a unit/);
  const flags = { historyBytesMax: '8MiB', segmentBytes: '1MiB', snapshotLogBytesMin: '2MiB', bodyBytesMax: '8MiB' };
  const config = accepted({ flags: { ...flags, keyBytesMax: '1KiB', valueBytesMax: '1MiB' } });
  assert.deepEqual([config.historyBytesMax, config.keyBytesMax], [8 * 2 ** 20, 1024]);
});

test('a server accepts the name and the priority of an embedded store', () => {
  const config = accepted({ flags: { raftNodeId: 'my app', electionPriority: '0' } });
  assert.deepEqual([config.raftNodeId, config.electionPriority], ['my app', 0]);
});
