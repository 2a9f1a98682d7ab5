/** Values as bytes, text, JSON, or JSON that a schema checks. */
import { type Bytes, textOf } from '../arguments/kinds.js';
import { invalid } from '../common/errors.js';

/** Turns values into bytes and back. */
export interface Codec<Input, Output> {
  encode(value: Input): Bytes | Promise<Bytes>;
  decode(bytes: Uint8Array): Output | Promise<Output>;
  /** Value to use when the key does not exist. */
  absent?(): Promise<Output | undefined>;
}

type SchemaResult<Output> =
  | { readonly value: Output; readonly issues?: undefined }
  | {
      readonly issues: readonly {
        readonly message: string;
        readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined;
      }[];
    };

/** A schema of any library that follows Standard Schema, such as Zod, Valibot and ArkType. */
export interface Schema<Input = unknown, Output = Input> {
  readonly '~standard': {
    readonly version: 1;
    readonly vendor: string;
    readonly validate: (value: unknown) => SchemaResult<Output> | Promise<SchemaResult<Output>>;
    readonly types?: { readonly input: Input; readonly output: Output } | undefined;
  };
}

export const asBytes: Codec<Bytes, Buffer> = {
  encode: (value) => value,
  decode: (bytes) => bytes as Buffer,
};

export const asText: Codec<string, string> = {
  encode: (value) => {
    if (typeof value !== 'string') throw invalid(`the value is ${typeof value}; allowed: a string`);
    return value;
  },
  decode: textOf,
};

export function asJson<Type>(): Codec<Type, Type> {
  return { encode: jsonOf, decode: (bytes) => parsed(bytes) as Type };
}

/**
 * A JSON codec that validates with a schema. Stores the schema's input, not its output, so that transforms apply only once, on read. Writes
 * are validated after a JSON round trip, which can change a value (a Date becomes a string).
 */
export function checkedBy<Input, Output>(schema: Schema<Input, Output>): Codec<Input, Output> {
  const check = async (value: unknown): Promise<Output> => {
    const result = await schema['~standard'].validate(value);
    if (result.issues !== undefined) throw invalid(result.issues.map(described).join('; '));
    return result.value;
  };
  return {
    encode: async (value) => {
      const json = jsonOf(value);
      await check(JSON.parse(json));
      return json;
    },
    decode: async (bytes) => await check(parsed(bytes)),
    absent: async () => {
      const result = await schema['~standard'].validate(undefined);
      return result.issues === undefined ? result.value : undefined;
    },
  };
}

function jsonOf(value: unknown): string {
  let json: string | undefined;
  try {
    json = JSON.stringify(value);
  } catch (error) {
    throw invalid(`the value cannot be JSON: ${error instanceof Error ? error.message : String(error)}`, error);
  }
  if (json === undefined) throw invalid(`the value is ${typeof value}, which JSON does not have`);
  return json;
}

function parsed(bytes: Uint8Array): unknown {
  try {
    return JSON.parse(textOf(bytes));
  } catch (error) {
    throw invalid('the stored value is no JSON', error);
  }
}

type Issue = Extract<SchemaResult<unknown>, { readonly issues: readonly unknown[] }>['issues'][number];

function described({ message, path = [] }: Issue): string {
  const names = path.map((part) => String(typeof part === 'object' ? part.key : part));
  return names.length === 0 ? message : `${names.join('.')}: ${message}`;
}
