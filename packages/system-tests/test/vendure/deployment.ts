/** Runs Vendure on loopback: PostgreSQL, three members, two servers and two workers. */
import assert from 'node:assert/strict';
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { chownSync, cpSync, mkdirSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { freePorts, type ProcessCluster, ProcessMember, waitUntil } from '@quorate/testkit';

export const PRODUCTS = 300;
export const TIMEOUT_MS = 120_000;

const NOBODY = 65_534;
const inRepository = (file: string): string => fileURLToPath(new URL(`../../../../../${file}`, import.meta.url));
const postgresProgram = (name: string): string => inRepository(`.tools/postgresql/bin/${name}`);

export class Deployment {
  readonly servers: ProcessMember[] = [];
  readonly workers: ProcessMember[] = [];
  readonly #cluster: ProcessCluster;
  readonly #cleanUps: (() => unknown)[] = [];

  constructor(cluster: ProcessCluster) {
    this.#cluster = cluster;
  }

  get processes(): ProcessMember[] {
    return [...this.servers, ...this.workers];
  }

  async start(): Promise<void> {
    compileExamples(this.#cluster.folder);
    const database = await this.#startPostgres();

    const populating = await this.#startVendure('populate', database);
    assert.equal((await populating.waitExit(TIMEOUT_MS)).code, 0, populating.logText(40));

    while (this.servers.length < 2) {
      this.servers.push(await this.#startVendure('server', database));
      this.workers.push(await this.#startVendure('worker', database));
    }
    for (const one of this.processes) await ready(one);
  }

  async stop(): Promise<void> {
    for (const cleanUp of this.#cleanUps.toReversed()) await cleanUp();
  }

  /** Returns the database's URL. */
  async #startPostgres(): Promise<string> {
    const cwd = mkdtempSync(path.join(tmpdir(), 'quorate-postgres-'));
    this.#cleanUps.push(() => rmSync(cwd, { recursive: true }));

    // PostgreSQL does not run as root.
    const isRoot = process.getuid?.() === 0;
    if (isRoot) chownSync(cwd, NOBODY, NOBODY);
    const options = isRoot ? { cwd, uid: NOBODY, gid: NOBODY } : { cwd };
    execFileSync(
      postgresProgram('initdb'),
      ['-D', cwd, '-U', 'shop', '-A', 'trust', '-E', 'UTF8', '--no-sync'],
      options,
    );

    const [port] = await freePorts(1);
    const address = ['-h', '127.0.0.1', '-p', String(port)];
    const server = spawn(postgresProgram('postgres'), ['-D', cwd, '-k', '', '-F', ...address], {
      ...options,
      stdio: 'ignore',
    });
    process.once('exit', () => server.kill('SIGINT'));
    const exited = once(server, 'exit');
    this.#cleanUps.push(() => server.kill('SIGINT') && exited);

    await waitUntil(() => spawnSync(postgresProgram('pg_isready'), address).status === 0, 'PostgreSQL is ready');
    return `postgres://shop@127.0.0.1:${port}/postgres`;
  }

  async #startVendure(role: string, database: string): Promise<ProcessMember> {
    const [port] = await freePorts(1);
    const started = new ProcessMember({
      name: role,
      address: `127.0.0.1:${port}`,
      peerAddress: '',
      dataDirectory: '',
      command: [process.execPath, 'app.cjs', role],
      workingFolder: this.#cluster.folder,
      env: {
        VENDURE_DISABLE_TELEMETRY: 'true',
        PORT: String(port),
        DATABASE_URL: database,
        ENDPOINTS: this.#cluster.addresses().join(),
        PRODUCTS: String(PRODUCTS),
      },
    });

    started.start();
    this.#cleanUps.push(() => started.kill());
    return started;
  }
}

export async function ready(vendure: ProcessMember, logPosition = 0): Promise<void> {
  const isSettled = () =>
    !vendure.isRunning || vendure.logLines(logPosition).some((line) => line.includes('the shop is ready'));
  await waitUntil(isSettled, 'Vendure has started', { timeoutMs: TIMEOUT_MS });
  assert.ok(vendure.isRunning, vendure.logText(40));
}

/** Copies the examples into a project, and compiles them against the types of Vendure, NestJS and our package. */
function compileExamples(project: string): void {
  cpSync(inRepository('examples/vendure'), project, { recursive: true });
  for (const file of ['examples/redis/nestjs.mts', 'packages/system-tests/test/vendure/app.cjs']) {
    cpSync(inRepository(file), path.join(project, path.basename(file)));
  }

  const modules = path.join(project, 'node_modules');
  mkdirSync(modules);
  symlinkSync(inRepository(''), path.join(modules, 'quorate'));
  symlinkSync(inRepository('node_modules/@types'), path.join(modules, '@types'));
  for (const scope of ['@vendure', '@nestjs']) {
    symlinkSync(inRepository(`.tools/vendure/node_modules/${scope}`), path.join(modules, scope));
  }

  const flags = '--strict --skipLibCheck --experimentalDecorators --module nodenext --target es2022 --types node';
  execFileSync(inRepository('node_modules/.bin/tsc'), [...flags.split(' '), 'plugin.ts', 'nestjs.mts'], {
    cwd: project,
    stdio: 'inherit',
  });
}
