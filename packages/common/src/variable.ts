/** Returns the first `${NAME}`, `$(NAME)` or `$NAME` in a path or URL, up to the next slash. */
export function variableIn(text: string): string | undefined {
  return /\$(?:[{(]|[A-Z_][A-Z\d_])[^/]*/.exec(text)?.[0];
}
