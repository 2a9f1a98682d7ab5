/**
 * A real control plane of Kubernetes as local processes: etcd, the API server, the controller manager and the
 * scheduler.
 */
import { execFile, execFileSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { request } from 'node:https';
import path from 'node:path';
import { text } from 'node:stream/consumers';
import { promisify } from 'node:util';
import { freePorts, ProcessMember, waitUntil } from '@quorate/testkit';
import { KUBERNETES, NEW_ETCD, SLOW_STEP_MS } from '../kubeadm/control-plane.js';
import type { Env } from './places.js';
import { ROOT } from './tools.js';

/** The controllers that the chart meets. The one for the nodes' health is missing, so a node needs no heartbeat. */
const CONTROLLERS = [
  ['statefulset', 'job', 'cronjob', 'disruption', 'garbagecollector', 'endpointslice'],
  ['persistentvolume-binder', 'pvc-protection', 'serviceaccount', 'root-ca-cert-publisher'],
].flat();

export class ControlPlane {
  /** The environment in which kubectl and Helm find this control plane, and none of the user's settings. */
  readonly env: Env;
  readonly kubeconfig: string;
  readonly #folder: string;
  readonly #address: string;
  readonly #token = randomUUID();
  readonly #programs: ProcessMember[] = [];
  #url = '';

  /** `folder` takes all files. The API server listens at `address`. */
  constructor(folder: string, address = '127.0.0.1') {
    this.#folder = folder;
    this.#address = address;
    this.kubeconfig = path.join(folder, 'kubeconfig');
    const PATH = `${KUBERNETES}${path.delimiter}${process.env['PATH']}`;
    // Go's programs need less CPU time if they collect garbage less often.
    this.env = { PATH, HOME: folder, KUBECONFIG: this.kubeconfig, GOGC: '400' };
  }

  get url(): string {
    return this.#url;
  }

  get certificate(): Buffer {
    return readFileSync(path.join(this.#folder, 'server.crt'));
  }

  async start(): Promise<void> {
    const [port, ...etcdPorts] = await freePorts(3);
    const [etcd, peer] = etcdPorts.map((one) => `http://127.0.0.1:${one}`);
    this.#url = `https://${this.#address}:${port}`;
    this.#writeCredentials();
    this.#launch(NEW_ETCD, 'etcd', {
      'listen-client-urls': etcd,
      'advertise-client-urls': etcd,
      'listen-peer-urls': peer,
      'unsafe-no-fsync': true,
    });
    await this.until(async () => (await fetch(`${etcd}/health`)).ok, 'etcd is ready');
    this.#launch(KUBERNETES, 'kube-apiserver', {
      'etcd-servers': etcd,
      'bind-address': this.#address,
      'advertise-address': this.#address,
      'secure-port': port,
      // A Service may not lead to a loopback address.
      'endpoint-reconciler-type': this.#address === '127.0.0.1' ? 'none' : 'lease',
      'service-cluster-ip-range': '10.96.0.0/24',
      'tls-cert-file': 'server.crt',
      'tls-private-key-file': 'server.key',
      'token-auth-file': 'users.csv',
      'authorization-mode': 'RBAC',
      'service-account-issuer': this.#url,
      'service-account-key-file': 'server.crt',
      'service-account-signing-key-file': 'server.key',
      'kubelet-preferred-address-types': 'InternalIP',
      'enable-admission-plugins': 'PodNodeSelector',
      // No controller would take the taint off a new node.
      'disable-admission-plugins': 'TaintNodesByCondition',
    });
    await this.until(() => this.call('GET', '/readyz'), 'the API server is ready');
    const common = { kubeconfig: this.kubeconfig, 'leader-elect': false, 'secure-port': 0 };
    this.#launch(KUBERNETES, 'kube-scheduler', common);
    this.#launch(KUBERNETES, 'kube-controller-manager', {
      ...common,
      controllers: CONTROLLERS.join(),
      'root-ca-file': 'server.crt',
    });
  }

  async stop(): Promise<void> {
    await Promise.all(this.#programs.map((program) => program.kill()));
  }

  /** Waits for a condition. A timeout shows the logs. */
  until<T>(condition: () => Promise<T | undefined | false>, what: string): Promise<T> {
    const evidence = (): string => this.#programs.map((program) => program.logText(10)).join('\n');
    return waitUntil(condition, what, { timeoutMs: SLOW_STEP_MS, evidence });
  }

  /** Runs commands in the repository's root, and returns their output. */
  async shell(commands: string): Promise<string> {
    const options = { cwd: ROOT, env: this.env, timeout: SLOW_STEP_MS };
    return (await promisify(execFile)('bash', ['--norc', '-eo', 'pipefail', '-c', commands], options)).stdout;
  }

  /** Sends one request to the API server, which costs far less than a start of kubectl. */
  call(method: string, route: string, body?: object): Promise<string> {
    const type = method === 'PATCH' ? 'application/merge-patch+json' : 'application/json';
    const bytes = Buffer.from(body === undefined ? '' : JSON.stringify(body));
    const headers = { authorization: `Bearer ${this.#token}`, 'content-type': type, 'content-length': bytes.length };
    return new Promise((resolve, reject) => {
      request(this.#url + route, { method, headers, ca: this.certificate }, (response) => {
        const isOk = (response.statusCode ?? 500) < 300;
        text(response).then((all) => (isOk ? resolve(all) : reject(new Error(`${method} ${route}: ${all}`))), reject);
      })
        .on('error', reject)
        .end(bytes);
    });
  }

  /**
   * Makes the default storage class, whose claims wait for their first pod as in most clusters, and volumes that serve
   * one claim each.
   */
  async addVolumes(count: number): Promise<void> {
    await this.call('POST', '/apis/storage.k8s.io/v1/storageclasses', {
      metadata: { name: 'local', annotations: { 'storageclass.kubernetes.io/is-default-class': 'true' } },
      provisioner: 'kubernetes.io/no-provisioner',
      volumeBindingMode: 'WaitForFirstConsumer',
      allowVolumeExpansion: true,
    });
    const anyNode = { matchExpressions: [{ key: 'kubernetes.io/hostname', operator: 'Exists' }] };
    for (let number = 1; number <= count; number += 1) {
      await this.call('POST', '/api/v1/persistentvolumes', {
        metadata: { name: `volume-${number}` },
        spec: {
          storageClassName: 'local',
          accessModes: ['ReadWriteOnce'],
          capacity: { storage: '8Gi' },
          local: { path: `/volumes/${number}` },
          nodeAffinity: { required: { nodeSelectorTerms: [anyNode] } },
        },
      });
    }
  }

  #writeCredentials(): void {
    const key = '-newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -keyout server.key';
    const names = `-subj /CN=kubernetes -addext subjectAltName=IP:${this.#address},IP:10.96.0.1`;
    const words = `req -x509 ${key} ${names} -out server.crt`.split(' ');
    execFileSync('openssl', words, { cwd: this.#folder, stdio: 'ignore' });
    writeFileSync(path.join(this.#folder, 'users.csv'), `${this.#token},tester,tester,system:masters\n`);
    const cluster = { server: this.#url, 'certificate-authority-data': this.certificate.toString('base64') };
    const config = {
      clusters: [{ name: 'local', cluster }],
      users: [{ name: 'tester', user: { token: this.#token } }],
      contexts: [{ name: 'local', context: { cluster: 'local', user: 'tester', namespace: 'quorate' } }],
      'current-context': 'local',
    };
    writeFileSync(this.kubeconfig, JSON.stringify(config), { mode: 0o600 });
  }

  #launch(folder: string, name: string, flags: Readonly<Record<string, unknown>>): void {
    const words = Object.entries(flags).map(([flag, value]) => `--${flag}=${String(value)}`);
    const program = new ProcessMember({
      name,
      address: '',
      peerAddress: '',
      dataDirectory: '',
      command: [path.join(folder, name), ...words],
      workingFolder: this.#folder,
      env: { ...this.env, NO_PROXY: '*' },
    });
    this.#programs.push(program);
    program.start();
  }
}
