/** Adds to the pages' HTML what theme.css needs to wrap code and tables. */
import type { MarkdownOptions, MarkdownRenderer } from 'vitepress';

type CodeTransformer = NonNullable<MarkdownOptions['codeTransformers']>[number];

/** Matches a word of code that is too long for a table's column. */
const LONG_WORD = /\S{26,}/g;
const SEPARATOR = /(?<=[_./,=(|]|&lt;)(?=\w)/;

/** Gives each line of a code block its indentation, as the CSS variable `--indent`. */
export const indentation: CodeTransformer = {
  line(element, number) {
    const indent =
      this.tokens[number - 1]
        ?.map(({ content }) => content)
        .join('')
        .search(/\S/) ?? 0;
    if (indent > 0) element.properties['style'] = `--indent:${indent}ch`;
  },
};

/** Renders inline code in which Vue ignores braces, and in which a long word may break after a separator. */
export function inlineCode({ renderer, utils }: MarkdownRenderer): void {
  renderer.rules.code_inline = (tokens, at) => {
    const html = utils
      .escapeHtml(tokens[at]?.content ?? '')
      .replaceAll(LONG_WORD, (word) => word.split(SEPARATOR).join('<wbr>'));
    return `<code v-pre>${html}</code>`;
  };
}

/** Gives each cell of a table its column's title, as the attribute `data-title`. */
export function columnTitles({ core }: MarkdownRenderer): void {
  core.ruler.push('column-titles', ({ tokens }) => {
    const titles: string[] = [];
    let column = 0;
    for (const [at, token] of tokens.entries()) {
      if (token.type === 'tr_open') column = 0;
      if (token.type === 'th_open') {
        titles[column] = tokens[at + 1]?.children?.map(({ content }) => content).join('') ?? '';
      }
      if (token.type === 'td_open' && titles[column] !== '') token.attrSet('data-title', titles[column] ?? '');
      if (token.type === 'th_close' || token.type === 'td_close') column += 1;
    }
  });
}
