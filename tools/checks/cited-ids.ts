/**
 * Checks the citations of documented rules. Each rule has an id, made of one or two letters and a number. Code, test
 * names and documents cite a rule by its id in brackets.
 *
 * Every cited rule must be defined in one of the documents below, every rule must be cited, and every invariant must be
 * cited by a test.
 */

/** The documents that define the rules. Each rule is one line: `- **[S1]** text`. */
const INVARIANTS = 'docs/internals/invariants.md';
const DOCUMENTS: readonly string[] = [
  INVARIANTS,
  'docs/internals/etcd-contract.md',
  'packages/simulator/mutants/bugs.md',
];

const DEFINITION = /^- \*\*\[([A-Z]{1,2}\d{1,3})\]\*\*/gm;
const CITATION = /\[([A-Z]{1,2}\d{1,3})\]/g;

/** Returns the problems found. Pass every file that may cite a rule. */
export function checkCitedIds(files: readonly string[], read: (file: string) => string): readonly string[] {
  const problems: string[] = [];
  const defined = new Map<string, string>();
  for (const document of DOCUMENTS) {
    for (const [, id = ''] of read(document).matchAll(DEFINITION)) {
      if (defined.has(id)) problems.push(`${document}: [${id}] is defined twice`);
      defined.set(id, document);
    }
  }

  const cited = new Set<string>();
  const tested = new Set<string>();
  for (const file of files.filter((one) => !DOCUMENTS.includes(one))) {
    for (const [, id = ''] of read(file).matchAll(CITATION)) {
      if (!defined.has(id)) problems.push(`${file}: cites [${id}], which none of ${DOCUMENTS.join(', ')} defines`);
      cited.add(id);
      if (/\/test\/|\/testing\//.test(file)) tested.add(id);
    }
  }

  for (const [id, document] of defined) {
    if (!cited.has(id)) problems.push(`${document}: nothing cites [${id}]`);
    else if (document === INVARIANTS && !tested.has(id)) problems.push(`${document}: no test cites [${id}]`);
  }
  return problems;
}
