/** Converts between an enumeration's names and numbers. */
export class EnumNames<Name extends string> {
  readonly #names: (Name | undefined)[] = [];
  readonly #numbers = new Map<string, number>();

  constructor(values: Readonly<Record<Name, number>>) {
    for (const [name, number] of Object.entries<number>(values)) {
      this.#names[number] = name as Name;
      this.#numbers.set(name, number);
    }
  }

  /** Returns the name of an enum value, or the number itself if the value is unknown. */
  name(number: number): Name | number {
    return this.#names[number] ?? number;
  }

  /** Returns the numeric value of an enum name. Throws RangeError for an unknown name. */
  number(value: Name | number): number {
    if (typeof value === 'number') return value;
    const number = this.#numbers.get(value);
    if (number === undefined) throw new RangeError(`invalid enum value ${value}: expected one of ${this.list()}`);
    return number;
  }

  find(name: string): Name | undefined {
    return this.#numbers.has(name) ? (name as Name) : undefined;
  }

  list(): string {
    return [...this.#numbers.keys()].join(', ');
  }
}
