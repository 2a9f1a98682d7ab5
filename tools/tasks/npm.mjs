/** Runs npm for an install, whatever the user's settings are, and explains a failure. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';

const FLAGS = [
  '--include=dev --include=optional --include=peer --no-legacy-peer-deps --package-lock',
  '--ignore-scripts --no-fund --no-audit',
  // A library of the tests asks for Node.js 22, although it works on 20.
  '--no-engine-strict',
  // Only this level names a failed download, while npm waits to repeat it, and if npm 10 then exits with 0.
  '--loglevel=http --no-color',
].flatMap((words) => words.split(' '));
const IS_WINDOWS = process.platform === 'win32';
const SIGNALS = /** @type {const} */ (['SIGINT', 'SIGTERM', 'SIGHUP']);
/** Milliseconds that an interrupted npm may take. It first finishes its downloads, which can hang. */
const STOP_MS_MAX = 10_000;
const FAILED_DOWNLOAD = /attempt \d+ failed with (\w+)/;

/** @type {readonly (readonly [RegExp, string])[]} */
const CAUSES = [
  [/spawn npm/, 'npm is not on the PATH'],
  [/killed by SIG/, 'npm was killed, as happens when memory runs out'],
  [/\b(?:ENOSPC|EDQUOT)\b/, 'the disk is full'],
  [/\b(?:EACCES|EPERM|EROFS)\b/, "this user may not write to the clone or to npm's cache"],
  [/code ENOTEMPTY/, 'a killed npm has left files in node_modules, which you can delete'],
  [/code (?:EUSAGE|EJSONPARSE)/, 'package.json and package-lock.json are damaged or do not match'],
  [/(?:code E|GET )40[13]\b/, 'the registry refuses your login'],
  [/code (?:E404|ETARGET|EINTEGRITY)|GET 404\b/, 'the registry lacks a package of the lockfile'],
  [/_CERT|CERT_|_LEAF_/, "npm does not trust the registry's certificate"],
  [/failed with|error network|ENOTCACHED/, 'npm cannot download from the registry of `npm config get registry`'],
];

/**
 * Ends this process with an explanation, unless npm succeeds and `isInstalled` confirms it.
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
  // npm is a batch file on Windows, which only a shell can start.
  const child = IS_WINDOWS
    ? spawn(['npm', ...words, ...FLAGS].join(' '), { cwd: folder, env, shell: true })
    : spawn('npm', [...words, ...FLAGS], { cwd: folder, env });

  let output = '';
  const collect = (/** @type {unknown} */ text) => {
    const failure = FAILED_DOWNLOAD.test(output) ? null : FAILED_DOWNLOAD.exec(String(text));
    if (failure !== null) process.stderr.write(`a download has failed (${failure[1]}), and npm tries again ... `);
    output += String(text);
  };
  for (const stream of [child.stdout, child.stderr]) stream.on('data', collect);
  const progress = setInterval(() => process.stderr.isTTY && process.stderr.write('. '), 2_000);

  const [status, killer] = await once(child, 'close').catch((error) => [collect(error)]);
  if (isInterrupted) process.exit(130);
  if (killer) collect(`npm was killed by ${killer}\n`);
  for (const signal of SIGNALS) process.off(signal, interrupt);
  clearInterval(progress);
  if (status === 0 && isInstalled()) return;

  const [, cause = 'a setting in `npm config list` keeps npm from installing every package'] =
    CAUSES.find(([pattern]) => pattern.test(output)) ?? [];
  console.error(`failed\n${output.replaceAll(/^npm (?:http|warn) .*\n/gm, '')}`);
  console.error(`The install has failed, probably because ${cause}. Fix that, and repeat the command.`);
  process.exit(1);
}
