/** Returns the first `${NAME}`, `$(NAME)` or `$NAME` in a path or URL, up to the next slash. */
export function variableIn(text: string): string | undefined {
  return /\$(?:[{(]|[A-Z_][A-Z\d_])[^/]*/.exec(text)?.[0];
}

/**
 * Returns why a member must not upload to this URL, if it has a variable: a start through a shell would look for the
 * backup elsewhere. The commands accept such a URL, so that they can restore a backup that is already there.
 */
export function backupUrlProblem(url: string): string | undefined {
  const variable = variableIn(url);
  if (variable === undefined) return undefined;
  const existing = url.startsWith('file:')
    ? 'If the directory has that name, write its $ as %24'
    : 'A new URL begins a new backup, and `quorate backup restore` still reads one at this URL';
  return `the backup URL has the variable ${variable}, which only a shell expands: write the URL out. ${existing}`;
}
