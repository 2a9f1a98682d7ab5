/**
 * Updates the figures in docs/reference/limits.md. A comment after a figure names its constant, and the end of the
 * constant's path if several files use that name. The page chooses the unit:
 *
 *     1.5 MiB<!--COMMAND_BYTES_MAX-->
 *     1 MiB<!--queue/results:BYTES_MAX-->
 *
 * The values come from the source text, so that no package has to export a constant for the manual's sake.
 */
import { packagesWith, read, sources } from '../files.js';

export const LIMITS_PAGE = 'docs/reference/limits.md';

const FIGURE = /(?:(\d[\d,.]*)(?: (KiB|MiB|GiB))?)?<!--(?:([\w/-]+):)?(\w+)-->/g;
const UNITS: Readonly<Record<string, number>> = { KIB: 2 ** 10, MIB: 2 ** 20, GIB: 2 ** 30 };

/**
 * Returns the page with the current value of each marked figure. Throws if a constant is missing, ambiguous, or not a
 * plain product.
 */
export function fillLimits(page: string): string {
  const files = packagesWith('src').flatMap((name) => sources(`packages/${name}/src`));
  const texts = files.map((file) => ({ file, text: read(file) }));
  return page.replaceAll(FIGURE, (found: string, figure?: string, unit?: string, ending?: string, name?: string) => {
    if (figure === undefined) throw new Error(`${LIMITS_PAGE}: ${found} must directly follow a number or a size`);

    // A limit is a top-level constant, or a field of a top-level object of defaults.
    const definition = new RegExp(`^(?:(?:export )?const ${name}(?:: number)? =|  ${name}:) (\\d.*)[;,]$`, 'm');
    const [expression, ...others] = texts
      .filter(({ file }) => ending === undefined || file.endsWith(`/${ending}.ts`))
      .flatMap(({ text }) => definition.exec(text)?.[1] ?? []);
    if (expression === undefined || others.length > 0) {
      throw new Error(`${LIMITS_PAGE}: ${found} must name exactly one numeric constant, as NAME or file:NAME`);
    }

    const value = productOf(expression) / productOf(unit ?? '1');
    if (Number.isNaN(value)) throw new Error(`${LIMITS_PAGE}: ${found} is ${expression}, not a product of numbers`);
    return `${value.toLocaleString('en-US')}${found.slice(figure.length)}`;
  });
}

/** Evaluates a product such as `1.5 * MiB` or `64 * 1_024`. Any other expression gives NaN. */
function productOf(expression: string): number {
  return expression
    .split(' * ')
    .reduce((product, factor) => product * (UNITS[factor.toUpperCase()] ?? Number(factor.replaceAll('_', ''))), 1);
}
