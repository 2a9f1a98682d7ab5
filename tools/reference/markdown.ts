/** Builds pieces of Markdown. */

/** Formats text as code. Empty text stays empty. */
export function code(text: string): string {
  if (text === '') return '';
  return text.includes('`') ? `\`\` ${text} \`\`` : `\`${text}\``;
}

export function codeBlock(language: string, text: string): string {
  return `\`\`\`${language}\n${text}\n\`\`\``;
}

/** Escapes the characters of plain text that Markdown would read as HTML or emphasis. Code spans stay as they are. */
export function prose(text: string): string {
  return text.replaceAll(/`[^`]*`|[<*]/g, (found) => (found.length > 1 ? found : `\\${found}`));
}

/** Builds a table, and leaves out the columns in which every cell is empty. Without rows, the result is empty. */
export function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  if (rows.length === 0) return '';
  const used = <Cell>(cells: readonly Cell[]): Cell[] => cells.filter((_, at) => rows.some((row) => row[at] !== ''));
  const line = (cells: readonly string[]): string => `| ${used(cells).map(cell).join(' | ')} |`;
  return [line(head), `|${used(head).fill('---').join('|')}|`, ...rows.map(line)].join('\n');
}

/** A cell has only one line, so paragraphs and list items are separated by line breaks of HTML. */
function cell(text: string): string {
  return text
    .replaceAll(/\n\n+|\n(?=- )/g, '<br>')
    .replaceAll(/\s*\n\s*/g, ' ')
    .replaceAll('|', '\\|');
}

/** Joins the parts that are not empty as paragraphs. */
export function paragraphs(...parts: readonly string[]): string {
  return parts.filter((part) => part !== '').join('\n\n');
}

/** Returns the anchor that GitHub gives to a heading. */
export function anchorOf(heading: string): string {
  return heading
    .toLowerCase()
    .replaceAll(/[^\p{L}\p{N}_ -]/gu, '')
    .replaceAll(' ', '-');
}
