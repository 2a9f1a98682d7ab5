/** A reader's machine in a temporary directory. shell.sh has its programs, and worlds.sh its files. */
import { execFileSync, spawnSync } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { type ProcessMember, shortLived } from '@quorate/testkit';
import { DEPLOY, ROOT } from '../deploy/tools.js';
import type { Block } from './blocks.js';

export const WORLDS = ['new', 'lost', 'stopped', 'running', 'survivor', 'moving', 'moved', 'moved_back'] as const;
const SCRIPTS = path.join(ROOT, 'packages', 'system-tests', 'test', 'pasted');
const EXAMPLE_COMMAND = readFileSync(path.join(DEPLOY, 'example-cluster.sh'), 'utf8');
const BASH = execFileSync('sh', ['-c', 'command -v bash || true'], { encoding: 'utf8' }).trim();
/** The start of an absolute path. shell.sh refuses those that this pattern misses. */
const ABSOLUTE = /(?<=^|[\s"'=])\/(?=(?:etc|var|mnt|usr|opt|srv|root|home|tmp|run)\b)|(?<=> ?"?)\/(?!dev\/null)/g;
/** The time or the revision in an example, which the test's member does not have. */
const moment = (commands: string): RegExp =>
  new RegExp(`(?<=quorate (?:${commands})\\b.*) --(?:at|revision) (?:".*?"|\\S+)`, 'g');

export interface Outcome {
  readonly hasSucceeded: boolean;
  readonly output: string;
  /** The command lines that ran, each once. */
  readonly calls: readonly string[];
  /** The command lines that ended without an error. */
  readonly succeeded: readonly string[];
  /** The programs that ended with an error. */
  readonly errors: readonly string[];
  readonly faults: readonly string[];
}

export class Machine {
  readonly root: string;
  /** Takes the place of the times and revisions that `quorate undo` returns to. */
  revision = 1;
  /** The id of the backup's only timeline. */
  timeline = '';
  readonly #folder: string;
  readonly #state: string;
  readonly #endpoint: string;
  readonly #dataDirectory: string;

  /**
   * `folder` has `backup.db`, `bucket`, `member` and `certificates`. `member` takes the place of every member, and of a
   * shared directory.
   */
  constructor(folder: string, member: ProcessMember) {
    this.#folder = folder;
    this.#endpoint = member.address;
    this.#dataDirectory = member.dataDirectory;
    this.root = path.join(folder, 'live', 'root');
    this.#state = path.join(folder, 'live', 'state');
  }

  /** Builds a world, or returns to a saved state. */
  enter(name: string): void {
    rmSync(path.join(this.#folder, 'live'), { recursive: true, force: true });
    if (existsSync(path.join(this.#folder, name))) {
      cpSync(path.join(this.#folder, name), path.join(this.#folder, 'live'), { recursive: true });
      return;
    }

    mkdirSync(path.join(this.root, 'home'), { recursive: true });
    this.change(name);
    this.save(name);
  }

  save(name: string): void {
    rmSync(path.join(this.#folder, name), { recursive: true, force: true });
    cpSync(path.join(this.#folder, 'live'), path.join(this.#folder, name), { recursive: true });
  }

  /** Calls a function of worlds.sh. */
  change(name: string): void {
    execFileSync(BASH, ['-ec', `. '${SCRIPTS}/worlds.sh'; ${name}`], this.#options({ PATH: process.env['PATH'] }));
  }

  /** Lets the reader finish the procedure, and the clock move on. Until then, each paste has the same command lines. */
  passTime(): void {
    writeFileSync(path.join(this.#state, 'later'), '');
    this.change('time_passes');
  }

  /** Pastes a block. The command line `failing` fails each time, without any effect. */
  paste({ commands, functions }: Omit<Block, 'place'>, failing = ''): Outcome {
    const local = `${EXAMPLE_COMMAND}\n${functions}\n${commands}`
      .replace(ABSOLUTE, `${this.root}/`)
      .replace(/(?<= (?:-e|--endpoints?) )(?:"\$\(hostname\):\d+"|[\w.$]+:(?:\$\(\(.*?\)\)|\S*\w))/g, this.#endpoint)
      .replace(/(?<=_ENDPOINTS=)\S+/g, this.#endpoint)
      .replace('--from ./data --endpoint ./data', `--from ${this.#dataDirectory} --endpoint ${this.#endpoint}`)
      .replaceAll('--url file://', `--url file://${this.root}`)
      .replace(moment('export|compact'), '')
      .replace(moment('undo'), ` --revision ${this.revision}`)
      .replace(moment('backup restore'), ' --latest')
      .replace(' --full NAME', '')
      .replace(/\{1\.\.\d{3,}\}/g, '{1..3}');
    for (const name of ['calls', 'succeeded', 'errors', 'faults', 'failed']) {
      rmSync(path.join(this.#state, name), { force: true });
    }

    const script = `. '${SCRIPTS}/shell.sh'\n${local}\nstatus=$?; builtin wait; sleeps=0 fake_sleep; exit $status`;
    const env = { PATH: path.join(this.#folder, 'no-programs'), REAL_PATH: process.env['PATH'], FAILING: failing };
    const { status, stdout, stderr, error } = spawnSync(BASH, ['--norc', '-c', script], this.#options(env));
    if (error !== undefined) throw error;

    const [calls, errors, faults] = [this.#records('calls'), this.#records('errors'), this.#records('faults')];
    const output = String(stdout) + String(stderr);
    return { hasSucceeded: status === 0, output, calls, succeeded: this.#records('succeeded'), errors, faults };
  }

  /** The contents of all files, by their paths from the root. */
  files(): Map<string, string> {
    const entries = readdirSync(this.root, { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile());
    const paths = entries.map((entry) => path.join(entry.parentPath, entry.name));
    return new Map(paths.map((file) => [path.relative(this.root, file), readFileSync(file, 'latin1')]));
  }

  /** The process ids of the members that run. */
  pids(): readonly string[] {
    return readdirSync(path.join(this.#state, 'running')).filter((name) => /^\d+$/.test(name));
  }

  #records(name: string): string[] {
    const file = path.join(this.#state, name);
    return existsSync(file) ? [...new Set(readFileSync(file, 'utf8').trim().split('\n'))] : [];
  }

  #options(variables: NodeJS.ProcessEnv): { cwd: string; env: NodeJS.ProcessEnv; input: string; timeout: number } {
    const cwd = path.join(this.root, 'home');
    const peer = 'http://localhost:2380';
    // The manual's earlier steps set these variables.
    const ofManual = { TOOL: 'quorate', NAME: 'infra1', PEER: peer, CLUSTER: `infra1=${peer}`, IMAGE: 'quorate' };
    const env = {
      ...variables,
      ...ofManual,
      LAST: '1',
      SURVIVOR: 'quorate-2',
      DATA: path.join(this.root, 'var', 'lib', 'infra1'),
      HOME: cwd,
      ROOT: this.root,
      STATE: this.#state,
      NOW: existsSync(path.join(this.#state, 'later')) ? '1800003600' : '1800000000',
      DEPLOY,
      BACKUP: path.join(this.#folder, 'backup.db'),
      BUCKET: path.join(this.#folder, 'bucket'),
      MEMBER: path.join(this.#folder, 'member'),
      TIMELINE: this.timeline,
      QUORATE_BACKUP_URL: `file://${this.root}/mnt/backups/app`,
      QUORATE_BACKUP_KEY_FILE: 'none',
      CERTIFICATES: path.join(this.#folder, 'certificates'),
      QUORATE: `'${shortLived('quorate').join("' '")}'`,
      QUORATE_ENDPOINTS: this.#endpoint,
      ETCDCTL_ENDPOINTS: this.#endpoint,
    };
    return { cwd, env, input: '', timeout: 120_000 };
  }
}
