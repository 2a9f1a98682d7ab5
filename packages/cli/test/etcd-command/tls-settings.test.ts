/** Tests how Quorate's settings and etcd's flags configure TLS on the client and peer ports. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseConfig, type SettingKey, type TlsPlan, tlsPlan } from '@quorate/server/config';
import { readArguments } from '../../src/etcd-command/arguments.js';
import { planServer } from '../../src/etcd-command/plan.js';

const BASE = {
  serverAddress: 'localhost:8888',
  raftLeader: 'true',
  raftStoreDir: 'd',
  raftAddress: 'localhost:1',
  raftNodeId: 'node1',
  rootCertificate: 'false',
} as const;

function parse(flags: Partial<Record<SettingKey, string>>): ReturnType<typeof parseConfig> {
  return parseConfig({ flags: { ...BASE, ...flags }, env: {}, readFile: () => undefined });
}

function planned(flags: Partial<Record<SettingKey, string>>): TlsPlan {
  const result = parse(flags);
  assert.ok(result.ok, result.ok ? '' : result.errors.join());
  return tlsPlan(result.config);
}

test('TLS is disabled by default', () => {
  const { clients, members } = planned({});
  assert.deepEqual([clients, members], [undefined, undefined]);
});

test('a TLS directory configures the client and peer ports unless individual files override it', () => {
  const { clients, members } = planned({ tlsDir: 'tls', tlsCertFile: 'own.crt', tlsKeyFile: 'own.key' });
  assert.deepEqual([clients?.certFile, clients?.keyFile, clients?.caFile], ['own.crt', 'own.key', 'tls/ca.crt']);
  assert.deepEqual(
    [members?.certFile, members?.keyFile, members?.caFile],
    ['tls/node1.member.crt', 'tls/node1.member.key', 'tls/members-ca.crt'],
  );
});

test('allowed certificate names and hosts are configured separately for the client and peer ports', () => {
  const { clients, members } = planned({ tlsDir: 'tls', tlsAllowedHosts: 'a', peerTlsAllowedHosts: 'b' });
  assert.deepEqual([clients?.allowedHosts, members?.allowedHosts], [['a'], ['b']]);
  assert.deepEqual(planned({ tlsDir: 'tls', peerTlsAllowedNames: 'c,d' }).members?.allowedNames, ['c', 'd']);
});

test('conflicting TLS settings are rejected, and a port that no member can join at causes a warning', () => {
  const rows: readonly (readonly [Partial<Record<SettingKey, string>>, RegExp])[] = [
    [{ tlsCertFile: 'a' }, /QUORATE_TLS_CERT_FILE requires QUORATE_TLS_KEY_FILE/],
    [{ peerTlsKeyFile: 'a' }, /QUORATE_PEER_TLS_KEY_FILE requires QUORATE_PEER_TLS_CERT_FILE/],
    [{ tlsCaFile: 'a' }, /QUORATE_TLS_CA_FILE has no effect without a certificate/],
    [{ tlsAuto: 'true', tlsDir: 'a' }, /QUORATE_TLS_AUTO generates its own certificates/],
    [{ tlsMinVersion: '1.3', tlsMaxVersion: '1.2' }, /QUORATE_TLS_MIN_VERSION 1.3 is above/],
    [
      { tlsMinVersion: '1.3', tlsCipherSuites: 'TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256' },
      /contains TLS 1.2 suites, which cannot be used with QUORATE_TLS_MIN_VERSION 1.3/,
    ],
  ];
  for (const [flags, expected] of rows) {
    const result = parse(flags);
    assert.match(result.ok ? 'accepted' : result.errors.join('\n'), expected);
  }
  const { warnings } = parse({ peerTlsCertFile: 'a', peerTlsKeyFile: 'b', peerTlsCaFile: 'c' });
  assert.match(warnings.join('\n'), /^new members cannot prove themselves/);
});

test("etcd's flags enable TLS for each listen address according to its URL scheme", () => {
  const line =
    '--listen-client-urls https://127.0.0.1:1,http://127.0.0.1:1,https://127.0.0.1:2 --advertise-client-urls https://a:1 ' +
    '--listen-metrics-urls http://127.0.0.1:3 --cert-file c --key-file k --trusted-ca-file ca --client-cert-auth ' +
    '--listen-peer-urls https://127.0.0.1:4 --initial-advertise-peer-urls https://127.0.0.1:4 --peer-cert-file pc ' +
    '--peer-key-file pk --peer-trusted-ca-file pca --peer-cert-allowed-cn a,b --tls-min-version TLS1.3';
  const read = readArguments(line.split(' '), {});
  assert.ok(read.kind === 'values');
  const plan = planServer(read.values, () => false);
  assert.ok(plan.ok, plan.ok ? '' : plan.errors.join());
  const { clients, members, offers } = plan.etcdOptions.tls ?? assert.fail();
  assert.deepEqual(Object.fromEntries(offers ?? []), {
    '127.0.0.1:1': { tls: true, plain: true },
    '127.0.0.1:2': { tls: true, plain: false },
    '127.0.0.1:3': { tls: false, plain: true },
  });
  assert.deepEqual(plan.etcdOptions.clientAddresses, ['127.0.0.1:2']);
  assert.deepEqual([clients?.namesUsers, clients?.requireCertificate, clients?.minVersion], [true, true, 'TLSv1.3']);
  assert.deepEqual([members?.allowedNames, members?.checkSource, members?.plain], [['a', 'b'], true, 'refused']);
  assert.match(
    plan.warnings.join(),
    /^http:\/\/127.0.0.1:1 is http: connections to it are neither encrypted nor checked$/,
  );
});
