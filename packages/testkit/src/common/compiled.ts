/** Compiles programs with the usual settings: `strict`, without exactOptionalPropertyTypes. */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { fileURLToPath } from 'node:url';

const ROOT = fileURLToPath(new URL('../../../../..', import.meta.url));

/** Returns the compiler's diagnostics for a source file in this repository, or '' if it compiles. */
export function compileErrorsOf(file: string): string {
  const folder = mkdtempSync(path.join(tmpdir(), 'quorate-types-'));
  try {
    const modules = path.join(ROOT, 'node_modules');
    const compilerOptions = {
      strict: true,
      erasableSyntaxOnly: true,
      noEmit: true,
      skipDefaultLibCheck: true,
      target: 'es2023',
      module: 'nodenext',
      types: ['node'],
      typeRoots: [path.join(modules, '@types')],
    };
    writeFileSync(
      path.join(folder, 'tsconfig.json'),
      JSON.stringify({ compilerOptions, files: [path.join(ROOT, file)] }),
    );

    const { status, stdout, stderr } = spawnSync(path.join(modules, '.bin', 'tsc'), ['-p', folder], {
      encoding: 'utf8',
    });
    return status === 0 ? '' : `${stdout}${stderr}exit code ${status}`;
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}
