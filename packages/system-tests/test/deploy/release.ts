/**
 * A release of the chart in a fake Kubernetes. Helm renders the objects, and looks up the installed ones through the
 * fake API server. The preStop hook reads the StatefulSet there too.
 */
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type Server } from 'node:https';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { parseAllDocuments } from 'yaml';
import type { Mode } from './callers.js';
import type { Env } from './places.js';
import { CHART, Tool } from './tools.js';

export const NAMESPACE = 'quorate';
const TOKEN = 'a-token';

/** The arguments of `helm install` for each mode. */
export const VALUES: Readonly<Record<Mode, readonly string[]>> = {
  plain: ['--set', 'trustedNetwork=true'],
  'with TLS and users': ['--set', 'tls.generate=true,auth.enabled=true'],
};

export interface Container {
  readonly image: string;
  readonly command?: readonly string[];
  readonly args?: readonly string[];
  readonly env?: readonly {
    readonly name: string;
    readonly value?: string;
    readonly valueFrom?: { readonly fieldRef: { readonly fieldPath: string } };
  }[];
  readonly envFrom?: readonly { readonly configMapRef: { readonly name: string } }[];
  readonly lifecycle?: { readonly preStop: { readonly exec: { readonly command: readonly string[] } } };
  readonly startupProbe?: { readonly failureThreshold: number; readonly httpGet: { readonly path: string } };
  readonly resources?: { readonly limits?: Env };
  readonly volumeMounts: readonly { readonly name: string; readonly mountPath: string }[];
}

export interface Volume {
  readonly name: string;
  readonly configMap?: { readonly name: string };
  readonly secret?: { readonly secretName: string; readonly items?: readonly { readonly key: string }[] };
  readonly persistentVolumeClaim?: { readonly claimName: string };
}

export interface PodSpec {
  readonly containers: readonly [Container];
  readonly volumes: readonly Volume[];
}

interface Template {
  readonly template: { readonly spec: PodSpec };
}

interface Kinds {
  readonly ConfigMap: { readonly data: Env };
  readonly Secret: { readonly data: Env };
  readonly NetworkPolicy: { readonly spec: { readonly egress?: readonly object[] } };
  readonly Pod: { readonly spec: PodSpec };
  readonly StatefulSet: { readonly spec: Template & { replicas: number; readonly serviceName: string } };
  readonly CronJob: {
    readonly spec: { readonly jobTemplate: { readonly spec: Template & { readonly activeDeadlineSeconds?: number } } };
  };
}

interface Manifest {
  readonly kind: string;
  readonly metadata: { readonly name: string };
}

/** The kinds of objects that the fake API server knows, by their group and version. */
const KINDS: Readonly<Record<string, readonly string[]>> = {
  v1: ['ConfigMap', 'PersistentVolumeClaim', 'Secret', 'Service', 'ServiceAccount'],
  'apps/v1': ['StatefulSet'],
  'batch/v1': ['CronJob', 'Job'],
  'networking.k8s.io/v1': ['NetworkPolicy'],
  'policy/v1': ['PodDisruptionBudget'],
  'rbac.authorization.k8s.io/v1': ['Role', 'RoleBinding'],
};

/** Answers a client that asks which kinds of objects exist. */
function discovery(url: string): object | undefined {
  if (url === '/version') return { major: '1', minor: '33', gitVersion: 'v1.33.0' };
  if (url === '/api') return { versions: ['v1'] };
  if (url === '/apis') {
    const named = Object.keys(KINDS).filter((one) => one !== 'v1');
    return {
      groups: named.map((one) => ({ name: path.dirname(one), versions: [{ groupVersion: one, version: 'v1' }] })),
    };
  }
  const groupVersion = url.replace(/^\/apis?\//, '');
  const resources = KINDS[groupVersion]?.map((kind) => ({ kind, name: `${kind.toLowerCase()}s`, namespaced: true }));
  return resources && { groupVersion, resources };
}

export class Release {
  /** The service account's files, as a pod gets them. */
  readonly account: string;
  /** The directory of the chart that install() renders. */
  chart: string = CHART;
  readonly #helm: Tool;
  readonly #folder = mkdtempSync(path.join(tmpdir(), 'quorate-release-'));
  readonly #objects = new Map<string, Manifest>();
  readonly #api: Server;

  private constructor(helm: Tool) {
    this.#helm = helm;
    this.account = path.join(this.#folder, 'account');
    mkdirSync(this.account);
    writeFileSync(path.join(this.account, 'token'), TOKEN);
    const [key, cert] = [path.join(this.#folder, 'api.key'), path.join(this.account, 'ca.crt')];
    const subject = ['-subj', '/CN=kubernetes', '-addext', 'subjectAltName=IP:127.0.0.1'];
    const kind = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1', '-nodes', '-days', '2'];
    execFileSync('openssl', ['req', '-x509', ...kind, ...subject, '-keyout', key, '-out', cert], { stdio: 'ignore' });
    this.#api = createServer({ key: readFileSync(key), cert: readFileSync(cert) }, (incoming, outgoing) => {
      const isKnown = incoming.headers.authorization === `Bearer ${TOKEN}`;
      const found = isKnown ? this.#objectAt(incoming.url?.split('?')[0] ?? '') : undefined;
      outgoing.writeHead(isKnown ? (found === undefined ? 404 : 200) : 401, { 'content-type': 'application/json' });
      outgoing.end(JSON.stringify(found));
    });
  }

  /** Starts the API server, without any object. */
  static async open(helm: Tool): Promise<Release> {
    const release = new Release(helm);
    await once(release.#api.listen(0, '127.0.0.1'), 'listening');
    return release;
  }

  close(): void {
    this.#api.close();
    rmSync(this.#folder, { recursive: true, force: true });
  }

  /** The variables by which a pod finds the API server. */
  get env(): Env {
    const { address, port } = this.#api.address() as AddressInfo;
    return { KUBERNETES_SERVICE_HOST: address, KUBERNETES_SERVICE_PORT: String(port) };
  }

  /** Like `helm upgrade --install` with these arguments. */
  async install(...values: readonly string[]): Promise<void> {
    const server = `https://127.0.0.1:${this.env['KUBERNETES_SERVICE_PORT']}`;
    const kubeconfig = path.join(this.#folder, 'kubeconfig');
    const config = {
      clusters: [{ name: 'fake', cluster: { server, 'certificate-authority': path.join(this.account, 'ca.crt') } }],
      users: [{ name: 'fake', user: { token: TOKEN } }],
      contexts: [{ name: 'fake', context: { cluster: 'fake', user: 'fake' } }],
      'current-context': 'fake',
    };
    writeFileSync(kubeconfig, JSON.stringify(config), { mode: 0o600 });
    const helm = [`KUBECONFIG=${kubeconfig}`, `KUBECACHEDIR=${this.#folder}`, this.#helm.file];
    const flags = ['--namespace', NAMESPACE, '--dry-run=server', '--disable-openapi-validation', '--take-ownership'];
    this.apply(await new Tool('env').run(...helm, 'template', 'quorate', this.chart, ...flags, ...values));
  }

  /** Like `kubectl apply`. */
  apply(yaml: string): void {
    for (const document of parseAllDocuments(yaml)) {
      const object = document.toJS() as Manifest | null;
      if (object !== null) this.#objects.set(`${object.kind}/${object.metadata.name}`, object);
    }
  }

  has(kind: keyof Kinds, name: string): boolean {
    return this.#objects.has(`${kind}/${name}`);
  }

  get<Kind extends keyof Kinds>(kind: Kind, name: string): Kinds[Kind] {
    if (!this.has(kind, name)) throw new Error(`there is no ${kind} ${name}`);
    return this.#objects.get(`${kind}/${name}`) as unknown as Kinds[Kind];
  }

  /** The decoded files of a Secret. */
  secret(name: string): Env {
    const files = Object.entries(this.get('Secret', name).data);
    return Object.fromEntries(files.map(([file, text]) => [file, Buffer.from(text, 'base64').toString()]));
  }

  #objectAt(url: string): object | undefined {
    if (url === `/api/v1/namespaces/${NAMESPACE}/secrets`) return { apiVersion: 'v1', kind: 'SecretList', items: [] };
    const [, secret] = new RegExp(`^/api/v1/namespaces/${NAMESPACE}/secrets/(.+)$`).exec(url) ?? [];
    const [, set] = new RegExp(`^/apis/apps/v1/namespaces/${NAMESPACE}/statefulsets/(.+)$`).exec(url) ?? [];
    return discovery(url) ?? this.#objects.get(`Secret/${secret}`) ?? this.#objects.get(`StatefulSet/${set}`);
  }
}
