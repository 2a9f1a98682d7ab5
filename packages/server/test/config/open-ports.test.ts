/** Tests that settings which would let strangers in are refused, and that each refusal's advice cures it. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseConfig } from '../../src/config/parse.js';
import type { SettingKey } from '../../src/config/settings.js';
import { startWithDefaults } from '../../src/startup/defaults.js';

type Flags = Partial<Record<SettingKey, string>>;

const ALONE: Flags = { raftNodeId: 'a', raftStoreDir: 'dir', serverAddress: 'localhost:1' };
const CLIENTS: Flags = { serverAddress: '192.0.2.1:1' };
const PEERS: Flags = { raftAddress: '192.0.2.1:2', expect: '1' };
const PASSWORD: Flags = { rootPassword: 'a good password' };
const TOKEN: Flags = { joinToken: 'sixteen-characters' };
const TRUSTED: Flags = { trustedNetwork: 'true' };
const CERTIFICATE: Flags = { tlsCertFile: 'a.crt', tlsKeyFile: 'a.key' };
const PEER_CERTIFICATE: Flags = { peerTlsCertFile: 'm.crt', peerTlsKeyFile: 'm.key' };
const TLS_DIR: Flags = { tlsDir: 'tls', rootCertificate: 'false' };

const parse = (flags: Flags) => parseConfig({ flags: { ...ALONE, ...flags }, env: {}, readFile: () => undefined });

function errorsOf(flags: Flags): string {
  const result = parse(flags);
  return result.ok ? '' : result.errors.join('\n');
}

const OPEN_CLIENT_PORT = /^anybody who reaches \S+ could .*QUORATE_ROOT_PASSWORD.*QUORATE_TRUSTED_NETWORK=true$/;
const OPEN_PEER_PORT = /^anybody who reaches the peer port .*QUORATE_JOIN_TOKEN.*QUORATE_TRUSTED_NETWORK=true$/;
const PEER_PORT_WITH_USERS = /^anybody who reaches the peer port .*QUORATE_JOIN_TOKEN_PROOF=optional$/;

const REFUSALS: Readonly<Record<string, readonly [given: Flags, error: RegExp, ...cures: Flags[]]>> = {
  'an open client port': [CLIENTS, OPEN_CLIENT_PORT, PASSWORD, TRUSTED, TLS_DIR, { ...CERTIFICATE, tlsCaFile: 'ca' }],
  'an open client port without Raft': [{ ...CLIENTS, debug: 'true' }, OPEN_CLIENT_PORT, TRUSTED],
  'a client port that is only encrypted': [{ ...CLIENTS, tlsAuto: 'true' }, OPEN_CLIENT_PORT, PASSWORD],
  'a client port that also takes plain connections': [
    { ...CLIENTS, tlsDir: 'tls', tlsPlain: 'allowed' },
    OPEN_CLIENT_PORT,
    TRUSTED,
    PASSWORD,
  ],
  'an open peer port': [PEERS, OPEN_PEER_PORT, TOKEN, TRUSTED, TLS_DIR],
  'a peer port that also takes plain connections': [
    { ...PEERS, ...TLS_DIR, peerTlsPlain: 'allowed' },
    OPEN_PEER_PORT,
    TOKEN,
  ],
  'an open peer port beside users, even in a trusted network': [
    { ...PEERS, ...PASSWORD, ...TRUSTED },
    PEER_PORT_WITH_USERS,
    TOKEN,
    { tlsDir: 'tls' },
  ],
  'a TLS directory without a root setting': [
    { tlsDir: 'tls' },
    /full access.*QUORATE_ROOT_CERTIFICATE/,
    { rootCertificate: 'true' },
    { rootCertificate: 'false' },
    PASSWORD,
  ],
  'a peer certificate that nobody checks': [
    PEER_CERTIFICATE,
    /QUORATE_PEER_TLS_CA_FILE/,
    { peerTlsCaFile: 'm' },
    TOKEN,
  ],
  'one CA for clients and members': [
    { ...CERTIFICATE, ...PEER_CERTIFICATE, tlsCaFile: 'ca', peerTlsCaFile: 'ca' },
    /share a CA.*QUORATE_PEER_TLS_ALLOWED_NAMES/,
    { peerTlsAllowedNames: 'a' },
    { peerTlsCaFile: 'm' },
  ],
  'users named by any public CA': [
    { ...CERTIFICATE, tlsClientCertAuth: 'true' },
    /any public CA.*QUORATE_TLS_CA_FILE/,
    { tlsCaFile: 'ca' },
  ],
  'allowed hosts without a CA': [{ ...CERTIFICATE, tlsAllowedHosts: 'a' }, /QUORATE_TLS_CA_FILE/, { tlsCaFile: 'ca' }],
};

for (const [what, [given, error, ...cures]] of Object.entries(REFUSALS)) {
  test(`a server refuses ${what}`, () => {
    assert.match(errorsOf(given), error);
    for (const cure of cures) assert.equal(errorsOf({ ...given, ...cure }), '', JSON.stringify(cure));
  });
}

test('only loopback addresses need no credentials', () => {
  for (const serverAddress of [
    ':1',
    '0.0.0.0:1',
    '[::]:1',
    'node1:1',
    '127.example.org:1',
    'localhost.example.org:1',
  ]) {
    assert.match(errorsOf({ serverAddress }), OPEN_CLIENT_PORT, serverAddress);
  }
  for (const host of ['localhost', '127.0.0.1', '127.1.2.3', '[::1]']) {
    assert.equal(errorsOf({ serverAddress: `${host}:1`, raftAddress: `${host}:2`, expect: '1' }), '');
  }
});

test('startServer() refuses an open port that a program has put into a parsed config', async () => {
  const result = parse({ logLevel: 'silent' });
  assert.ok(result.ok);
  await assert.rejects(startWithDefaults({ ...result.config, serverAddress: '192.0.2.1:1' }), {
    message: OPEN_CLIENT_PORT,
  });
});
