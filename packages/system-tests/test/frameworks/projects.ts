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
  /** The file that calls keepStore(). The handlers of the job and the schedule are beside it, in jobs.ts. */
  readonly store: string;
  /** The path of a page that shows the number of visits. */
  readonly page?: string;
  /** The file into which the build prerenders `/about`. */
  readonly prerendered?: RegExp;
  /** Whether each edit restarts the development server, which closes its port for a moment. */
  readonly restarts?: true;
  /** Whether `/visit` also creates a session. */
  readonly hasSessions?: true;
  /** Whether the framework ends a graceful shutdown by raising the signal again. */
  readonly raisesSignal?: true;
}

const NEXT = 'node_modules/next/dist/bin/next';

/** Turns off what the tools would send to their makers: telemetry, and checks for updates. */
export const OFFLINE: Readonly<Record<string, string>> = {
  DO_NOT_TRACK: '1',
  NEXT_TELEMETRY_DISABLED: '1',
  NUXT_TELEMETRY_DISABLED: '1',
  NO_UPDATE_NOTIFIER: '1',
  PM2_DISABLE_VERSION_CHECK: 'true',
  PM2_DISCRETE_MODE: 'true',
  PM2_NO_INTERACTION: 'true',
  npm_config_update_notifier: 'false',
};

export const PROJECTS: readonly Project[] = [
  {
    name: 'node',
    newest: ['express', 'typescript'],
    start: ['dist/server.js'],
    dev: () => ['--watch', 'server.ts'],
    route: 'app.ts',
    store: 'store.ts',
    restarts: true,
    hasSessions: true,
  },
  {
    name: 'sveltekit',
    newest: ['@sveltejs/kit', '@sveltejs/adapter-node', '@sveltejs/vite-plugin-svelte', 'svelte', 'vite'],
    start: ['build/index.js'],
    dev: (port) => ['node_modules/vite/bin/vite.js', 'dev', '--strictPort', '--port', String(port)],
    route: 'src/routes/visit/+server.ts',
    store: 'src/lib/server/store.ts',
    page: '/',
    prerendered: /^build\/.*about\.html$/,
  },
  {
    name: 'next',
    newest: ['next', 'react', 'react-dom'],
    start: [NEXT, 'start', '--hostname', 'localhost'],
    dev: () => [NEXT, 'dev', '--hostname', 'localhost'],
    route: 'app/visit/route.ts',
    store: 'lib/store.ts',
    page: '/',
    prerendered: /^\.next\/.*about\.html$/,
  },
  {
    name: 'react-router',
    newest: ['react-router', '@react-router/dev', '@react-router/express', '@react-router/node', 'vite'],
    start: ['server.js'],
    dev: (port) => ['node_modules/.bin/react-router', 'dev', '--strictPort', '--port', String(port)],
    route: 'app/visit.ts',
    store: 'app/store.server.ts',
    prerendered: /^build\/client\/about\/index\.html$/,
  },
  {
    name: 'nuxt',
    newest: ['nuxt'],
    start: ['.output/server/index.mjs'],
    dev: (port) => ['node_modules/.bin/nuxt', 'dev', '--port', String(port)],
    route: 'server/routes/visit.ts',
    store: 'server/utils/store.ts',
    prerendered: /^\.output\/public\/about\/index\.html$/,
  },
  {
    name: 'nestjs',
    newest: ['@nestjs/cli', '@nestjs/common', '@nestjs/core', '@nestjs/platform-express'],
    start: ['dist/main.js'],
    dev: () => ['node_modules/.bin/nest', 'start', '--watch'],
    route: 'src/visit.controller.ts',
    store: 'src/store.ts',
    restarts: true,
    raisesSignal: true,
  },
];

export const INSTALL_OPTIONS = ['--prefer-online', '--no-package-lock', '--ignore-scripts', '--no-audit', '--no-fund'];

/** Installs the project in a directory that is removed when the test ends, and returns that directory. */
export async function install(t: TestContext, project: Project): Promise<string> {
  const folder = emptyProject(t);
  cpSync(path.join(ROOT, 'examples', 'frameworks', project.name), folder, { recursive: true });

  const newest = project.newest.map((name) => `${name}@latest`);
  await runInstall('npm', ['install', ...INSTALL_OPTIONS, await packedArchive(), ...newest], folder, OFFLINE);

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
