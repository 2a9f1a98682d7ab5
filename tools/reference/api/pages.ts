/** Writes the pages of the API reference. */
import { posix } from 'node:path';
import { anchorOf, code, codeBlock, paragraphs, table } from '../markdown.js';
import { PAGES, type Page } from './contents.js';
import { checkExamples, exampleOf, type Place } from './examples.js';
import { type Declaration, type EntryPoint, type Export, type Member, oneLine, type Signature } from './model.js';
import { Placement, type Section, type Topic } from './placement.js';
import { briefRow, commentedValues, docsOf, headFacts, wrapped } from './signatures.js';
import { simplify } from './simplify.js';

/** Length of the longest list of field names that refers to an earlier table. */
const NAMED_FIELDS_MAX = 20;

/** Returns the generated block of each page, and the index of all exports. */
export function apiBlocks(entries: readonly EntryPoint[]): ReadonlyMap<string, string> {
  const pages = new Pages(new Placement(entries));
  return new Map([
    ...PAGES.map((page) => [`api/${page.name}`, pages.page(page)] as const),
    ['api/index', paragraphs(...entries.map((entry) => pages.index(entry)))],
  ]);
}

/** Returns the path of a page, or without one that of the index. */
function fileOf(page: Page | undefined): string {
  return page?.file ?? `docs/reference/api/${page?.name ?? 'README'}.md`;
}

class Pages {
  readonly #placement: Placement;
  readonly #places = new Map<Declaration | Member, Place>();
  /** The page that is being written, for relative links. */
  #page: Page | undefined;
  /** The rows on that page so far, each with the declaration whose table has it. */
  readonly #printedRows = new Map<string, Declaration>();

  constructor(placement: Placement) {
    this.#placement = placement;
    for (const page of PAGES) {
      const taken = new Set(Object.keys(page.sections).map(anchorOf));
      const place = (what: Declaration | Member, title: string): void => {
        let anchor = anchorOf(title);
        // The suffix differs from GitHub's own for repeated headings, which is `-1`.
        for (let count = 2; taken.has(anchor); count += 1) anchor = `${anchorOf(title)}_${count}`;
        taken.add(anchor);
        this.#places.set(what, { page, title, anchor });
      };

      for (const { declaration, member } of this.#sectionsOf(page).flatMap(({ topics }) => topics)) {
        const name = this.#nameOf(declaration);
        if (member === undefined) place(declaration, declaration.kind === 'function' ? `${name}()` : name);
        const members =
          member === undefined ? placement.membersOf(declaration).filter((one) => isCall(declaration, one)) : [member];
        for (const one of members) place(one, titleOf(name, declaration, one));
      }

      if (page.rest === undefined) continue;
      const rest = { page, title: page.rest, anchor: anchorOf(page.rest) };
      for (const { declaration } of placement.restOf(page)) {
        if (!this.#places.has(declaration)) this.#places.set(declaration, rest);
      }
    }

    checkExamples([...this.#places.values()]);
  }

  page(page: Page): string {
    this.#page = page;
    if (!page.continuesPrevious) this.#printedRows.clear();
    const sections = this.#sectionsOf(page);
    const contents = sections.map(({ title, topics }) => {
      const calls = topics.flatMap((topic) => this.#contentsOf(topic));
      return `- [${title}](#${anchorOf(title)})${calls.length === 0 ? '' : `: ${calls.join(', ')}`}`;
    });
    const texts = sections.map(({ title, topics }) =>
      paragraphs(`## ${title}`, ...topics.map((topic) => this.#topic(topic))),
    );
    return paragraphs(contents.join('\n'), ...texts, this.#rest(page));
  }

  /** Lists the public exports of an entry point of the manual. Throws if no page has one of them. */
  index({ name: entry, specifier, exports }: EntryPoint): string {
    this.#page = undefined;
    const listed = exports.filter(({ isInternal }) => !isInternal);
    const lost = listed.find(({ declaration }) => !this.#places.has(declaration));
    if (lost !== undefined) {
      throw new Error(`tools/reference/api/contents.ts: no section has ${lost.name} of ${specifier}`);
    }
    if (PAGES.some((page) => page.entry === entry && page.file !== undefined)) return '';
    const links = listed.map(({ name, declaration }) => this.#link(name, declaration));
    return paragraphs(`### ${specifier}`, links.join(', '));
  }

  #sectionsOf(page: Page): readonly Section[] {
    return this.#placement.sections.filter((section) => section.page === page);
  }

  #nameOf(declaration: Declaration): string {
    const names = this.#placement.exportsOf(declaration).map(({ name }) => name);
    return names.includes(declaration.name) ? declaration.name : (names[0] ?? declaration.name);
  }

  /** Returns links to what a topic lets users call. */
  #contentsOf({ declaration, member }: Topic): string[] {
    const isListed = declaration.kind === 'function';
    const members =
      member === undefined ? this.#placement.membersOf(declaration) : [member].filter(({ kind }) => kind === 'method');
    return [...(isListed ? [declaration] : []), ...members].flatMap((what) => {
      const title = this.#places.get(what)?.title;
      return title === undefined || /^new |\[/.test(title) ? [] : this.#link(title, what);
    });
  }

  #link(label: string, to: Declaration | Member, text: string = code(label)): string {
    const place = this.#places.get(to);
    if (place === undefined) return text;
    const file = posix.relative(posix.dirname(fileOf(this.#page)), fileOf(place.page));
    return `[${text}](${place.page === this.#page ? '' : file}#${place.anchor})`;
  }

  #heading(level: string, what: Declaration | Member): string {
    const { title = '', anchor = '' } = this.#places.get(what) ?? {};
    // Markdown would read `store[Symbol.asyncDispose]()` as a link.
    return paragraphs(
      anchor === anchorOf(title) ? '' : `<a id="${anchor}"></a>`,
      `${level} ${title.replace('[', '\\[')}`,
    );
  }

  #topic({ declaration, member }: Topic): string {
    if (member !== undefined) return this.#member('###', member);
    const { signatures, hasFixedMembers, base } = declaration;
    const members = this.#placement.membersOf(declaration);
    const values = commentedValues(signatures);
    const head = hasFixedMembers || values.length > 0 ? docsOf(signatures) : this.#code(signatures, '');
    const types = hasFixedMembers ? '' : this.#types(signatures, declaration);

    const exports = this.#placement.exportsOf(declaration);
    // The browser's client has the same specifier as that of Node.js, but may have another name for the type.
    const inNode = exports.filter(({ specifier }) => !specifier.includes(' '));
    const specifiers = new Set(
      (inNode.length > 0 ? inNode : exports).map(
        ({ name, specifier }) =>
          code(specifier.replace(/ .*/, '')) + (name === this.#nameOf(declaration) ? '' : ` (as ${code(name)})`),
      ),
    );

    const facts = [
      types,
      hasFixedMembers ? headFacts(signatures) : '',
      base !== undefined && this.#places.has(base) ? `Extends ${this.#link(this.#nameOf(base), base)}.` : '',
      specifiers.size > 0 ? `Import from ${[...specifiers].join(' or ')}.` : '',
    ];

    return paragraphs(
      this.#heading('###', declaration),
      head,
      facts.filter((fact) => fact !== '').join(' '),
      this.#example(declaration),
      this.#fields(declaration),
      table(['value', 'description'], values),
      ...members.filter((one) => isCall(declaration, one)).map((one) => this.#member('####', one)),
    );
  }

  /**
   * Returns a declaration's table of fields. A field that it shares with an earlier table of the page gets a link
   * instead of a row.
   */
  #fields(declaration: Declaration): string {
    const fields = this.#placement.membersOf(declaration).filter((one) => !isCall(declaration, one));
    const rows: (readonly string[])[] = [];
    const shared = new Map<Declaration, string[]>();
    for (const field of fields) {
      const row = this.#row(field);
      const key = [field.owner, ...row].join('\n');
      const earlier = this.#printedRows.get(key);
      if (earlier === undefined) {
        this.#printedRows.set(key, declaration);
        rows.push(row);
      } else shared.set(earlier, [...(shared.get(earlier) ?? []), row[0] ?? '']);
    }

    const references = [...shared].map(([earlier, names]) => {
      const link = this.#link(this.#nameOf(earlier), earlier);
      const hasAll = this.#placement.membersOf(earlier).every(({ name }) => fields.some((one) => one.name === name));
      return hasAll && names.length > NAMED_FIELDS_MAX ? `the rest of ${link}` : `${names.join(', ')} as in ${link}`;
    });

    return paragraphs(
      table(['field', 'type', 'description'], rows),
      references.length === 0 ? '' : `${rows.length === 0 ? 'Fields' : 'Further fields'}: ${references.join('; ')}.`,
    );
  }

  #member(level: string, member: Member): string {
    const { name, kind, isOptional, signatures } = member;
    const start = `${name}${isOptional ? '?' : ''}${kind === 'property' ? ': ' : ''}`;
    return paragraphs(
      this.#heading(level, member),
      this.#code(signatures, start),
      this.#types(signatures),
      this.#example(member),
    );
  }

  #example(what: Declaration | Member): string {
    const place = this.#places.get(what);
    return place === undefined ? '' : exampleOf(place.page.name, place.anchor);
  }

  #code(signatures: readonly Signature[], start: string): string {
    const lines = new Set(signatures.map((one) => wrapped(start + simplify(one.text))));
    return paragraphs(codeBlock('ts', [...lines].join('\n')), docsOf(signatures));
  }

  /** Links the types of a block of code, which cannot contain links itself. */
  #types(signatures: readonly Signature[], self?: Declaration): string {
    const links = this.#linksOf(signatures, self);
    return links.length === 0 ? '' : `Types: ${links.join(', ')}.`;
  }

  #linksOf(signatures: readonly Signature[], self?: Declaration): string[] {
    const mentioned = new Map(signatures.flatMap((signature) => [...this.#placement.mentionedIn(signature)]));
    return [...mentioned]
      .filter(([, to]) => to !== self && this.#places.has(to))
      .map(([name, to]) => this.#link(name, to));
  }

  #row({ name, isOptional, signatures }: Member): readonly string[] {
    const text = signatures.map((one) => simplify(oneLine(one.text))).join('; ');
    const type = code(
      isOptional ? text.replace(/^\((\(.*=>.*)\) \| undefined$/, '$1').replace(/ \| undefined$/, '') : text,
    );
    const links = this.#linksOf(signatures);
    // A type that mentions one other type is itself the link.
    const linked =
      links.length === 1 ? links.join('').replace(/^\[.*\]/, () => `[${type}]`) : `${type} (${links.join(', ')})`;
    return [code(`${name}${isOptional ? '?' : ''}`), links.length === 0 ? type : linked, docsOf(signatures)];
  }

  /**
   * Points to the store's declaration of the same name, which is what most readers of a low-level `KeyValue` look for.
   */
  #namesakeOf({ name }: Export): string {
    const namesake = this.#placement.sections
      .flatMap(({ page, topics }) => (page.name === 'store' ? topics : []))
      .find(({ declaration, member }) => member === undefined && this.#nameOf(declaration) === name);
    return namesake === undefined ? '' : `The store interface has its own ${this.#link(name, namesake.declaration)}.`;
  }

  #rest(page: Page): string {
    const rest = page.rest === undefined ? [] : this.#placement.restOf(page);
    if (rest.length === 0) return '';

    const rows = rest
      .filter((one) => !isMessage(one))
      .map((one) => {
        const [head = '', description = ''] = briefRow(one);
        return [head, `${description} ${this.#namesakeOf(one)}`.trim()];
      });
    const messages = rest.filter(isMessage).map(({ name }) => code(name));

    return paragraphs(
      `## ${page.rest}`,
      table(['export', 'description'], rows),
      messages.length === 0 ? '' : `## Messages\n\n${messages.join(', ')}`,
    );
  }
}

/** Whether an export is a message of etcd's API: a type and a codec with the same name. */
function isMessage({ declaration }: Export): boolean {
  return declaration.signatures.some(({ text }) => /^const (\w+): Codec<\1>$/.test(text));
}

/**
 * Whether a member gets a heading of its own, and not a row in a table. The members of `op` and `when` are functions.
 */
function isCall(owner: Declaration, { kind }: Member): boolean {
  return kind !== 'property' || (owner.kind === 'const' && /^[a-z]+$/.test(owner.name));
}

/** Returns a member's heading in the form in which programs use the member: `kv.get()`, `new Client()`. */
function titleOf(ownerName: string, owner: Declaration, member: Member): string {
  if (member.kind === 'constructor') return `new ${ownerName}()`;
  const receiver = member.isStatic ? ownerName : ownerName.replace(/^./, (first) => first.toLowerCase());
  return `${receiver}${member.name.startsWith('[') ? '' : '.'}${member.name}${isCall(owner, member) ? '()' : ''}`;
}
