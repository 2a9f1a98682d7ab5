/** Decides in which section of the API reference each declaration is explained. */
import { OPAQUE, PAGES, type Page } from './contents.js';
import { type Declaration, type EntryPoint, type Export, type Member, oneLine, type Signature } from './model.js';
import { simplify } from './simplify.js';

/** A declaration, or one of its members that a section lists by itself. */
export interface Topic {
  readonly declaration: Declaration;
  readonly member?: Member;
}

export interface Section {
  readonly page: Page;
  readonly title: string;
  readonly topics: Topic[];
}

export class Placement {
  readonly sections: readonly Section[];
  readonly #entries: readonly EntryPoint[];
  /** The public exports of each declaration. A declaration with only internal exports has an empty list. */
  readonly #exports = new Map<Declaration, (Export & { readonly specifier: string })[]>();
  readonly #opaque: ReadonlySet<Declaration | undefined>;
  readonly #placed = new Set<Declaration | Member>();

  constructor(entries: readonly EntryPoint[]) {
    this.#entries = entries;
    for (const { specifier, exports } of entries) {
      for (const one of exports) {
        const earlier = this.exportsOf(one.declaration);
        this.#exports.set(one.declaration, one.isInternal ? [...earlier] : [...earlier, { ...one, specifier }]);
      }
    }

    this.#opaque = new Set(OPAQUE.map((listed) => this.#find(...(listed.split(':') as [string, string]))));
    this.sections = PAGES.flatMap((page) =>
      Object.entries(page.sections).map(([title, names]) => ({
        page,
        title,
        topics: names.flatMap((name) => this.#list(page, name)),
      })),
    );

    for (const { page, topics } of this.sections) {
      if (page.isBrief !== true) topics.push(...topics.splice(0).flatMap((topic) => this.#withMentioned(topic)));
    }
  }

  exportsOf(declaration: Declaration): readonly (Export & { readonly specifier: string })[] {
    return this.#exports.get(declaration) ?? [];
  }

  /** Returns the public exports of a page's entry point that no section explains. */
  restOf(page: Page): readonly Export[] {
    return this.#entry(page.entry).exports.filter(
      ({ declaration, isInternal }) => !isInternal && !this.#placed.has(declaration),
    );
  }

  /**
   * Returns the members to explain with a declaration. A class leaves inherited members to its base class, if readers
   * can find that.
   */
  membersOf(declaration: Declaration): readonly Member[] {
    const { base, members, hasFixedMembers } = declaration;
    const hasKnownBase = base !== undefined && this.#placed.has(base);
    const shown = (hasFixedMembers && !this.#opaque.has(declaration) ? members : []).filter((member) => {
      if (member.isInternal || this.#placed.has(member) || (member.isInherited && hasKnownBase)) return false;
      return member.kind !== 'constructor' || this.#isCallable(declaration, member);
    });
    const owners = ancestorsOf(declaration);
    return shown.toSorted((a, b) => owners.indexOf(a.owner) - owners.indexOf(b.owner));
  }

  /** Returns the declarations that a signature mentions after simplify(), by name. */
  mentionedIn({ text, references }: Signature): ReadonlyMap<string, Declaration> {
    const mentioned = new Map<string, Declaration>();
    for (const name of simplify(oneLine(text)).match(/[\w$]+/g) ?? []) {
      // simplify() introduces these two names.
      const declaration =
        references.get(name) ?? (['Bytes', 'KeySelection'].includes(name) ? this.#find('client', name) : undefined);
      if (declaration !== undefined) mentioned.set(name, declaration);
    }
    return mentioned;
  }

  /** Users can call a constructor if they can import the class and the types of its parameters. */
  #isCallable(declaration: Declaration, { signatures }: Member): boolean {
    const types = signatures.flatMap(({ references }) => [...references.values()]);
    return (
      this.exportsOf(declaration).some(({ isValue }) => isValue) &&
      types.every((type) => this.exportsOf(type).length > 0)
    );
  }

  #entry(name: string): EntryPoint {
    const entry = this.#entries.find((one) => one.name === name);
    if (entry === undefined) throw new Error(`tools/reference/api/contents.ts: there is no entry point ${name}`);
    return entry;
  }

  #find(entry: string, name: string): Declaration | undefined {
    return this.#entry(entry).exports.find((one) => one.name === name)?.declaration;
  }

  #list(page: Page, listed: string): Topic[] {
    const [, entry = page.entry, name = '', memberName] = /^(?:([\w.-]+):)?(\w+)(?:\.(\w+))?$/.exec(listed) ?? [];
    const declaration = this.#find(entry, name);
    const member = declaration?.members.find((one) => one.name === memberName);
    if (declaration === undefined || (memberName !== undefined && member === undefined)) {
      throw new Error(`tools/reference/api/contents.ts: the entry point ${entry} has no ${listed}`);
    }
    if (this.#placed.has(member ?? declaration)) return [];
    this.#placed.add(member ?? declaration);
    return [member === undefined ? { declaration } : { declaration, member }];
  }

  /**
   * False for internal exports, and for the exports of the lower layers, such as `quorate/proto`, which have their own
   * pages.
   */
  #isExplainedWhereMentioned(declaration: Declaration): boolean {
    const layers = PAGES.filter(({ name, entry, isBrief }) => isBrief === true && name === entry).map(
      ({ entry }) => this.#entry(entry).specifier,
    );
    return this.#exports.get(declaration)?.some(({ specifier }) => !layers.includes(specifier)) ?? true;
  }

  /** Returns a topic, the declarations that it mentions, and those that these mention in turn. */
  #withMentioned(listed: Topic): readonly Topic[] {
    const topics = [listed];
    for (const { declaration, member } of topics) {
      const members = member === undefined ? this.membersOf(declaration) : [member];
      const heads = member !== undefined || declaration.hasFixedMembers ? [] : declaration.signatures;
      for (const signature of [...heads, ...members.flatMap((one) => one.signatures)]) {
        for (const next of this.mentionedIn(signature).values()) {
          if (this.#placed.has(next) || !this.#isExplainedWhereMentioned(next)) continue;
          this.#placed.add(next);
          topics.push({ declaration: next });
        }
      }
    }
    return topics;
  }
}

/**
 * Returns the names of a declaration and of the types that it is made of, nearest first. A type's own fields then
 * precede common ones.
 */
function ancestorsOf(declaration: Declaration): readonly string[] {
  const ancestors = new Set([declaration]);
  for (const { signatures } of ancestors) {
    for (const { references } of signatures) for (const one of references.values()) ancestors.add(one);
  }
  return [...ancestors].map(({ name }) => name);
}
