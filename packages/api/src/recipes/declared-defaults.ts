/** Reads a schema's defaults from its Standard JSON Schema, which not every library has. */
import { type AddedField, isContainer } from './added-fields.js';

export type JsonSchemas = Record<'input' | 'output', (options: object) => unknown>;

/** These options make Zod, Valibot and ArkType skip a type that JSON Schema lacks, such as a Date. */
const libraryOptions = { unrepresentable: 'any', errorMode: 'ignore', fallback: ({ base }: { base: unknown }) => base };

/** A default that is a function has the value which it returns now. Each path has only the field's name. */
export function declaredDefaultsOf(standard: object): AddedField[] | undefined {
  const { jsonSchema } = standard as { readonly jsonSchema?: JsonSchemas };
  const options = { target: 'draft-2020-12', libraryOptions };
  try {
    // Zod declares the default of an object with a transform inside only for the output.
    return jsonSchema && defaultsIn([jsonSchema.input(options), jsonSchema.output(options)], '');
  } catch {
    return undefined;
  }
}

function defaultsIn(node: unknown, name: string): AddedField[] {
  if (!isContainer(node)) return [];
  return Object.entries(node).flatMap(([keyword, inner]) => {
    if (keyword === 'default') return [{ path: [name], value: inner }];
    if (keyword !== 'properties' || !isContainer(inner)) return defaultsIn(inner, name);
    return Object.entries(inner).flatMap(([field, schema]) => defaultsIn(schema, field));
  });
}
