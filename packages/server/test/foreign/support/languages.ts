/**
 * Installs and runs etcd's client libraries for other languages. Each library is driven by a small program in
 * ../clients, which makes calls and prints the responses. The language's package manager installs the library into a
 * temporary directory.
 */
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { cp } from 'node:fs/promises';
import path from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { TOOLS } from '@quorate/testkit/common/tools';

const SOURCES = fileURLToPath(new URL('../../../../test/foreign/clients/', import.meta.url));
/** Directory for the downloads of Maven and Go, which would otherwise go to the home directory. */
const CACHE = path.join(TOOLS, 'cache');
const run = promisify(execFile);

/**
 * JVM flags for a fast start. The programs run for only seconds, so the optimizing compiler would cost more than it
 * saves.
 */
const QUICK_JAVA = ['-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC'];
const COPY_JARS = 'org.apache.maven.plugins:maven-dependency-plugin:3.8.1:copy-dependencies';

interface Start {
  /** The program and its arguments. The path of the CA file is appended when the program is started. */
  readonly command: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
}

export interface Language {
  /** Programs that must be installed. */
  readonly tools: readonly string[];
  install(folder: string): Promise<Start>;
}

export const PYTHON: Language = {
  tools: ['python3'],
  install: async (folder) => {
    const requirements = path.join(SOURCES, 'python', 'requirements.txt');
    const options = ['-q', '--no-compile', '--no-cache-dir', '--disable-pip-version-check'];
    await run('python3', ['-m', 'pip', 'install', ...options, '--target', folder, '-r', requirements]);
    return {
      command: ['python3', path.join(SOURCES, 'python', 'program.py')],
      // etcd3's generated messages are so old that current protobuf loads them only with its pure-Python backend.
      env: { PYTHONPATH: folder, PROTOCOL_BUFFERS_PYTHON_IMPLEMENTATION: 'python', PYTHONDONTWRITEBYTECODE: '1' },
    };
  },
};

export const JAVA: Language = {
  tools: ['java', 'javac', 'mvn'],
  install: async (folder) => {
    const pom = path.join(SOURCES, 'java', 'pom.xml');
    const options = ['-q', '-B', `-Dmaven.repo.local=${path.join(CACHE, 'maven')}`];
    await run('mvn', [...options, '-f', pom, COPY_JARS, `-DoutputDirectory=${folder}`, '-DincludeScope=runtime'], {
      env: { ...process.env, MAVEN_OPTS: QUICK_JAVA.join(' ') },
    });
    const program = path.join(SOURCES, 'java', 'Program.java');
    return { command: ['java', ...QUICK_JAVA, '-cp', path.join(folder, '*'), program] };
  },
};

export const GO: Language = {
  tools: ['go'],
  install: async (folder) => {
    // Build in a copy of the source directory, because Go modifies the module files.
    await cp(path.join(SOURCES, 'go'), folder, { recursive: true });
    const program = path.join(folder, 'program');
    // tools/install-test-tools.sh builds etcd with the same caches, so most packages are compiled already.
    const go = path.join(CACHE, 'go');
    const caches = { GOPATH: go, GOMODCACHE: path.join(go, 'modules'), GOCACHE: path.join(go, 'build') };
    await run(
      'go',
      ['build', '-mod=mod', '-modcacherw', '-o', program, '-gcflags=all=-N -l -dwarf=false', '-ldflags=-s -w', '.'],
      {
        cwd: folder,
        // These variables and the flags above speed up the build, which otherwise takes 50% longer.
        env: { ...process.env, ...caches, CGO_ENABLED: '0', GOGC: '400' },
      },
    );
    return { command: [program] };
  },
};

/** A client process that prints one line of output for each line of input. */
export class ClientProgram {
  readonly #child: ChildProcess;
  readonly #waiting: { readonly resolve: (answer: string) => void; readonly reject: (error: Error) => void }[] = [];
  #errors = '';

  constructor({ command: [program = '', ...args], env }: Start, caFile: string) {
    this.#child = spawn(program, [...args, caFile], { env: { ...process.env, ...env }, stdio: 'pipe' });
    this.#child.stderr?.on('data', (chunk: Buffer) => (this.#errors += chunk.toString()));
    this.#child.stdin?.on('error', () => {});
    const { stdout } = this.#child;
    if (stdout !== null) createInterface({ input: stdout }).on('line', (line) => this.#waiting.shift()?.resolve(line));
    this.#child.once('error', (error) => this.#lost(error));
    this.#child.once('close', (code) => this.#lost(new Error(`${program} ended with ${code}:\n${this.#errors}`)));
  }

  /** Sends one line to the program and resolves with its response. Rejects if the program exits first. */
  ask(line: string): Promise<string> {
    return new Promise((resolve, reject) => {
      this.#waiting.push({ resolve, reject });
      this.#child.stdin?.write(`${line}\n`);
    });
  }

  kill(): void {
    this.#child.kill('SIGKILL');
  }

  #lost(error: Error): void {
    for (const { reject } of this.#waiting.splice(0)) reject(error);
  }
}
