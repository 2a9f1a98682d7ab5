/**
 * Runs the pods of a release as local processes. Containers restart when they exit, pods that are scaled away run their
 * preStop hook and keep their volumes, and the client Service leads to the pods whose probe succeeds.
 */
import { mkdirSync, rmSync } from 'node:fs';
import path from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { httpCall, ProcessCluster, type ProcessMember } from '@quorate/testkit';
import { shortLivedCommand } from '../common/support.js';
import { type Caller, type Credentials, callerWith } from './callers.js';
import { type Env, Network, Place, replaceFile } from './places.js';
import { type Container, NAMESPACE, type PodSpec, type Release, type Volume } from './release.js';

/** The name of the StatefulSet and of the client Service. */
const NAME = 'quorate';
const ACCOUNT = '/var/run/secrets/kubernetes.io/serviceaccount';
const ENTRYPOINT = '/usr/local/bin/quorate';
/** Delay before a container restarts. Kubernetes waits longer after the first restart. */
const RESTART_MS = 200;
const PROBE_EVERY_MS = 400;
/**
 * Timeout for settle(). A member restarted on an old volume may need sixty election timeouts to conclude that it was
 * removed.
 */
const SETTLE_TIMEOUT_MS = 180_000;

/** The programs of images that do not hold the present code, by the image's name. */
type Entrypoints = Readonly<Record<string, readonly string[]>>;

interface Pod {
  readonly spec: PodSpec;
  readonly place: Place;
  readonly member: ProcessMember;
  isDeleted: boolean;
  /** Whether the pod's node is down. */
  isAway: boolean;
  isReady: boolean;
  hasLostVolume: boolean;
  ended: Promise<unknown>;
}

export class Pods {
  /** A cluster whose members are the pods of the StatefulSet. */
  readonly cluster: ProcessCluster;
  /** The certificate and the password that the release has generated for clients. */
  readonly credentials: Credentials;
  readonly caller: Caller;
  readonly #release: Release;
  readonly #instead: Env;
  readonly #entrypoints: Entrypoints;
  readonly #network: Network;
  readonly #pods = new Map<string, Pod>();

  private constructor(cluster: ProcessCluster, release: Release, instead: Env, entrypoints: Entrypoints) {
    this.cluster = cluster;
    this.#release = release;
    this.#instead = instead;
    this.#entrypoints = entrypoints;
    this.#network = new Network(cluster.folder);
    const [files, auth] = [`${NAME}-client`, `${NAME}-auth`].map((name) =>
      release.has('Secret', name) ? release.secret(name) : undefined,
    );
    const tls = files && { ca: files['ca.crt'], cert: files['tls.crt'], key: files['tls.key'] };
    this.credentials = { tls, rootPassword: auth?.['root-password'] };
    this.caller = callerWith(this.credentials);
  }

  /** Starts the pods of an installed release. `instead` overrides or adds environment variables of the members. */
  static async start(release: Release, instead: Env = {}, entrypoints: Entrypoints = {}): Promise<Pods> {
    const cluster = await ProcessCluster.create({ size: 0, command: shortLivedCommand });
    const pods = new Pods(cluster, release, instead, entrypoints);
    await pods.follow();
    return pods;
  }

  get names(): readonly string[] {
    return [...this.#pods.keys()];
  }

  /** The pods to which the client Service leads. */
  get ready(): readonly string[] {
    return this.names.filter((name) => this.#pod(name).isReady);
  }

  get #set(): { replicas: number; readonly serviceName: string; readonly template: { readonly spec: PodSpec } } {
    return this.#release.get('StatefulSet', NAME).spec;
  }

  /** Like `kubectl scale`. */
  scale(replicas: number): Promise<void> {
    this.#set.replicas = replicas;
    return this.follow();
  }

  /**
   * Makes the pods match the release, and resolves when the surplus pods have stopped. As in Kubernetes, outdated pods
   * are replaced one after the other without waiting for the surplus ones, and the others get changed Secrets and
   * ConfigMaps while they run.
   */
  async follow(): Promise<void> {
    const wanted = Array.from({ length: this.#set.replicas }, (_, ordinal) => `${NAME}-${ordinal}`);
    const surplus = this.names.filter((name) => !wanted.includes(name));
    for (const name of wanted) if (!this.#pods.has(name)) this.#create(name);
    for (const { spec } of this.#pods.values()) for (const volume of spec.volumes) this.#mount(volume);
    const outdated = wanted.filter((name) => !isDeepStrictEqual(this.#pod(name).spec, this.#set.template.spec));
    const roll = async (): Promise<void> => {
      for (const name of outdated.toReversed()) {
        await this.restart(name);
        await this.cluster.waitFor(() => this.#pod(name).isReady, `${name} is ready`, SETTLE_TIMEOUT_MS);
      }
    };
    await Promise.all([roll(), ...surplus.map((name) => this.#delete(name))]);
  }

  /**
   * Simulates the loss of a Kubernetes node by killing the pod's process at once. With `staysAway`, the pod waits for
   * bringBack().
   */
  kill(name: string, options: { readonly losesVolume: boolean; readonly staysAway?: boolean }): void {
    const pod = this.#pod(name);
    pod.hasLostVolume ||= options.losesVolume;
    pod.isAway = options.staysAway === true;
    this.#setReady(pod, false);
    void pod.member.kill('SIGKILL');
  }

  bringBack(names: readonly string[] = this.names): void {
    for (const name of names) this.#pod(name).isAway = false;
  }

  /** Replaces one pod, as `kubectl delete pod` would. The new pod has the same volume. */
  async restart(name: string): Promise<void> {
    await this.#delete(name);
    this.#create(name);
  }

  /** Like `kubectl exec`. */
  exec(name: string, ...command: readonly string[]): Promise<string> {
    return this.#pod(name).place.run(command);
  }

  /** Runs a pod of another kind to its end, such as that of a job. */
  run(name: string, spec: PodSpec): Promise<string> {
    const [container] = spec.containers;
    return this.#placeOf(name, spec, {}).run(commandOf(container));
  }

  /** The local directory of a PersistentVolumeClaim. */
  claim(name: string): string {
    return path.join(this.cluster.folder, 'claims', name);
  }

  deleteClaim(name: string): void {
    rmSync(this.claim(name), { recursive: true, force: true });
  }

  /** Whether every pod of the StatefulSet is a voter, there are no other members, and all pods agree on this. */
  async isWhole(): Promise<boolean> {
    const names = this.names.toSorted().join();
    const statuses = [...(await this.cluster.statuses()).values()];
    const isKnownToAll = statuses.every((status) => {
      const voters = status?.members.map(({ name, voter }) => (voter ? name : '')) ?? [];
      return status?.leaderId !== 0 && voters.toSorted().join() === names;
    });
    return statuses.length === this.#set.replicas && isKnownToAll;
  }

  /**
   * Resolves when the cluster's members are exactly the StatefulSet's pods, and all are ready. Pods may exit and
   * restart meanwhile.
   */
  async settle(): Promise<void> {
    const what = `the members are the ${this.#set.replicas} pods, and ready`;
    const areReady = (): boolean => [...this.#pods.values()].every(({ isReady }) => isReady);
    await this.cluster.waitFor(async () => areReady() && (await this.isWhole()), what, SETTLE_TIMEOUT_MS);
  }

  /** Returns the cluster id that all pods share. Throws if their ids differ. */
  async clusterId(): Promise<number> {
    const ids = new Set([...(await this.cluster.statuses()).values()].map((status) => status?.clusterId));
    const [id] = ids;
    if (ids.size !== 1 || id === undefined) throw new Error(`the pods belong to clusters ${[...ids].join(', ')}`);
    return id;
  }

  async stop(): Promise<void> {
    const pods = [...this.#pods.values()];
    for (const pod of pods) pod.isDeleted = true;
    await Promise.all(pods.map(({ member, ended }) => Promise.all([member.kill('SIGKILL'), ended])));
    await this.cluster.stop();
  }

  #pod(name: string): Pod {
    const pod = this.#pods.get(name);
    if (pod === undefined) throw new Error(`there is no pod ${name}`);
    return pod;
  }

  /**
   * Publishes the names of both Services. Without a ready pod, the client Service leads to an address that refuses
   * connections.
   */
  #publish(): void {
    const { serviceName } = this.#set;
    const { ready } = this;
    const short = [
      [NAME, ready.length > 0 ? ready : ['nobody']] as const,
      [serviceName, this.names] as const,
      ...this.names.map((name) => [`${name}.${serviceName}`, [name]] as const),
    ];
    const long = short.map(([host, names]) => [`${host}.${NAMESPACE}.svc`, names] as const);
    this.#network.publish(Object.fromEntries([...short, ...long]));
  }

  /** Writes the files of a volume, and returns its directory. */
  #mount({ configMap, secret, persistentVolumeClaim }: Volume): string {
    if (persistentVolumeClaim !== undefined) return this.claim(persistentVolumeClaim.claimName);
    const name = secret?.secretName ?? configMap?.name ?? '';
    const files = secret === undefined ? this.#release.get('ConfigMap', name).data : this.#release.secret(name);
    const keys = secret?.items?.map(({ key }) => key);
    const folder = path.join(this.cluster.folder, 'files', [name, ...(keys ?? [])].join('-'));
    mkdirSync(folder, { recursive: true });
    for (const key of keys ?? Object.keys(files)) replaceFile(path.join(folder, key), files[key] ?? '');
    return folder;
  }

  #placeOf(pod: string, { containers: [container], volumes }: PodSpec, instead: Env): Place {
    const mounts = container.volumeMounts.map(({ name, mountPath }) => {
      // A mount without a volume comes from the StatefulSet's template for claims.
      const volume = volumes.find((one) => one.name === name);
      return [mountPath, volume === undefined ? this.claim(`${name}-${pod}`) : this.#mount(volume)] as const;
    });
    const fields: Env = { 'metadata.name': pod, 'metadata.namespace': NAMESPACE };
    const env: Record<string, string> = {};
    for (const { configMapRef } of container.envFrom ?? []) {
      Object.assign(env, this.#release.get('ConfigMap', configMapRef.name).data);
    }
    for (const { name, value, valueFrom } of container.env ?? []) {
      const text = value ?? fields[valueFrom?.fieldRef.fieldPath ?? ''] ?? '';
      env[name] = text.replace(/\$\((\w+)\)/g, (all, other: string) => env[other] ?? all);
    }
    const all = { ...Object.fromEntries(mounts), [ACCOUNT]: this.#release.account };
    return new Place(this.#network, pod, all, { ...env, ...this.#release.env, ...instead });
  }

  #create(name: string): void {
    const { spec } = this.#set.template;
    const place = this.#placeOf(name, spec, this.#instead);
    const [container] = spec.containers;
    const member = place.member(commandOf(container, this.#entrypoints[container.image]), '/data', this.caller);
    const state = { isDeleted: false, isAway: false, isReady: false, hasLostVolume: false };
    const pod: Pod = { spec, place, member, ...state, ended: Promise.resolve() };
    this.#pods.set(name, pod);
    this.cluster.members.push(member);
    this.#publish();
    pod.ended = Promise.all([this.#keepRunning(pod), this.#keepProbing(pod)]);
  }

  async #keepRunning(pod: Pod): Promise<void> {
    for (; !pod.isDeleted; await delay(RESTART_MS)) {
      if (pod.isAway) continue;
      if (pod.hasLostVolume) {
        pod.hasLostVolume = false;
        pod.member.wipe();
        mkdirSync(pod.member.dataDirectory);
      }
      pod.member.start();
      await pod.member.exited;
      this.#setReady(pod, false);
    }
  }

  /** Probes as the kubelet does, without TLS and without a user. */
  async #keepProbing(pod: Pod): Promise<void> {
    for (; !pod.isDeleted; await delay(PROBE_EVERY_MS)) {
      const answer = await httpCall({ address: pod.member.address, method: 'GET', path: '/readyz' });
      this.#setReady(pod, answer.kind === 'answer' && answer.status === 200 && pod.member.isRunning);
    }
  }

  #setReady(pod: Pod, isReady: boolean): void {
    if (pod.isReady === isReady) return;
    pod.isReady = isReady;
    this.#publish();
  }

  async #delete(name: string): Promise<void> {
    const pod = this.#pod(name);
    pod.isDeleted = true;
    await this.#runHook(pod);
    await pod.member.kill('SIGTERM');
    await pod.ended;
    this.#pods.delete(name);
    this.cluster.members.splice(this.cluster.members.indexOf(pod.member), 1);
    this.#publish();
  }

  /** Runs the pod's preStop hook, but only while its container is running. Kubernetes only reports a failed hook. */
  async #runHook({ spec, place, member }: Pod): Promise<void> {
    const command = spec.containers[0].lifecycle?.preStop.exec.command;
    if (command === undefined || !member.isRunning) return;
    const exited = new AbortController();
    void member.exited.then(() => exited.abort());
    await place.run(command, { signal: exited.signal }).catch((error: unknown) => {
      if (!exited.signal.aborted) process.stderr.write(`the hook of ${place.name} failed: ${String(error)}\n`);
    });
  }
}

function commandOf({ command, args = [] }: Container, entrypoint: readonly string[] = [ENTRYPOINT]): readonly string[] {
  return [...(command ?? entrypoint), ...args];
}
