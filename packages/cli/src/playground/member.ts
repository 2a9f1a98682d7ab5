/** One member of the playground: a `quorate serve` process, its data directory, and what it last reported. */
import { rmSync } from 'node:fs';
import { Agent, get } from 'node:http';
import { type AddressInfo, createServer } from 'node:net';
import path from 'node:path';
import { createInterface } from 'node:readline';
import { json } from 'node:stream/consumers';
import type { MemberStatus } from '@quorate/member';
import type { PlaygroundMember } from '@quorate/ui/protocol/playground';
import { HOST } from './relay.js';
import type { Child, Workspace } from './workspace.js';

/** A line of a member's log. Ids are in hexadecimal. */
export type LogLine = Readonly<Record<string, unknown>>;

export interface MemberListener {
  onLogLine(member: MemberProcess, line: LogLine): void;
  /** The member's status has been read. `before` is the previous one of the same data directory. */
  onStatus(member: MemberProcess, status: MemberStatus, before: MemberStatus | undefined): void;
  /** The process has ended without being killed by the playground. */
  onExit(member: MemberProcess, reason: string): void;
}

export class MemberProcess {
  readonly name: string;
  /** The address of the member's relay. */
  peerAddress = '';
  /** The last status that the member reported, unless it has been wiped since. */
  status: MemberStatus | undefined;
  /** performance.now() at which a leader's message last reached the member, or at which its process started. */
  leaderContactAtMs = 0;
  readonly #workspace: Workspace;
  readonly #listener: MemberListener;
  readonly #agent = new Agent({ keepAlive: true });
  #child: Child | undefined;
  #clientPort = 0;
  #peerPort = 0;
  #isPaused = false;
  #isWiped = false;
  #hasReported = false;
  #isPolling = false;

  constructor(name: string, workspace: Workspace, listener: MemberListener) {
    this.name = name;
    this.#workspace = workspace;
    this.#listener = listener;
  }

  get process(): PlaygroundMember['process'] {
    if (this.#child === undefined) return this.#isWiped ? 'wiped' : 'stopped';
    return this.#isPaused ? 'paused' : this.#hasReported ? 'running' : 'starting';
  }

  get pid(): number | undefined {
    return this.#child?.process.pid;
  }

  get address(): string {
    return `${HOST}:${this.#clientPort}`;
  }

  get peerPort(): number | undefined {
    return this.#child === undefined ? undefined : this.#peerPort;
  }

  get #dir(): string {
    return path.join(this.#workspace.dir, this.name);
  }

  /** Chooses the ports for the next start. A member keeps its ports unless another program has taken one meanwhile. */
  static async choosePorts(members: readonly MemberProcess[]): Promise<void> {
    // All ports are held until the last is chosen, so that none is chosen twice.
    const held: (() => Promise<unknown>)[] = [];
    const hold = async (wanted: number): Promise<number> => {
      const server = createServer((socket) => socket.destroy());
      const error = await new Promise<Error | undefined>((resolve) => {
        server.once('error', resolve).listen(wanted, HOST, () => resolve(undefined));
      });
      if (error !== undefined) return wanted === 0 ? Promise.reject(error) : hold(0);
      held.push(() => new Promise((resolve) => server.close(resolve)));
      return (server.address() as AddressInfo).port;
    };

    try {
      for (const member of members) {
        member.#clientPort = await hold(member.#clientPort);
        member.#peerPort = await hold(member.#peerPort);
      }
    } finally {
      await Promise.all(held.map((release) => release()));
    }
  }

  /** Starts the process. Call choosePorts() first. */
  start(settings: Readonly<Record<string, string>>): void {
    const child = this.#workspace.serve({
      ...settings,
      QUORATE_LISTEN: this.address,
      QUORATE_NAME: this.name,
      QUORATE_DATA_DIR: this.#dir,
      QUORATE_PEER_LISTEN: `${HOST}:${this.#peerPort}`,
      QUORATE_PEER_ADVERTISE: this.peerAddress,
      QUORATE_LOG_FORMAT: 'json',
    });

    this.#child = child;
    this.leaderContactAtMs = performance.now();
    this.#isPaused = this.#isWiped = this.#hasReported = false;

    let reason = 'its process exited';
    const { stderr } = child.process;
    if (stderr !== null) {
      createInterface({ input: stderr }).on('line', (text) => {
        const line = parseLine(text);
        if (line !== undefined && this.#child === child) this.#listener.onLogLine(this, line);
        if (text.startsWith('quorate: ')) reason = text.slice('quorate: '.length);
      });
    }

    void child.ended.then(() => {
      if (this.#child !== child) return;
      this.#child = undefined;
      this.#listener.onExit(this, reason);
    });
  }

  async kill(): Promise<void> {
    const child = this.#child;
    this.#child = undefined;
    child?.process.kill('SIGKILL');
    await child?.ended;
    this.#agent.destroy();
  }

  async wipe(): Promise<void> {
    await this.kill();
    rmSync(this.#dir, { recursive: true, force: true });
    this.status = undefined;
    this.#isWiped = true;
  }

  setPaused(isPaused: boolean): void {
    this.#child?.process.kill(isPaused ? 'SIGSTOP' : 'SIGCONT');
    this.#isPaused = isPaused;
  }

  /** Reads the member's status, unless the previous request is still pending. */
  async poll(): Promise<void> {
    const child = this.#child;
    if (child === undefined || this.#isPaused || this.#isPolling) return;
    this.#isPolling = true;
    const status = await this.#fetchStatus().catch(() => undefined);
    this.#isPolling = false;
    if (status?.name !== this.name || this.#child !== child) return;
    const before = this.status;
    this.status = status;
    this.#hasReported = true;
    this.#listener.onStatus(this, status, before);
  }

  #fetchStatus(): Promise<MemberStatus | undefined> {
    return new Promise((resolve, reject) => {
      get({ host: HOST, port: this.#clientPort, path: '/cluster/status', agent: this.#agent }, (response) => {
        json(response).then(
          (body) => resolve(response.statusCode === 200 ? (body as MemberStatus) : undefined),
          reject,
        );
      }).on('error', reject);
    });
  }
}

function parseLine(text: string): LogLine | undefined {
  try {
    return text.startsWith('{') ? (JSON.parse(text) as LogLine) : undefined;
  } catch {
    return undefined;
  }
}
