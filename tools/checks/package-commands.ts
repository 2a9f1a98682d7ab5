/** Checks that no text suggests a command that could fetch a stranger's package. Our names are not ours on npm. */

/** These commands download any program that is not installed, from the package that happens to have its name. */
const RUNNER = /\b(?:(?:npx|pnpx|bunx)(?:\.cmd)?|npm (?:exec|x)|bun x|(?:pnpm|yarn) dlx) +[\w@$"'-]/;
/** One of our names as a package of the registry, but not as an alias or in a file's name. */
const NAME = /(?:quorate(?:-etcd)?|@quorate\/[\w-]+)(?![\w-]|@(?:npm|file):)/.source;
const INSTALL = /\b(?:npm|pnpm|yarn|bun|deno) (?:[\w-]+ )*(?:install|i|add|update|upgrade|up) (?:[^`#;&|]* )?["']?/
  .source;
const BY_NAME = new RegExp(`(?:${INSTALL}|\\bnpm:)${NAME}`);

export function* checkPackageCommands(files: readonly string[], read: (file: string) => string): Generator<string> {
  for (const file of files) {
    for (const [at, line] of read(file).split('\n').entries()) {
      if (RUNNER.test(line) || BY_NAME.test(line)) {
        yield `${file}:${at + 1}: this command could fetch somebody else's package: name an archive, or a program in node_modules/.bin`;
      }
    }
  }
}
