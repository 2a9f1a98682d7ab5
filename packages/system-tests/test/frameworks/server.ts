/** Runs a project's server on loopback, and observes it through its responses and its output. */
import assert from 'node:assert/strict';
import type { TestContext } from 'node:test';
import { freePorts, ProcessMember, waitUntil } from '@quorate/testkit';

/** A development server compiles a route at its first request. */
const TIMEOUT_MS = 120_000;

export class Server {
  readonly process: ProcessMember;

  private constructor(process: ProcessMember) {
    this.process = process;
  }

  /**
   * Resolves when the server accepts connections. The server is stopped when the test ends. `wrapper` is a
   * command that runs Node.js.
   */
  static async start(
    t: TestContext,
    folder: string,
    args: (port: number) => readonly string[],
    env: Readonly<Record<string, string>>,
    wrapper: readonly string[] = [],
  ): Promise<Server> {
    const [port = 0] = await freePorts(1);
    const server = new Server(
      new ProcessMember({
        name: 'server',
        address: `localhost:${port}`,
        peerAddress: '',
        dataDirectory: '',
        command: [...wrapper, process.execPath, ...args(port)],
        workingFolder: folder,
        env: { ...env, HOST: 'localhost', PORT: String(port), NO_COLOR: '1' },
      }),
    );

    // A development server has a child process, which SIGKILL would leave behind.
    t.after(() => server.stop().finally(() => void server.process.kill()));
    server.process.start();
    await server.until('the server listens', () => server.get('/favicon.ico'));
    return server;
  }

  /** Sends SIGTERM, after which the process must end by itself. */
  async stop(): Promise<void> {
    void this.process.kill('SIGTERM');
    await this.process.waitExit();
  }

  until<T>(what: string, condition: () => Promise<T | false | undefined> | T | false | undefined): Promise<T> {
    return waitUntil(condition, what, { timeoutMs: TIMEOUT_MS, evidence: () => this.process.logText(40) });
  }

  /** Resolves with undefined if the connection fails. */
  async get(path: string): Promise<{ status: number; body: string; cookies: string[] } | undefined> {
    try {
      const response = await fetch(`http://${this.process.address}${path}`, {
        headers: { connection: 'close' },
        signal: AbortSignal.timeout(TIMEOUT_MS),
      });
      return { status: response.status, body: await response.text(), cookies: response.headers.getSetCookie() };
    } catch {
      return undefined;
    }
  }

  /** Makes a request that must succeed, and returns its number. */
  async visit(version: number): Promise<number> {
    const response = await this.get('/visit');
    const count = new RegExp(`^visit v${version} (\\d+)$`).exec(response?.body ?? '')?.[1];
    return Number(count ?? assert.fail(`${JSON.stringify(response)}\n${this.process.logText(40)}`));
  }

  /** Returns the versions of the handlers that have run since the position in the log. */
  versions(handler: 'mail' | 'report', position: number): number[] {
    const pattern = new RegExp(`\\b${handler} v(\\d)`);
    return this.process.logLines(position).flatMap((line) => pattern.exec(line)?.slice(1).map(Number) ?? []);
  }

  /** Returns the lines of output that contain the text. */
  linesWith(text: string): string[] {
    return this.process.logLines().filter((line) => line.includes(text));
  }

  /** Checks that the output shows no warning of Quorate, no second open() and no leaked listener. */
  checkQuiet(): void {
    assert.doesNotMatch(this.process.logLines().join('\n'), /QUORATE_|StoreError|data-folder|MaxListeners/);
  }

  /** Checks that ten jobs and four scheduled runs are all handled by the given version of the workers. */
  async checkWork(routeVersion: number, workersVersion: number): Promise<void> {
    const position = this.process.logPosition;
    for (let job = 0; job < 10; job++) await this.visit(routeVersion);

    await this.until('ten jobs have run', () => this.versions('mail', position).length >= 10);
    await this.until('the schedule has run four times', () => this.versions('report', position).length >= 4);
    const versions = new Set([...this.versions('mail', position), ...this.versions('report', position)]);
    assert.deepEqual([...versions], [workersVersion], this.process.logText(40));
  }
}
