/**
 * The public API as plain data. It holds no paths, so moving a source file changes neither the reference nor the
 * report.
 */

export interface EntryPoint {
  /** Name in tools/libraries.ts. */
  readonly name: string;
  /** The name that users import, such as `quorate/client`. */
  readonly specifier: string;
  readonly exports: readonly Export[];
}

export interface Export {
  readonly name: string;
  readonly declaration: Declaration;
  /** Whether the name exists at run time. False for types, and for classes that are exported as types only. */
  readonly isValue: boolean;
  /** Whether the export statement has the tag `@internal`. */
  readonly isInternal: boolean;
}

/** A class, interface, type alias, function or constant of this repository, exported or not. */
export interface Declaration {
  readonly name: string;
  readonly kind: 'class' | 'interface' | 'type' | 'function' | 'const';
  /** The declaration without its members. A function has one signature for each overload. */
  readonly signatures: Signature[];
  /** All members that this repository declares, inherited ones included. */
  readonly members: Member[];
  /** Whether the members describe the declaration fully. False for functions, and for unions whose branches differ. */
  hasFixedMembers: boolean;
  /** The values of a union of strings, sorted. Empty for every other declaration. */
  readonly values: string[];
  /** The class that this class extends, unless that is a class of JavaScript. */
  base: Declaration | undefined;
}

export interface Member {
  readonly name: string;
  readonly kind: 'property' | 'method' | 'constructor';
  readonly isOptional: boolean;
  readonly isStatic: boolean;
  /** Name of the declaration in which the member is written. */
  readonly owner: string;
  readonly isInherited: boolean;
  /** Whether the member is protected or has the tag `@internal`. */
  readonly isInternal: boolean;
  /** The type of a property, or the parameters and result of each overload. */
  readonly signatures: readonly Signature[];
}

export interface Signature {
  /** TypeScript source text. It may span lines and contain comments. */
  readonly text: string;
  /** The doc comment as Markdown, without tags. */
  readonly doc: string;
  /** The declarations that the text mentions, by the names that it uses for them. */
  readonly references: ReadonlyMap<string, Declaration>;
}

/** Returns source text on one line, without comments. */
export function oneLine(text: string): string {
  return text
    .replaceAll(/\/\*[^]*?\*\//g, '')
    .replaceAll(/\s+/g, ' ')
    .replaceAll('; }', ' }')
    .trim();
}
