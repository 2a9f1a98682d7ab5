/** Tests the `store.ts` that the manual of 0.14.0 had applications copy. Those copies must keep working. */
import { execFile } from 'node:child_process';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { type TestContext, test } from 'node:test';
import { promisify } from 'node:util';
import { WITHOUT_NAMELESS_FILES } from '@quorate/testkit/common/capabilities';
import { transformSync } from 'rolldown/utils';
import { userFolder } from './user-folder.js';

const RECIPE_FILE = new URL('../../test/0.14.0/store.ts.txt', import.meta.url);

const PRELUDE = `
  import assert from 'node:assert/strict';
  import { once } from 'node:events';
  import { renameSync } from 'node:fs';
  import { setTimeout as sleep } from 'node:timers/promises';
  import { open } from 'quorate';

  const dir = process.env.DATA_DIR;
  const [errors, warnings, runs] = [[], [], []];
  // Node.js prints its warnings through console.error() too, as strings.
  console.error = (error) => error instanceof Error && errors.push(error);
  process.on('warning', (warning) => warnings.push(warning.message));

  async function until(condition) {
    while (!condition()) await sleep(20);
  }

  /** Evaluates the recipe anew, as a development server does after an edit. */
  async function load(version) {
    const recipe = await import('./store.mjs?version=' + version);
    recipe.startWorkers((store, signal) => [
      store.queue('mail').work(() => void runs.push('mail ' + version), { signal }),
      store.schedule('report', '* * * * * *', () => void runs.push('report ' + version), { signal }),
    ]);
    return recipe;
  }

  async function checkOnlyRuns(version, store) {
    runs.length = 0;
    for (let job = 0; job < 10; job++) await store.queue('mail').add(job);
    const count = (name) => runs.filter((run) => run.startsWith(name)).length;
    await until(() => count('mail') === 10 && count('report') >= 2);
    assert.deepEqual(new Set(runs), new Set(['mail ' + version, 'report ' + version]));
  }`;

/** Runs the program, which must end by itself and without an error. */
async function check(t: TestContext, program: string): Promise<void> {
  const cwd = userFolder();
  t.after(() => rmSync(cwd, { recursive: true, force: true }));
  writeFileSync(path.join(cwd, 'store.mjs'), transformSync('store.ts', readFileSync(RECIPE_FILE, 'utf8')).code);
  writeFileSync(path.join(cwd, 'program.mjs'), PRELUDE + program);

  const env = { ...process.env, DATA_DIR: path.join(cwd, 'data') };
  await promisify(execFile)(process.execPath, ['program.mjs'], { cwd, env, timeout: 60_000, killSignal: 'SIGKILL' });
}

test('reloads keep the store, run only the newest code, and cause no warning', (t) =>
  check(
    t,
    `const store = await (await load(1)).getStore();
    await checkOnlyRuns(1, store);

    await load(2);
    const recipe = await load(3);
    assert.equal(await recipe.getStore(), store);
    await checkOnlyRuns(3, store);

    await recipe.closeStore();
    assert.deepEqual([errors, warnings], [[], []]);`,
  ));

test('the newest workers start without a request, once a store that failed to open is available', (t) =>
  check(
    t,
    `const previous = await open({ dir });
    await previous.queue('mail').add('waiting');
    await load(1);
    const recipe = await load(2);
    await assert.rejects(recipe.getStore(), { code: 'data-folder' });

    await previous.close();
    await until(() => runs.includes('mail 2'));
    await checkOnlyRuns(2, await recipe.getStore());
    await recipe.closeStore();`,
  ));

test('a store that stops by itself is reported, and reopened for the workers', { skip: WITHOUT_NAMELESS_FILES }, (t) =>
  check(
    t,
    `await load(1);
    const recipe = await load(2);
    const first = await recipe.getStore();
    await first.kv.put('kept', 'yes');

    // The test must not take \`stopped\`, which is the recipe's duty.
    renameSync(dir, dir + '-moved');
    await until(() => errors.length > 0);
    renameSync(dir + '-moved', dir);
    assert.match(errors[0].message, /rescued/);

    runs.length = 0;
    await until(() => runs.includes('report 2'));
    const second = await recipe.getStore();
    assert.equal(String((await second.kv.get('kept')).value), 'yes');
    await checkOnlyRuns(2, second);
    await recipe.closeStore();`,
  ),
);

test('closeStore() waits for a running job', (t) =>
  check(
    t,
    `const { closeStore, getStore, startWorkers } = await import('./store.mjs');
    const store = await getStore();
    await store.queue('mail').add('slow');

    async function handle(job, { signal }) {
      runs.push('started');
      await once(signal, 'abort');
      // The job outlasts its signal, so it finishes only if closeStore() waits.
      await sleep(100);
      runs.push('finished');
    }
    startWorkers((store, signal) => [store.queue('mail').work(handle, { signal })]);
    await until(() => runs.length > 0);

    await closeStore();
    assert.deepEqual([runs, errors], [['started', 'finished'], []]);`,
  ));

test("the store's own close() also ends the workers for good", (t) =>
  check(
    t,
    `const store = await (await load(1)).getStore();
    await until(() => runs.length > 0);
    await store.close();`,
  ));
