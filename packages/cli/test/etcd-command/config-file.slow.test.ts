/** Tests `quorate-etcd --config-file` with files in the shapes that RKE2 and the distributions write. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, describe, it } from 'node:test';
import { parseDurationMs } from '@quorate/server/config';
import type { Arguments } from '../../src/etcd-command/arguments.js';
import { runEtcdCommand } from '../../src/etcd-command/command.js';
import { readConfigFile } from '../../src/etcd-command/config-file.js';
import { etcdFlags } from '../../src/etcd-command/flags.js';
import { planServer } from '../../src/etcd-command/plan.js';

const RKE2 = `advertise-client-urls: https://10.0.0.1:2379
client-transport-security:
  cert-file: /tls/server.crt
  client-cert-auth: true
  key-file: /tls/server.key
  trusted-ca-file: /tls/ca.crt
data-dir: /db/etcd
election-timeout: 5000
listen-client-urls: https://127.0.0.1:2379,https://10.0.0.1:2379
log-outputs:
- stderr
name: one-5f3a
peer-transport-security:
  cert-file: /tls/peer.crt
  client-cert-auth: yes
  allowed-cn: [one, two]
socket-options:
  reuse-address: true
watch-progress-notify-interval: 5000000000
`;

describe('etcd configuration files', () => {
  const folder = mkdtempSync(path.join(tmpdir(), 'quorate-config-file-'));
  const file = path.join(folder, 'config');
  after(() => rmSync(folder, { recursive: true }));

  function read(content: string | Buffer, given: Record<string, string> = {}): Arguments {
    writeFileSync(file, content);
    return readConfigFile(file, new Map(Object.entries(given)));
  }

  function taken(content: string | Buffer, given?: Record<string, string>): Extract<Arguments, { kind: 'values' }> {
    const result = read(content, given);
    assert.ok(result.kind === 'values', JSON.stringify(result));
    return result;
  }

  it('the parser reads the same values regardless of encoding and line endings', () => {
    const { values, warnings } = taken(RKE2);
    const { 'watch-progress-notify-interval': interval = '', ...others } = Object.fromEntries(values);
    assert.deepEqual([parseDurationMs(interval), warnings], [5000, []]);
    assert.deepEqual(others, {
      'advertise-client-urls': 'https://10.0.0.1:2379',
      'cert-file': '/tls/server.crt',
      'client-cert-auth': 'true',
      'key-file': '/tls/server.key',
      'trusted-ca-file': '/tls/ca.crt',
      'data-dir': '/db/etcd',
      'election-timeout': '5000',
      'listen-client-urls': 'https://127.0.0.1:2379,https://10.0.0.1:2379',
      'log-outputs': 'stderr',
      name: 'one-5f3a',
      'peer-cert-file': '/tls/peer.crt',
      'peer-client-cert-auth': 'true',
      'peer-cert-allowed-cn': 'one,two',
      'socket-reuse-address': 'true',
    });
    const fromWindows = `\uFEFF${RKE2.replaceAll('\n', '\r\n')}`;
    for (const saved of [fromWindows, `---\n${RKE2.trimEnd()}`]) {
      assert.deepEqual(taken(saved).values, values);
    }
  });

  it('the parser uses the defaults for options with empty values', () => {
    const { values, warnings } = taken(
      "wal-dir:\nproxy: off\ncipher-suites: []\ndiscovery: ''\nlisten-client-urls: http://0.0.0.0:2379\n" +
        'quota-backend-bytes: 8589934592\nauto-compaction-retention: "1"\nclient-transport-security:\n  allowed-cn:\n',
    );
    const plan = planServer(values, () => false);
    assert.ok(plan.ok, JSON.stringify(plan));
    const { quotaBytes, historyRetentionMs } = plan.etcdOptions.member;
    assert.deepEqual(
      [quotaBytes, historyRetentionMs, plan.config.advertiseAddress],
      [2 ** 33, 3_600_000, 'localhost:2379'],
    );
    assert.deepEqual([...warnings, ...plan.warnings], []);
  });

  it('the parser warns about keys and flags that etcd would also ignore', () => {
    const { values, warnings } = taken('cert-file: a.crt\ndata-dri: x\nName: m\n', { 'config-file': file, name: 'n' });
    assert.deepEqual([values.get('name'), values.has('cert-file')], ['m', false]);
    assert.deepEqual(warnings, [
      `${file} line 1: cert-file is ignored: etcd reads it only as client-transport-security.cert-file`,
      `${file} line 2: the key is ignored: etcd has no such key; did you mean data-dir?`,
      '--config-file replaces all other flags and ETCD_* variables: --name',
    ]);
  });

  it('the parser accepts the same YAML syntax as etcd', () => {
    for (const [content, flag, value] of [
      ['# a comment\rname: a\r', 'name', 'a'],
      ['# a comment\u2028name: a', 'name', 'a'],
      ['cipher-suites: [\nA,\nB\n]\n', 'cipher-suites', 'A,B'],
      ['quota-backend-bytes: 1_073_741_824', 'quota-backend-bytes', '1073741824'],
      ['quota-backend-bytes: 9223372036854775807', 'quota-backend-bytes', '9223372036854775807'],
      ['quota-backend-bytes: 8e9', 'quota-backend-bytes', '8000000000'],
      ['name: "a"# note', 'name', 'a'],
      ['initial-cluster: "a=http://a:1,\nb=http://b:1"', 'initial-cluster', 'a=http://a:1, b=http://b:1'],
      ['name: a\nName: b', 'name', 'a'],
      ['name: 7', 'name', '7'],
      ['client-transport-security: &tls\n  cert-file: a\npeer-transport-security:\n  <<: *tls', 'peer-cert-file', 'a'],
    ] as const) {
      assert.equal(taken(content).values.get(flag), value, content);
    }
    const plan = planServer(
      taken('initial-cluster: default=http://localhost:2380,\nlog-level: Warning').values,
      () => false,
    );
    assert.equal(plan.ok && plan.config.logLevel, 'warn');
  });

  it('the parser warns about duplicate keys and extra YAML documents', () => {
    assert.deepEqual(taken('name: a\nname: b\n---\ndata-dir: c').warnings, [
      `${file} line 1 is ignored: line 2 has the same key`,
      `${file} line 3: the rest of the file is ignored: etcd reads only the first document`,
    ]);
  });

  it('the parser never includes configured values in errors or warnings', () => {
    for (const { name } of etcdFlags) {
      for (const text of [
        'hush',
        '"hush "',
        'http://root:hush@a:1',
        'InitialCorruptCheck=hush',
        '[hush',
        '"\\hush"',
        '!hush!a b',
      ]) {
        const result = read(`${name}: ${text}\nhush: 1`);
        const plan = result.kind === 'values' ? planServer(result.values, () => false, {}, result) : undefined;
        const said = JSON.stringify([result, plan], ['0', '1', 'errors', 'warnings']);
        assert.doesNotMatch(said, /hush/);
      }
    }
  });

  it('the parser rejects an invalid file with a specific error', () => {
    for (const [content, expected] of [
      ['name: [a\nsecret', /is not valid YAML: .* at line \d+, column \d+$/],
      ['ETCD_NAME=a', /must contain lines of the form `name: value`/],
      ['election-timeout: soon', /election-timeout has an invalid value; allowed: a non-negative integer/],
      ['name: {a: b}', /name has an invalid value; allowed: a scalar or a list/],
      ['name: &self [*self]', /name has an invalid value/],
      ['client-transport-security: true', /client-transport-security must be a section/],
      ['client-transport-security:\n  allowed-cn: [api]', /allowed-cn is refused/],
      ['ClientTLSInfo:\n  CRLFile: revoked.crl', /clienttlsinfo is refused: .* client-crl-file/],
      ['\ndata-dir: 3.10', /line 2: data-dir must be a string, but YAML parses it as a number.*put quotes/],
      ['name: 007', /name must be a string, but YAML parses it as a number/],
      ['max-txn-ops: 010', /max-txn-ops has a leading 0, which etcd parses as octal/],
      [Buffer.from('data-dir: données', 'latin1'), /is not UTF-8 text/],
      ['peer-transport-security:\n\u00a0\u00a0client-cert-auth: true', /line 2: client-cert-auth has an invisible/],
      ['name: "a\nclient-crl-file: b"', /line 1: name has the key client-crl-file in its value/],
      ['name: *nowhere', /an alias \(\*\) or a merge/],
      ['PeerTLSInfo:\n  AllowedCN: member', /peertlsinfo is refused/],
    ] as const) {
      const result = read(content);
      assert.match(result.kind === 'wrong' ? result.errors.join('\n') : 'taken', expected);
    }
  });

  it('the file path is taken from --config-file or ETCD_CONFIG_FILE', async () => {
    writeFileSync(file, 'log-level: loud');
    for (const [argv, env, expected] of [
      [[`--config-file=${file}`], { ETCD_ELECTION_TIMEOUT: 'soon' }, /config line 1: log-level has an invalid value/],
      [[], { ETCD_CONFIG_FILE: file }, /config line 1: log-level has an invalid value/],
      [['--config-file', `${file}.missing`], {}, /config\.missing cannot be read: ENOENT/],
    ] as const) {
      let errors = '';
      const io = { env, out: () => {}, err: (text: string) => void (errors += text) };
      assert.equal(await runEtcdCommand(argv, io, () => assert.fail('no member starts')), 1);
      assert.match(errors, expected);
    }
  });
});
