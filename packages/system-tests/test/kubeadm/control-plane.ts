/**
 * Runs kubeadm's control-plane nodes on this machine. kubeadm writes the certificates and manifests, and each node has
 * a folder for its files and loopback ports for its addresses. This file stands in for the kubelet and crictl: it runs
 * the command of each manifest.
 */
import { execFile } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { promisify } from 'node:util';
import { freePorts, ProcessMember, QUORATE_ETCD, STEADY_ELECTION_MS, waitUntil } from '@quorate/testkit';
import { TOOLS } from '@quorate/testkit/common/tools';
import { shortLived } from '@quorate/testkit/processes/programs';
import { parse } from 'yaml';

export const KUBERNETES = path.join(TOOLS, 'kubernetes', 'bin');
export const NEW_ETCD = path.join(TOOLS, 'etcd-3.7');
export const SLOW_STEP_MS = 300_000;
const KUBELET_POLL_MS = 100;
/** kubeadm refuses a loopback address, so its manifests name this one, which relocated() replaces. */
const NODE_ADDRESS = '192.0.2.1';
const ETCD_ADDRESSES = ['127.0.0.1:2379', '127.0.0.1:2381', `${NODE_ADDRESS}:2379`, `${NODE_ADDRESS}:2380`];
const CRICTL = `[ "$1" != ps ] || ls "$(dirname "$0")/../running" | grep "$4" || true`;

const run = promisify(execFile);

interface Manifest {
  readonly spec: { readonly containers: readonly [{ readonly image: string; readonly command: readonly string[] }] };
}

export class ControlPlaneNode {
  readonly name: string;
  readonly apiPort: number;
  readonly #root: string;
  readonly #ports: readonly number[];
  readonly #pods = new Map<string, ProcessMember>();
  #kubelet: NodeJS.Timeout | undefined;

  private constructor(folder: string, name: string, [apiPort = 0, ...ports]: readonly number[]) {
    this.name = name;
    this.apiPort = apiPort;
    this.#root = path.join(folder, name);
    this.#ports = ports;
    for (const made of ['bin', 'running', 'etc/kubernetes/manifests', 'var/lib']) {
      mkdirSync(path.join(this.#root, made), { recursive: true });
    }
    const scripts = { crictl: CRICTL, quorate: `exec '${shortLived('quorate').join("' '")}' "$@"` };
    for (const [program, script] of Object.entries(scripts)) {
      writeFileSync(path.join(this.#root, 'bin', program), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
    }
    for (const program of ['etcdctl', 'etcdutl']) {
      symlinkSync(path.join(NEW_ETCD, program), path.join(this.#root, 'bin', program));
    }
    writeFileSync(path.join(this.#root, 'shell'), '');
  }

  static async create(folder: string, name: string): Promise<ControlPlaneNode> {
    return new ControlPlaneNode(folder, name, await freePorts(1 + ETCD_ADDRESSES.length));
  }

  /** Replaces the paths and addresses of a real node with those of this one. */
  relocated(text: string): string {
    return ETCD_ADDRESSES.reduce(
      (result, address, at) => result.replaceAll(new RegExp(`${address}\\b`, 'g'), `127.0.0.1:${this.#ports[at]}`),
      text.replaceAll(/\/etc\/kubernetes|\/var\/lib\//g, (found) => this.#root + found),
    );
  }

  /**
   * Runs commands in the node's shell, which keeps its variables, functions and directory. Rejects if a command fails.
   */
  async shell(commands: string): Promise<string> {
    const state = path.join(this.#root, 'shell');
    const keep = `{ export -p | grep '^declare -x '; declare -f; echo "cd '$PWD'"; } > '${state}'`;
    // `bash -e` overlooks a failure on the left of `&&`.
    const script = `. '${state}'\n${this.relocated(commands)}\ntest $? = 0\n${keep}`;
    const { stdout } = await run('bash', ['--norc', '-aec', script], {
      cwd: this.#root,
      env: { PATH: `${path.join(this.#root, 'bin')}${path.delimiter}${process.env['PATH']}` },
      timeout: SLOW_STEP_MS,
    }).catch((error: Error) => {
      throw new Error(`${error.message}\n${this.logs()}`);
    });
    return stdout;
  }

  /**
   * Does what `kubeadm init` does, or `kubeadm join` if there are earlier nodes. Only the first node runs its API
   * server, to save CPU time.
   */
  async start(earlier: readonly ControlPlaneNode[]): Promise<void> {
    const [first] = earlier;
    const pki = '/etc/kubernetes/pki';
    const config = path.join(this.#root, 'kubeadm.yaml');
    const { stdout: version } = await run(path.join(KUBERNETES, 'kubeadm'), ['version', '-o', 'short']);
    const phase = (...words: string[]): Promise<unknown> =>
      run(path.join(KUBERNETES, 'kubeadm'), ['init', 'phase', ...words, '--config', config], {
        env: { KUBEADM_INIT_DRYRUN_DIR: this.#root },
      });
    writeFileSync(config, this.relocated(this.#configuration(version.trim())));
    if (first === undefined) await phase('certs', 'all');
    else cpSync(first.relocated(pki), this.relocated(pki), { recursive: true });
    await phase('etcd', 'local', '--dry-run');
    await phase('control-plane', 'apiserver', '--dry-run');

    const written = (pod: string): string => readFileSync(path.join(this.#root, `${pod}.yaml`), 'utf8');
    let etcd = this.relocated(written('etcd').replaceAll(this.#root, ''));
    if (first !== undefined) {
      const access = `--cacert ${pki}/etcd/ca.crt --cert ${pki}/etcd/peer.crt --key ${pki}/etcd/peer.key`;
      const add = `etcdctl --endpoints https://127.0.0.1:2379 ${access} member add ${this.name} --peer-urls ${this.#peerUrl}`;
      await waitUntil(() => first.shell(add), `etcd adds ${this.name}`, { timeoutMs: SLOW_STEP_MS });
      const list = [...earlier, this].map((node) => `${node.name}=${node.#peerUrl}`).join(',');
      etcd = etcd.replace(/( *- --initial-cluster)=.*/, `$1=${list}\n$1-state=existing`);
    }
    writeFileSync(this.#manifest('etcd'), etcd);
    writeFileSync(
      this.#manifest('kube-apiserver'),
      this.relocated(written('kube-apiserver').replaceAll(this.#root, '')),
    );
    const pods = first === undefined ? ['etcd', 'kube-apiserver'] : ['etcd'];
    this.#kubelet = setInterval(() => {
      for (const pod of pods) this.#sync(pod);
    }, KUBELET_POLL_MS);
  }

  async stop(): Promise<void> {
    clearInterval(this.#kubelet);
    await Promise.all([...this.#pods.values()].map((pod) => pod.kill()));
  }

  logs(): string {
    return [...this.#pods.values()].map((pod) => pod.logText(15)).join('\n');
  }

  get #peerUrl(): string {
    return this.relocated(`https://${NODE_ADDRESS}:2380`);
  }

  #manifest(pod: string): string {
    return this.relocated(`/etc/kubernetes/manifests/${pod}.yaml`);
  }

  #configuration(kubernetesVersion: string): string {
    const apiVersion = 'kubeadm.k8s.io/v1beta4';
    const init = {
      localAPIEndpoint: { advertiseAddress: NODE_ADDRESS, bindPort: this.apiPort },
      nodeRegistration: { name: this.name, criSocket: `unix://${this.#root}/none.sock` },
    };
    const steady = { name: 'election-timeout', value: String(STEADY_ELECTION_MS) };
    // The watch cache begins at the server's start, so a watch from an earlier revision needs a resource without one.
    const apiFlags = [
      { name: 'bind-address', value: '127.0.0.1' },
      { name: 'watch-cache-sizes', value: 'configmaps#0' },
    ];
    const cluster = {
      kubernetesVersion,
      certificatesDir: '/etc/kubernetes/pki',
      etcd: { local: { dataDir: '/var/lib/etcd', extraArgs: [steady] } },
      apiServer: { certSANs: ['127.0.0.1'], extraArgs: apiFlags },
    };
    return [
      JSON.stringify({ apiVersion, kind: 'InitConfiguration', ...init }),
      JSON.stringify({ apiVersion, kind: 'ClusterConfiguration', ...cluster }),
    ].join('\n---\n');
  }

  /** Starts a pod whose manifest is there, also after a crash, and stops a pod whose manifest is gone. */
  #sync(pod: string): void {
    const marker = path.join(this.#root, 'running', pod);
    const isWanted = existsSync(this.#manifest(pod));
    const present = this.#pods.get(pod);
    if (present?.isRunning === true) {
      // A second SIGTERM would end the API server at once.
      if (!isWanted && !present.logLines().includes('--- sending SIGTERM')) void present.kill('SIGTERM');
      return;
    }
    rmSync(marker, { force: true });
    if (!isWanted) return;
    const [{ image, command }] = (parse(readFileSync(this.#manifest(pod), 'utf8')) as Manifest).spec.containers;
    const original = [path.join(pod === 'etcd' ? NEW_ETCD : KUBERNETES, pod)];
    const program = image.startsWith('registry.k8s.io/') ? original : QUORATE_ETCD;
    const started = new ProcessMember({
      name: `${this.name} ${image}`,
      address: '',
      peerAddress: '',
      dataDirectory: '',
      command: [...program, ...command.slice(1)],
      workingFolder: this.#root,
    });
    writeFileSync(marker, '');
    started.start();
    this.#pods.set(pod, started);
  }
}
