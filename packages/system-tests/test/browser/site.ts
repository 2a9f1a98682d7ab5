/**
 * A cluster of three processes that serve the web page. node1 and node2 allow changes, and node3's page is read-only.
 */
import { appendFileSync } from 'node:fs';
import http from 'node:http';
import https from 'node:https';
import path from 'node:path';
import { json } from 'node:stream/consumers';
import { type ClientStore, connect } from '@quorate/client';
import { ProcessCluster, type ProcessMember, STEADY_ENV, TestCa, waitUntil } from '@quorate/testkit';
import { shortLivedCommand } from '../common/support.js';

/** `secure` has TLS and users. */
export type Mode = 'plain' | 'secure';

/** The password of every user. */
export const PASSWORD = 'a password for tests';

export class Site {
  readonly mode: Mode;
  readonly cluster: ProcessCluster;
  readonly #ca: string | undefined;
  readonly #cleanUps: (() => unknown)[];
  readonly #tokens = new Map<string, Promise<string>>();
  /** A client with every permission. */
  store!: ClientStore;

  private constructor(mode: Mode, cluster: ProcessCluster, ca: string | undefined, cleanUps: (() => unknown)[]) {
    this.mode = mode;
    this.cluster = cluster;
    this.#ca = ca;
    this.#cleanUps = cleanUps;
  }

  static async start(mode: Mode, settings: Readonly<Record<string, string>> = {}): Promise<Site> {
    const cleanUps: (() => unknown)[] = [];
    const owner = { after: (cleanUp: () => void) => void cleanUps.push(cleanUp) };
    const ca = mode === 'secure' ? new TestCa(owner) : undefined;
    const env = { ...STEADY_ENV, ...(ca && secureSettings(ca)), ...settings };
    const cluster = await ProcessCluster.create({ size: 3, command: shortLivedCommand, env });
    appendFileSync(path.join(cluster.folder, 'node3.env'), 'QUORATE_UI=read-only\n');
    const site = new Site(mode, cluster, ca?.pair.cert, cleanUps);
    cleanUps.push(() => cluster.stop());
    try {
      await site.mend();
      site.store = await site.connect();
      await waitUntil(
        async () => (await site.store.client.cluster.members()).members.filter((one) => !one.isLearner).length === 3,
      );
    } catch (error) {
      await site.stop();
      throw error;
    }
    return site;
  }

  origin(member: ProcessMember = this.cluster.member('node1')): string {
    return `${this.mode === 'secure' ? 'https' : 'http'}://${member.address}`;
  }

  /** Connects another client, which is closed with the site at the latest. */
  async connect(user: string = 'root'): Promise<ClientStore> {
    const endpoints = this.cluster.members.map((member) => this.origin(member));
    const secure = this.#ca !== undefined && { tls: { ca: this.#ca }, auth: { user, password: PASSWORD } };
    const store = await connect({ endpoints, ...secure });
    this.#cleanUps.push(() => store.close({ timeoutMs: 0 }));
    return store;
  }

  /** Adds a user, and a role of the same name with these permissions on prefixes. */
  async addUser(name: string, prefixes: Readonly<Record<string, 'read' | 'write' | 'readwrite'>> = {}): Promise<void> {
    const { auth } = this.store.client;
    await auth.addUser(name, PASSWORD);
    await auth.addRole(name);
    await auth.grantRole(name, name);
    for (const [prefix, access] of Object.entries(prefixes)) await auth.grantPermission(name, access, { prefix });
  }

  /** Returns a user's token. Each user logs in only once, because checking a password is slow on purpose. */
  token(user: string): Promise<string> {
    const login = async (): Promise<string> => {
      const { status, body } = await this.#post(`${this.origin()}/ui/api/1/login`, { name: user, password: PASSWORD });
      if (status !== 200) throw new Error(`${user} cannot log in: ${JSON.stringify(body)}`);
      return (body as { token: string }).token;
    };
    const token = this.#tokens.get(user) ?? login();
    this.#tokens.set(user, token);
    return token;
  }

  /** Makes one of the page's calls without a browser. */
  async call(
    name: string,
    request: object,
    options: { readonly user?: string; readonly member?: ProcessMember } = {},
  ): Promise<{ status: number; body: unknown }> {
    const token = this.mode === 'secure' ? await this.token(options.user ?? 'root') : undefined;
    return this.#post(`${this.origin(options.member)}/ui/api/1/${name}`, request, token);
  }

  /** Compares the members, and returns the result. */
  async check(): Promise<string | undefined> {
    const token = this.mode === 'secure' ? await this.token('root') : undefined;
    const { body } = await this.#post(`${this.origin()}/cluster/check`, {}, token);
    return (body as { readonly result?: string }).result;
  }

  /** Returns the leader, as the first running member knows it. */
  leader(): Promise<ProcessMember> {
    return waitUntil(async () => {
      const { client } = this.store;
      const [{ leaderId }, { members }] = await Promise.all([client.maintenance.status(), client.cluster.members()]);
      const name = members.find(({ id }) => id === leaderId)?.name;
      return this.cluster.members.find((member) => member.name === name && member.isUp);
    }, 'a running member leads');
  }

  /** Starts and resumes the members that a test has killed or paused. */
  async mend(): Promise<void> {
    const down = this.cluster.members.filter((member) => !member.isUp);
    for (const member of down) member[member.isRunning ? 'resume' : 'start']();
    if (down.length > 0) await Promise.all(this.cluster.members.map((member) => member.waitReady()));
  }

  async stop(): Promise<void> {
    for (const cleanUp of this.#cleanUps.splice(0).toReversed()) await cleanUp();
  }

  async #post(url: string, request: object, token?: string): Promise<{ status: number; body: unknown }> {
    const headers = {
      'content-type': 'application/json',
      'quorate-ui': '1',
      ...(token && { authorization: `Bearer ${token}` }),
    };
    const options = { method: 'POST', headers, agent: false, ca: this.#ca };
    const response = await new Promise<http.IncomingMessage>((resolve, reject) => {
      const sent = (this.mode === 'secure' ? https : http).request(url, options, resolve);
      sent.once('error', reject).end(JSON.stringify(request));
    });
    return { status: response.statusCode ?? 0, body: await json(response) };
  }
}

function secureSettings(ca: TestCa): Record<string, string> {
  const { certFile, keyFile } = ca.issue('member', 'server');
  return {
    QUORATE_TLS_CERT_FILE: certFile,
    QUORATE_TLS_KEY_FILE: keyFile,
    QUORATE_TLS_PLAIN: 'probes',
    QUORATE_PEER_TLS_CERT_FILE: certFile,
    QUORATE_PEER_TLS_KEY_FILE: keyFile,
    QUORATE_PEER_TLS_CA_FILE: ca.caFile,
    QUORATE_JOIN_TOKEN: 'a-join-token-for-tests',
    QUORATE_ROOT_PASSWORD: PASSWORD,
  };
}
