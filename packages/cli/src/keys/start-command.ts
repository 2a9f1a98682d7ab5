/**
 * Starts the command of `quorate lock`. On Windows, npm and the programs in node_modules/.bin are batch files, which
 * need cmd.exe.
 *
 * cmd.exe parses the arguments again wherever a batch file passes them on. Escaping with `^` survives only one parse,
 * so this module keeps every special character inside quotes instead.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import path from 'node:path';
import { operatingSystem } from '@quorate/io/node';
import { CliFailure, type CliIo, EXIT } from '../common/io.js';

const EXTENSIONS = ['.com', '.exe', '.bat', '.cmd'];
/** The variable that carries the command line. cmd.exe expands variables once, so a `%` within this one stays text. */
const COMMAND_LINE_VARIABLE = '_QUORATE_COMMAND_LINE';

export function startCommand(program: string, words: readonly string[], env: CliIo['env']): ChildProcess {
  const file = operatingSystem().hasBatchFiles ? findExecutable(program) : undefined;
  if (file === undefined || !/\.(?:bat|cmd)$/i.test(file)) return spawn(program, words, { stdio: 'inherit', env });
  return spawn(windowsProgram('cmd'), [`/d /v:off /s /c "%${COMMAND_LINE_VARIABLE}%"`], {
    stdio: 'inherit',
    env: { ...env, [COMMAND_LINE_VARIABLE]: batchLine([file, ...words]) },
    windowsVerbatimArguments: true,
  });
}

/**
 * Returns the full path of a program that comes with Windows. A bare name would first be looked up in the working
 * directory.
 */
export function windowsProgram(name: string): string {
  return path.join(process.env['SystemRoot'] ?? 'C:\\Windows', 'System32', `${name}.exe`);
}

export function batchLine(words: readonly string[]): string {
  if (words.some((word) => /[\r\n]/.test(word))) {
    throw new CliFailure(EXIT.usage, 'batch file arguments cannot contain a line break');
  }
  return words.map(quoteForCmd).join(' ');
}

function quoteForCmd(word: string): string {
  if (/^[\w./:\\-]+$/.test(word)) return word;
  // Backslashes before a quote would escape it.
  return `"${word.replaceAll(/\\+(?="|$)/g, '$&$&').replaceAll('"', '""')}"`;
}

/** Finds the file that Windows would run for this name. */
function findExecutable(program: string): string | undefined {
  const searched = path.basename(program) === program ? (process.env['PATH'] ?? '').split(path.delimiter) : [];
  const endings = EXTENSIONS.includes(path.extname(program).toLowerCase()) ? [''] : EXTENSIONS;
  return ['.', ...searched]
    .flatMap((folder) => endings.map((ending) => path.resolve(folder.replaceAll('"', ''), program + ending)))
    .find((file) => existsSync(file));
}
