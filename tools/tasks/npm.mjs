/** Runs npm for an install, whatever the user's settings are. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';

const FLAGS = [
  '--include=dev --include=optional --include=peer --no-legacy-peer-deps --package-lock',
  '--ignore-scripts --no-fund --no-audit',
  // A library of the tests asks for Node.js 22, although it works on 20.
  '--no-engine-strict',
  '--loglevel=error',
].flatMap((words) => words.split(' '));
const IS_WINDOWS = process.platform === 'win32';
const SIGNALS = /** @type {const} */ (['SIGINT', 'SIGTERM', 'SIGHUP']);
/** Milliseconds that an interrupted npm may take. It first finishes its downloads, which can hang. */
const STOP_MS_MAX = 10_000;

/**
 * Ends this process unless npm succeeds and `isInstalled` confirms it: npm 10 may exit with 0 after a failed download.
 * @param {string} folder
 * @param {string[]} words
 * @param {() => boolean} isInstalled
 */
export async function npm(folder, words, isInstalled) {
  // An interrupted npm goes on to delete what it has installed, so the lock must outlast it.
  let isInterrupted = false;
  const interrupt = (/** @type {NodeJS.Signals} */ signal) => {
    if (!isInterrupted) console.error('\nwaiting for npm to stop');
    isInterrupted = true;
    // On Windows, npm gets the Ctrl-C from the console, and kill() would end only its shell.
    if (IS_WINDOWS) return;
    child.kill(signal);
    setTimeout(() => child.kill('SIGKILL'), STOP_MS_MAX);
  };
  for (const signal of SIGNALS) process.on(signal, interrupt);

  // `npm start` passes this line of an .npmrc on as a variable, which npm refuses in that form.
  const env = { ...process.env, npm_config_allow_scripts: undefined };
  /** @type {import('node:child_process').SpawnOptions} */
  const options = { cwd: folder, env, stdio: ['ignore', 'ignore', 'inherit'] };
  // npm is a batch file on Windows, which only a shell can start.
  const child = IS_WINDOWS
    ? spawn(['npm', ...words, ...FLAGS].join(' '), { ...options, shell: true })
    : spawn('npm', [...words, ...FLAGS], options);
  const progress = setInterval(() => process.stderr.isTTY && process.stderr.write('. '), 2_000);

  const [status, killer] = await once(child, 'close').catch((error) => [error.message]);
  if (isInterrupted) process.exit(130);
  for (const signal of SIGNALS) process.off(signal, interrupt);
  clearInterval(progress);
  if (status === 0 && isInstalled()) return;

  const advice = 'fix the cause, and repeat the command. If that fails too, delete node_modules first';
  console.error(`failed\nnpm has not installed every package (exit: ${killer ?? status}): ${advice}.`);
  process.exit(1);
}
