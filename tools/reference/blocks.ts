/**
 * Puts generated text into the pages of the manual. A page marks the place of each block, and people write everything
 * around it:
 *
 *     <!-- generated: settings -->
 *     <!-- end generated -->
 */

const BLOCK = /(<!-- generated: ([\w/-]+) -->\n)[^]*?(<!-- end generated -->)/g;

/**
 * Returns the new text of every page that has a block. Throws if a page names an unknown block, or if no page has a
 * place for one of the blocks.
 */
export function fillBlocks(
  pages: ReadonlyMap<string, string>,
  blocks: ReadonlyMap<string, string>,
): ReadonlyMap<string, string> {
  const unplaced = new Set(blocks.keys());
  const filled = new Map<string, string>();
  for (const [page, text] of pages) {
    if (!text.includes('<!-- generated: ')) continue;

    const fill = (_: string, begin: string, name: string, end: string): string => {
      const block = blocks.get(name);
      if (block === undefined) {
        throw new Error(`${page}: no block is named ${name}; known: ${[...blocks.keys()].join(', ')}`);
      }
      unplaced.delete(name);
      return `${begin}\n${block}\n\n${end}`;
    };
    filled.set(page, text.replaceAll(BLOCK, fill));
  }

  for (const name of unplaced) {
    throw new Error(`no page has <!-- generated: ${name} --> followed by <!-- end generated -->`);
  }
  return filled;
}
