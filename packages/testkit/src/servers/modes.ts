/**
 * The modes in which the command line's suites run: plain, and with TLS and users, where root has a password or a
 * certificate.
 */
import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, type TestContext, type TestOptions, test } from 'node:test';
import type { CliIo } from '@quorate/cli/common/io';
import { Client, type ClientOptions } from '@quorate/client';
import { makeCertificate } from '@quorate/io/tls';
import type { MemberExecutor } from '@quorate/member';
import { type HttpTlsOptions, ServerTls } from '@quorate/server/internal';
import { EtcdServers, type EtcdServersOptions, QUORATE_ETCD } from '../index.js';
import { CHEAP_HASH, PASSWORD } from './auth-server.js';
import { type CliResult, quorate } from './command-line.js';
import { type RunningEtcd, runEtcd, type TestEtcdOptions } from './server.js';

type Login = 'none' | 'password' | 'certificate';

const NAMES: Readonly<Record<Login, string>> = {
  none: 'plain',
  password: 'TLS and a password',
  certificate: 'TLS and a certificate',
};

const dir = mkdtempSync(path.join(tmpdir(), 'quorate-modes-'));
after(() => rmSync(dir, { recursive: true, force: true }));

function fileWith(name: string, content: string): string {
  writeFileSync(path.join(dir, name), content);
  return path.join(dir, name);
}

const ca = makeCertificate({ commonName: 'test CA', use: 'ca', days: 30 });
const caFile = fileWith('ca.crt', ca.cert);

function issue(commonName: string, use: 'server' | 'client'): { readonly certFile: string; readonly keyFile: string } {
  const hosts = use === 'server' ? ['localhost', '127.0.0.1', '::1'] : [];
  const { cert, key } = makeCertificate({ commonName, use, days: 30, hosts }, ca);
  return { certFile: fileWith(`${commonName}.crt`, cert), keyFile: fileWith(`${commonName}.key`, key) };
}

const [server, root] = [issue('server', 'server'), issue('root', 'client')];

const ENVS: Readonly<Record<Login, Readonly<Record<string, string>>>> = {
  none: {},
  password: { QUORATE_CACERT: caFile, QUORATE_USER: 'root', QUORATE_PASSWORD_FILE: fileWith('root', `${PASSWORD}\n`) },
  certificate: { QUORATE_CACERT: caFile, QUORATE_CERT: root.certFile, QUORATE_KEY: root.keyFile },
};

const ignore = (): void => {};

export class Mode {
  readonly login: Login;
  readonly name: string;
  /** Variables with which the command line reaches this mode's servers as root. */
  readonly env: Readonly<Record<string, string>>;

  constructor(login: Login) {
    this.login = login;
    this.name = NAMES[login];
    this.env = ENVS[login];
  }

  readonly quorate = (
    argv: readonly string[],
    env: Record<string, string> = {},
    more?: Partial<CliIo>,
  ): Promise<CliResult> => quorate(argv, { ...this.env, ...env }, more);

  /** Starts a server in this process. */
  readonly runEtcd = async (t: TestContext, options: TestEtcdOptions = {}): Promise<RunningEtcd> => {
    // Add root through the member's unwrapped API, because a test's wrapper may refuse every write.
    let own: MemberExecutor | undefined;
    const executor = (given: MemberExecutor): MemberExecutor => {
      own = given;
      return options.executor?.(given) ?? given;
    };
    const running = await runEtcd(t, { ...options, executor, tls: await this.tls(t) });
    await this.addRoot(own ?? assert.fail());
    return running;
  };

  /** Starts `quorate-etcd` processes. Restored members have their users already. */
  async startServers(options: Pick<EtcdServersOptions, 'members' | 'prepare'> = {}): Promise<EtcdServers> {
    if (this.login === 'none') return await EtcdServers.start({ ...options, command: QUORATE_ETCD });

    assert.equal(this.login, 'password', 'the wait for healthy processes shows no certificate');
    const flags = { 'cert-file': server.certFile, 'key-file': server.keyFile };
    const servers = await EtcdServers.start({ ...options, command: QUORATE_ETCD, scheme: 'https', flags });
    if (options.prepare !== undefined) return servers;

    const client = new Client(this.clientOptions(servers.endpoints));
    try {
      await client.auth.addUser('root', PASSWORD);
      await client.auth.grantRole('root', 'root');
      await client.auth.enable();
    } finally {
      await client.close();
    }
    return servers;
  }

  /** The servers' certificate and key, or undefined in the plain mode. */
  get serverPair(): { readonly cert: Buffer; readonly key: Buffer } | undefined {
    return this.login === 'none'
      ? undefined
      : { cert: readFileSync(server.certFile), key: readFileSync(server.keyFile) };
  }

  clientOptions(addresses: readonly string[]): ClientOptions {
    if (this.login === 'none') return { endpoints: addresses };
    const endpoints = addresses.map((address) => address.replace(/^(?:https:\/\/)?/, 'https://'));
    if (this.login === 'password') {
      return { endpoints, tls: { ca: ca.cert }, auth: { user: 'root', password: PASSWORD } };
    }
    return { endpoints, tls: { ca: ca.cert, cert: readFileSync(root.certFile), key: readFileSync(root.keyFile) } };
  }

  async tls(t: TestContext): Promise<HttpTlsOptions | undefined> {
    if (this.login === 'none') return undefined;
    const namesUsers = this.login === 'certificate';
    const clients = { ...server, ...(namesUsers && { caFile }), namesUsers, plain: 'refused' } as const;
    const tls = await ServerTls.open(
      { clients, members: undefined },
      { dir, hosts: [], isProbe: () => false, listener: {}, onExpiry: ignore, onRefused: ignore },
    );
    t.after(() => tls.close());
    return tls.http;
  }

  /** Enables authentication, unless the mode is plain. */
  async addRoot(executor: MemberExecutor): Promise<void> {
    if (this.login === 'none') return;
    for (const change of [
      { change: 'add-user', user: 'root', passwordHash: CHEAP_HASH },
      { change: 'grant-role', user: 'root', role: 'root' },
      { change: 'enable', tokenKey: Buffer.alloc(32, 1) },
    ] as const) {
      await new Promise((resolve) =>
        executor.execute({ operation: { kind: 'auth', ...change }, limits: undefined }, resolve),
      );
    }
    assert.ok(executor.rights().auth.isEnabled);
  }
}

/** The modes of tests whose servers are processes. */
export const PROCESS_MODES: readonly Mode[] = [new Mode('none'), new Mode('password')];
const MODES: readonly Mode[] = [...PROCESS_MODES, new Mode('certificate')];

/** Declares a test once for each mode. */
export function testModes(
  name: string,
  body: (t: TestContext, mode: Mode) => Promise<void>,
  options: TestOptions = {},
): void {
  for (const mode of MODES) test(`${name} (${mode.name})`, options, (t) => body(t, mode));
}
