/** Formats a file of tools/api-report/: a title, then sorted lines of the form `name: description`. */
export function reportOf(title: string, lines: readonly string[]): string {
  return `# ${title}\n\n${lines.toSorted().join('\n')}\n`;
}
