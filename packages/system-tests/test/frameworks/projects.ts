/** The projects in examples/frameworks, and how to install one as its user would. */
import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import type { TestContext } from 'node:test';
import { ROOT } from '../deploy/tools.js';
import { emptyProject, packedArchive, runInstall } from '../package/application.js';

export interface Project {
  /** The project's directory in examples/frameworks. */
  readonly name: string;
  /** The packages that are installed in their newest release, whatever package.json says. */
  readonly newest: readonly string[];
  /** Node.js's arguments for the built application. */
  readonly start: readonly string[];
  /** Node.js's arguments for the development server. */
  readonly dev: (port: number) => readonly string[];
  /** The file with the handler of `/visit`. */
  readonly route: string;
  /** The file with the handlers of the job and the schedule. */
  readonly workers: string;
  /** The path of a page that shows the number of visits. */
  readonly page?: string;
  /** The cause of a restart in development, as the guide states it. */
  readonly restart?: 'every edit' | 'by hand, for workers';
}

const NEXT = 'node_modules/next/dist/bin/next';

export const PROJECTS: readonly Project[] = [
  {
    name: 'node',
    newest: ['typescript'],
    start: ['dist/server.js'],
    dev: () => ['--watch', 'server.ts'],
    route: 'visit.ts',
    workers: 'workers.ts',
    restart: 'every edit',
  },
  {
    name: 'sveltekit',
    newest: ['@sveltejs/kit', '@sveltejs/adapter-node', '@sveltejs/vite-plugin-svelte', 'svelte', 'vite'],
    start: ['build'],
    dev: (port) => ['node_modules/vite/bin/vite.js', 'dev', '--strictPort', '--port', String(port)],
    route: 'src/routes/visit/+server.ts',
    workers: 'src/lib/server/workers.ts',
    page: '/',
  },
  {
    name: 'next',
    newest: ['next', 'react', 'react-dom'],
    start: [NEXT, 'start', '--hostname', 'localhost'],
    dev: () => [NEXT, 'dev', '--hostname', 'localhost'],
    route: 'app/visit/route.ts',
    workers: 'lib/workers.ts',
    page: '/',
    restart: 'by hand, for workers',
  },
];

/** Installs the project in a directory that is removed when the test ends, and returns that directory. */
export async function install(t: TestContext, project: Project): Promise<string> {
  const folder = emptyProject(t);
  cpSync(path.join(ROOT, 'examples', 'frameworks', project.name), folder, { recursive: true });

  const options = ['--prefer-online', '--no-package-lock', '--ignore-scripts', '--no-audit', '--no-fund'];
  const newest = project.newest.map((name) => `${name}@latest`);
  await runInstall('npm', ['install', ...options, await packedArchive(), ...newest], folder);

  const versions = project.newest.map((name) => {
    const manifest = readFileSync(path.join(folder, 'node_modules', name, 'package.json'), 'utf8');
    return `${name}@${(JSON.parse(manifest) as { version: string }).version}`;
  });
  t.diagnostic(`installed: ${versions.join(' ')}`);
  return folder;
}

/** Edits a file, so that its handlers print the given version. */
export function setVersion(file: string, version: number): void {
  writeFileSync(file, readFileSync(file, 'utf8').replaceAll(/ v\d\b/g, ` v${version}`));
}
