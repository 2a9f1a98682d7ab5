/** Checks that comments wrap at the code's width, because the formatter leaves comments alone. */
const COLUMNS_MAX = 120;
/** A directive for the linter or the compiler is exempt, because it must fit on one line. */
const COMMENT = /^\s*(?:\/\/ (?!oxlint-|biome-|@ts-)|\/\*|\* )/;

export function* checkCommentWidth(files: readonly string[], read: (file: string) => string): Generator<string> {
  for (const file of files.filter((one) => !one.endsWith('.generated.ts'))) {
    for (const [at, line] of read(file).split('\n').entries()) {
      if (line.length > COLUMNS_MAX && COMMENT.test(line)) {
        yield `${file}:${at + 1}: wrap this comment at ${COLUMNS_MAX} columns`;
      }
    }
  }
}
