/**
 * Simulates the chart's StatefulSet with local processes and a fake Kubernetes API that reports the replica count. Containers restart
 * when they exit, and scaled-down pods run their preStop hook and keep their volumes.
 */
import { execFileSync, spawn } from 'node:child_process';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type Server } from 'node:https';
import type { AddressInfo } from 'node:net';
import path from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { ProcessCluster, type ProcessMember } from '@quorate/replica/testing';
import { parseAllDocuments } from 'yaml';
import { shortLivedCommand } from '../processes/support.js';
import { type Env, Place } from './places.js';

interface Variable {
  readonly name: string;
  readonly value?: string;
  readonly valueFrom?: { readonly fieldRef: { readonly fieldPath: string } };
}

interface Container {
  readonly args: readonly string[];
  readonly env: readonly Variable[];
  readonly lifecycle: { readonly preStop: { readonly exec: { readonly command: readonly string[] } } };
  readonly volumeMounts: readonly { readonly name: string; readonly mountPath: string }[];
}

interface StatefulSet {
  readonly kind: string;
  readonly metadata: { readonly name: string };
  readonly spec: {
    readonly replicas: number;
    readonly serviceName: string;
    readonly template: { readonly spec: { readonly containers: readonly [Container] } };
  };
}

interface ConfigMap {
  readonly kind: string;
  readonly data: Readonly<Record<string, string>>;
}

const NAMESPACE = 'quorate';
const ACCOUNT = '/var/run/secrets/kubernetes.io/serviceaccount';
const TOKEN = 'a token';
/** Delay before a container restarts. Kubernetes waits longer after the first restart. */
const RESTART_MS = 200;
/** Timeout for settle(). A member restarted on an old volume may need sixty election timeouts to conclude that it was removed. */
const SETTLE_TIMEOUT_MS = 180_000;

interface Pod {
  readonly place: Place;
  readonly member: ProcessMember;
  readonly env: Env;
  isDeleted: boolean;
  hasLostVolume: boolean;
  ended: Promise<void>;
}

export class Pods {
  /** A cluster whose members are the pods of the StatefulSet. */
  readonly cluster: ProcessCluster;
  readonly #set: StatefulSet;
  readonly #instead: Env;
  readonly #scripts: Readonly<Record<string, string>>;
  readonly #places = new Map<string, Place>();
  readonly #pods = new Map<string, Pod>();
  #api: Server | undefined;
  #apiPort = 0;
  #replicas = 0;

  private constructor(cluster: ProcessCluster, manifests: readonly unknown[], instead: Env) {
    this.cluster = cluster;
    this.#instead = instead;
    this.#set = (manifests as readonly StatefulSet[]).find(({ kind }) => kind === 'StatefulSet') as StatefulSet;
    this.#scripts = ((manifests as readonly ConfigMap[]).find(({ kind }) => kind === 'ConfigMap') as ConfigMap).data;
  }

  /** Starts the pods of a rendered chart. The second argument overrides or adds environment variables. */
  static async start(file: string, instead: Env = {}): Promise<Pods> {
    const manifests = parseAllDocuments(readFileSync(file, 'utf8')).map((document) => document.toJS() as unknown);
    const pods = new Pods(await ProcessCluster.create({ size: 0, command: shortLivedCommand }), manifests, instead);
    await pods.#startApi();
    await pods.scale(pods.#set.spec.replicas);
    return pods;
  }

  get names(): readonly string[] {
    return [...this.#pods.keys()];
  }

  /** Resolves when the surplus pods have stopped. New pods may still be starting. */
  async scale(replicas: number): Promise<void> {
    this.#replicas = replicas;
    const { name } = this.#set.metadata;
    const wanted = Array.from({ length: replicas }, (_, ordinal) => `${name}-${ordinal}`);
    const leaving = [...this.#pods.values()].filter(({ place }) => !wanted.includes(place.name));
    for (const one of wanted) if (!this.#pods.has(one)) this.#create(one);
    await Promise.all(leaving.map((pod) => this.#delete(pod)));
  }

  /** Simulates the loss of a Kubernetes node by killing the pod's process at once. With `losesVolume`, the pod also loses its volume. */
  kill(name: string, options: { readonly losesVolume: boolean }): void {
    const pod = this.#pod(name);
    pod.hasLostVolume ||= options.losesVolume;
    void pod.member.kill('SIGKILL');
  }

  /** Removes the volumes of pods that are not running. */
  deleteVolumes(): void {
    for (const [name, place] of this.#places) {
      if (this.#pods.has(name)) throw new Error(`${name} runs`);
      rmSync(place.path('/data'), { recursive: true });
      place.mount();
    }
  }

  /** Rewrites a container's arguments to use local addresses and paths. Paths are resolved against the mounts of the pod `name`. */
  argumentsIn(name: string, container: { readonly args: readonly string[] }): readonly string[] {
    return container.args.map((word) => this.#placeOf(name).value(word, (host) => this.#hostOf(host)));
  }

  /**
   * Replaces one pod, as `kubectl delete pod` or a rolling update would. Runs the preStop hook and sends SIGTERM. A new pod then starts on
   * the same volume.
   */
  async restart(name: string): Promise<void> {
    const pod = this.#pod(name);
    await this.#runHook(pod);
    await pod.member.kill('SIGTERM');
  }

  /** Whether every pod of the StatefulSet is a voter, there are no other members, and all pods agree on this. */
  async isWhole(): Promise<boolean> {
    const names = this.names.toSorted().join();
    const statuses = [...(await this.cluster.statuses()).values()];
    const isKnownToAll = statuses.every((status) => {
      const voters = status?.members.map(({ name, voter }) => (voter ? name : '')) ?? [];
      return status?.leaderId !== 0 && voters.toSorted().join() === names;
    });
    return statuses.length === this.#replicas && isKnownToAll;
  }

  /** Resolves when the cluster's members are exactly the StatefulSet's pods, and all are ready. Pods may exit and restart meanwhile. */
  async settle(): Promise<void> {
    const what = `the members are the ${this.#replicas} pods, and ready`;
    await this.cluster.waitFor(async () => (await this.isWhole()) && (await this.#areReady()), what, SETTLE_TIMEOUT_MS);
  }

  async #areReady(): Promise<boolean> {
    const probe = { method: 'GET', path: '/readyz' } as const;
    const answers = await Promise.all(this.cluster.members.map((member) => member.call(probe)));
    return answers.every((answer) => answer.kind === 'answer' && answer.status === 200);
  }

  /** Returns the cluster id that all pods share. Throws if their ids differ. */
  async clusterId(): Promise<number> {
    const ids = new Set([...(await this.cluster.statuses()).values()].map((status) => status?.clusterId));
    const [id] = ids;
    if (ids.size !== 1 || id === undefined) throw new Error(`the pods belong to clusters ${[...ids].join(', ')}`);
    return id;
  }

  async stop(): Promise<void> {
    for (const pod of this.#pods.values()) pod.isDeleted = true;
    await this.cluster.stop();
    await Promise.all([...this.#pods.values()].map(({ ended }) => ended));
    this.#api?.close();
  }

  #pod(name: string): Pod {
    const pod = this.#pods.get(name);
    if (pod === undefined) throw new Error(`there is no pod ${name}`);
    return pod;
  }

  /** Returns the address for a pod's name within its headless Service. */
  #hostOf(host: string): string | undefined {
    const [name = '', service, namespace = NAMESPACE, kind = 'svc'] = host.split('.');
    if (service !== this.#set.spec.serviceName || namespace !== NAMESPACE || kind !== 'svc') return undefined;
    return this.#placeOf(name).address;
  }

  /** Returns the pod's address and folder. Both outlive the pod, so that a restarted pod finds its volume again. */
  #placeOf(name: string): Place {
    const [container] = this.#set.spec.template.spec.containers;
    const mounts = [...container.volumeMounts.map(({ mountPath }) => mountPath), ACCOUNT];
    const place = this.#places.get(name) ?? new Place({ name, folder: this.cluster.folder, mounts });
    this.#places.set(name, place);
    return place;
  }

  #create(name: string): void {
    const place = this.#placeOf(name);
    for (const [file, text] of Object.entries(this.#scripts)) {
      writeFileSync(path.join(place.path('/scripts'), file), text);
    }
    writeFileSync(path.join(place.path(ACCOUNT), 'token'), TOKEN);
    writeFileSync(path.join(place.path(ACCOUNT), 'ca.crt'), readFileSync(path.join(this.cluster.folder, 'ca.crt')));
    const env = place.env(this.#variables(name), (host) => this.#hostOf(host));
    const member = place.member(env);
    const pod: Pod = { place, member, env, isDeleted: false, hasLostVolume: false, ended: Promise.resolve() };
    this.#pods.set(name, pod);
    this.cluster.members.push(member);
    pod.ended = this.#keepRunning(pod);
  }

  #variables(name: string): Env {
    const fields: Env = { 'metadata.name': name, 'metadata.namespace': NAMESPACE };
    const env: Record<string, string> = {};
    for (const variable of this.#set.spec.template.spec.containers[0].env) {
      const text =
        this.#instead[variable.name] ?? variable.value ?? fields[variable.valueFrom?.fieldRef.fieldPath ?? ''] ?? '';
      env[variable.name] = text.replace(/\$\((\w+)\)/g, (all, other: string) => env[other] ?? all);
    }
    return { ...env, ...this.#instead };
  }

  async #keepRunning(pod: Pod): Promise<void> {
    while (!pod.isDeleted) {
      if (pod.hasLostVolume) {
        pod.hasLostVolume = false;
        pod.member.wipe();
        pod.place.mount();
      }
      pod.member.start();
      await pod.member.exited;
      await delay(RESTART_MS);
    }
  }

  async #delete(pod: Pod): Promise<void> {
    pod.isDeleted = true;
    await this.#runHook(pod);
    await pod.member.kill('SIGTERM');
    await pod.ended;
    this.#pods.delete(pod.place.name);
    this.cluster.members.splice(this.cluster.members.indexOf(pod.member), 1);
  }

  /** Runs the pod's preStop hook, but only if its container is running. */
  async #runHook({ place, member, env }: Pod): Promise<void> {
    if (!member.isRunning) return;
    const [, ...words] = this.#set.spec.template.spec.containers[0].lifecycle.preStop.exec.command;
    const kubernetes = { KUBERNETES_SERVICE_HOST: '127.0.0.1', KUBERNETES_SERVICE_PORT: String(this.#apiPort) };
    const hook = spawn(
      process.execPath,
      words.map((word) => place.path(word)),
      { env: { ...env, ...kubernetes }, stdio: ['ignore', 'inherit', 'inherit'] },
    );
    // As in Kubernetes, the preStop hook is killed when its container exits.
    void member.exited.then(() => hook.kill('SIGKILL'));
    await new Promise((resolve) => {
      hook.once('close', resolve);
    });
  }

  async #startApi(): Promise<void> {
    const { folder } = this.cluster;
    const [key, certificate] = [path.join(folder, 'ca.key'), path.join(folder, 'ca.crt')];
    const subject = ['-subj', '/CN=kubernetes', '-addext', 'subjectAltName=IP:127.0.0.1'];
    const kind = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1', '-nodes', '-days', '2'];
    execFileSync('openssl', ['req', '-x509', ...kind, ...subject, '-keyout', key, '-out', certificate], {
      stdio: 'ignore',
    });
    const { name } = this.#set.metadata;
    const own = `/apis/apps/v1/namespaces/${NAMESPACE}/statefulsets/${name}`;
    const api = createServer({ key: readFileSync(key), cert: readFileSync(certificate) }, (incoming, outgoing) => {
      const isKnown = incoming.headers.authorization === `Bearer ${TOKEN}`;
      const status = isKnown ? (incoming.url === own ? 200 : 404) : 401;
      outgoing.writeHead(status, { 'content-type': 'application/json' });
      outgoing.end(JSON.stringify({ metadata: { name }, spec: { replicas: this.#replicas } }));
    });
    await new Promise<void>((resolve) => {
      api.listen(0, '127.0.0.1', resolve);
    });
    this.#api = api;
    this.#apiPort = (api.address() as AddressInfo).port;
    rmSync(key);
  }
}
