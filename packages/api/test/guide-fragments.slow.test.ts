/** Compiles each fragment of TypeScript in the guide with `--strict`, and with the names that are declared here. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';

const ROOT = fileURLToPath(new URL('../../../..', import.meta.url));
/** A block after a link to a file is that file, which other tests compile. */
const FRAGMENT = /(?<!\.m?[jt]s\):\n\n)```ts\n([^]*?)```/g;

const EXPORTS = {
  quorate: ['open', 'op', 'when', 'JobError', 'keepStore', 'twoWay'],
  'quorate/client': ['connect'],
  'quorate/testing': ['testStore'],
  'quorate/keyv': ['KeyvStore'],
  'quorate/unstorage': ['storageDriver'],
  keyv: ['Keyv'],
  unstorage: ['createStorage'],
  'socket.io': ['Server'],
  zod: ['z'],
  'node:fs/promises': ['readFile'],
};

const CONTEXT = `
  ${Object.entries(EXPORTS)
    .flatMap(([from, names]) => names.map((name) => `declare const ${name}: typeof import('${from}').${name};`))
    .join('\n')}
  declare const store: import('quorate').Store;
  declare const queue: import('quorate').Queue<unknown>, mails: typeof queue, steps: typeof queue;
  declare const webhooks: typeof queue, payments: typeof queue;
  declare const invoices: import('quorate').Queue<{ order: string; cents: number }>;
  declare const http: import('node:http').Server, server: typeof http;
  declare const id: string, buyer: string, tenant: string, requestId: string, step: string;
  type Work = (...given: unknown[]) => Promise<void>;
  declare const upload: Work, runStep: Work, renderPdf: Work, sendReport: Work, send: Work, handle: Work;
  declare const loadInvoice: Work, charge: Work, placeOrder: Work, db: { query: Work };
  declare const encrypt: (text: string) => string, decrypt: typeof encrypt;
  declare module 'bullmq' {
    export const Queue: new (name: string, options: object) => { add: Work };
    export class Worker {
      constructor(name: string, handler: (job: { data: unknown; attemptsMade: number }) => unknown, options: object);
      on(event: string, listener: (job: unknown, error: Error) => void): void;
    }
  }`;

test('every fragment of TypeScript in the guide compiles', (t) => {
  const folder = mkdtempSync(path.join(tmpdir(), 'quorate-fragments-'));
  t.after(() => rmSync(folder, { recursive: true, force: true }));
  const write = (name: string, text: string): void => writeFileSync(path.join(folder, name), text);
  let count = 0;
  for (const page of readdirSync(path.join(ROOT, 'docs/guide'))) {
    for (const [, code] of readFileSync(path.join(ROOT, 'docs/guide', page), 'utf8').matchAll(FRAGMENT)) {
      write(`${page}-${++count}.mts`, `${code}export {};\n`);
    }
  }
  write('context.d.ts', CONTEXT);
  const compilerOptions = { noImplicitAny: true, module: 'preserve', lib: ['esnext'] };
  write(
    'tsconfig.json',
    JSON.stringify({ extends: path.join(ROOT, 'examples/tsconfig.json'), compilerOptions, exclude: [] }),
  );
  symlinkSync(path.join(ROOT, 'node_modules'), path.join(folder, 'node_modules'), 'junction');

  const tsc = path.join(ROOT, 'node_modules/typescript/bin/tsc');
  const { status, stdout } = spawnSync(process.execPath, [tsc, '-p', '.'], { cwd: folder, encoding: 'utf8' });
  assert.deepEqual([stdout, status], ['', 0]);
  assert.ok(count >= 25, `${count} fragments`);
});
