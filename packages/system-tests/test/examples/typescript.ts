/** Loads the examples that are written in TypeScript, which an older Node.js cannot import. */
import { readFileSync } from 'node:fs';
import { transformSync } from 'rolldown/utils';

const EXAMPLES = new URL('../../../../../examples/', import.meta.url);

function moduleOf(file: URL): string {
  const [definitions = ''] = readFileSync(file, 'utf8').split('const store = await open(');
  const code = transformSync(file.pathname, definitions, { tsconfig: false }).code.replaceAll(
    /from "(quorate|\.\/.*)"/g,
    (_, name: string) =>
      `from "${name === 'quorate' ? import.meta.resolve('@quorate/client') : moduleOf(new URL(name, file))}"`,
  );
  return `data:text/javascript,${encodeURIComponent(`${code}//# sourceURL=${file.href}`)}`;
}

/** Imports an example without the demonstration at its end. */
export async function importedTypeScript<Exports>(file: string): Promise<Exports> {
  return await import(moduleOf(new URL(file, EXAMPLES)));
}
