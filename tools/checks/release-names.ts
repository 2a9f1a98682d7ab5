/**
 * Checks that no comment, and no page of the manual, names a release. A reader cannot tell what an old release did, so
 * the text must name the shape of its data instead. The changelog and the table of cluster versions name releases.
 */
const RELEASE = /(?<![\w.:=/@-])(?:v|pre-)?0\.\d+\.\d+(?![\w-]|\.\w)/;
const COMMENT = /(?:^|\s)(?:\/\/ |\/\*|\* ).*/;
/** The pages that need the name of a release. The benchmarks say which one they have measured. */
const EXEMPT = new Set(['CHANGELOG.md', 'docs/internals/cluster-versions.md', 'docs/reference/benchmarks.md']);

export function* checkReleaseNames(
  programs: readonly string[],
  pages: readonly string[],
  read: (file: string) => string,
): Generator<string> {
  for (const file of [...programs, ...pages].filter((one) => !EXEMPT.has(one))) {
    for (const [at, line] of read(file).split('\n').entries()) {
      const release = RELEASE.exec(file.endsWith('.md') ? line : (COMMENT.exec(line)?.[0] ?? ''))?.[0];
      if (release !== undefined) yield `${file}:${at + 1}: name the shape of the data, and not the release ${release}`;
    }
  }
}
