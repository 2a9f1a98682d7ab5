/** Codecs that store values as bytes, text, JSON or schema-validated JSON. */
import { type Bytes, textOf } from '../arguments/values.js';
import { copyOf } from '../common/copy.js';
import { invalid, StoreError } from '../common/errors.js';
import { checkNotRounded, copyOfJson, type JsonInput, type JsonOutput, jsonFormOf, jsonOf } from '../common/json.js';
import { addFields, type Checked, REFUSED, type RunSchema } from './added-fields.js';
import { removeComputedFields } from './computed-fields.js';
import { declaredDefaultsOf, type JsonSchemas } from './declared-defaults.js';
import { Defaults } from './defaults.js';
import { findDoubleTransform } from './double-transform.js';
import { trackUnknownFields } from './unknown-fields.js';

/** Turns values into bytes and back. */
export interface Codec<Input, Output> {
  encode(value: Input): Bytes | Promise<Bytes>;
  decode(bytes: Uint8Array): Output | Promise<Output>;
  /** Value to use when the key does not exist. */
  absent?(): Promise<Output | undefined>;
  /**
   * Validates an already decoded value, and rejects if decode() could never return that value. Only some codecs have
   * this method.
   */
  checkOutput?(value: unknown): Promise<void>;
  /**
   * Rejects a new value that would damage a part which it has copied from the old one. `stored` has the old value's
   * bytes, `old` decodes them, and `next` is the encoded new value.
   */
  checkRewrite?(stored: Uint8Array | undefined, next: string, old: () => Promise<unknown>): void | Promise<void>;
  /** Runs the callback of an update, in a codec that hides a part of the stored value from the callback. */
  update?(stored: Uint8Array | undefined, old: Output, change: UpdateCallback<Input, Output>): Promise<Updated<Output>>;
}

export type UpdateCallback<Input, Output> = (old: Output) => Input | PromiseLike<Input>;

/** An update's new value, encoded (`next`) and as a read would decode it (`written`). */
export interface Updated<Output> {
  readonly next: Bytes;
  readonly written: Output;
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
    if (typeof value !== 'string') throw invalid(`the value is ${typeof value}; expected a string`);
    return value;
  },
  decode: textOf,
};

export function asJson<Type>(): Codec<JsonInput<Type>, JsonOutput<Type>> {
  return {
    encode: (value) => jsonOf('the value', value),
    decode: (bytes) => parseJson(bytes) as JsonOutput<Type>,
    checkRewrite: (stored, next) => stored && checkNotRounded(textOf(stored), next),
  };
}

/** A program may make a handle for each call, so what a codec has learned stays with its schema. */
const schemaCodecs = new WeakMap<Schema, Codec<never, unknown>>();

/**
 * A JSON codec that validates with a schema. The codec stores values untransformed and applies the schema's transforms
 * on each read, so that no value is transformed twice. It does store the schema's defaults.
 *
 * A write validates the value after a round trip through JSON, because serialization can change a value. For example, a
 * Date becomes a string.
 */
export function schemaCodec<Input, Output>(schema: Schema<Input, Output>): Codec<Input, Output> {
  if (typeof (schema as Partial<Schema> | null)?.['~standard']?.validate !== 'function') {
    throw new StoreError('invalid', 'invalid', "schema is not a Standard Schema, such as Zod's z.object({ … })");
  }
  if (!schemaCodecs.has(schema)) schemaCodecs.set(schema, newSchemaCodec(schema));
  return schemaCodecs.get(schema) as Codec<Input, Output>;
}

function newSchemaCodec<Input, Output>(schema: Schema<Input, Output>): Codec<Input, Output> {
  const check = async (value: unknown): Promise<Output> => validOutputOf(await schema['~standard'].validate(value));
  // A schema may change its input, so it gets a copy.
  const checkInput = async (input: unknown): Promise<Checked<Output>> => {
    const running = schema['~standard'].validate(copyOfJson(input));
    return { input, output: validOutputOf(await running), run: runnerOf(schema, 'then' in running) };
  };
  const defaults = new Defaults(() => declaredDefaultsOf(schema['~standard']));

  const checkTransforms = async (old: unknown, { input, output }: Checked): Promise<void> => {
    const path = await findDoubleTransform(old, input, output, (value) => check(copyOfJson(value)));
    if (path === undefined) return;
    throw invalid(
      `the schema would transform ${path.join('.') || 'the value'} a second time: ` +
        'the update() callback must return the untransformed value, as you would pass it to put()',
    );
  };

  return {
    encode: async (value) => {
      const input = jsonFormOf('the value', value);
      await defaults.addTo(await checkInput(input));
      return JSON.stringify(input);
    },
    // A schema puts the same default object into every value. A reader who changed that object would change all other
    // records.
    decode: async (bytes) => {
      const stored = parseJson(bytes);
      return copyOf(await check(stored), { stored });
    },
    checkOutput: async (value) => {
      try {
        await check(value);
      } catch (error) {
        if (acceptsItsOutput(schema)) throw error;
      }
    },
    checkRewrite: async (stored, json, decodeOld) => {
      if (stored !== undefined) checkNotRounded(textOf(stored), json);
      const old = await decodeOld();
      if (old === undefined) return;
      await checkTransforms(old, await checkInput(JSON.parse(json)));
    },
    update: async (stored, old, change) => {
      // The callback may mutate its argument, and checkTransforms() needs the old value.
      const given = copyOf(old);
      const text = stored && textOf(stored);
      const oldInput: unknown = JSON.parse(text ?? '{}');
      const unknownFieldsOf = trackUnknownFields(oldInput, old, given);
      const result = await change(given);

      const input = jsonFormOf('the value', result);
      const checked = await checkInput(input);
      await checkTransforms(old, checked);
      const written = copyOf(checked.output, { stored: input });
      await removeComputedFields({ input: oldInput, output: old }, checked);
      await defaults.addTo(checked);
      if (unknownFieldsOf) await addFields(checked, unknownFieldsOf(result));

      const next = JSON.stringify(input);
      if (text !== undefined) checkNotRounded(text, next);
      return { next, written };
    },
    absent: async () => {
      const result = await schema['~standard'].validate(undefined);
      return result.issues === undefined ? result.value : undefined;
    },
  };
}

function validOutputOf<Output>(result: SchemaResult<Output>): Output {
  if (result.issues !== undefined) throw invalid(result.issues.map(describeIssue).join('; '));
  return result.value;
}

function outputOf(result: SchemaResult<unknown>): unknown {
  return result.issues === undefined ? result.value : REFUSED;
}

interface ZodSchema {
  safeParseAsync(value: unknown): Promise<{ readonly success: boolean; readonly data?: unknown }>;
}

/**
 * Zod's validate() starts an async schema twice, and drops the first promise. A transform that throws in a trial would
 * then end the process with an unhandled rejection, so such trials use safeParseAsync().
 */
function runnerOf(schema: Schema<unknown, unknown>, isAsync: boolean): RunSchema {
  if (isAsync && schema['~standard'].vendor === 'zod' && 'safeParseAsync' in schema) {
    return (value) =>
      (schema as ZodSchema).safeParseAsync(value).then(
        ({ success, data }) => (success ? data : REFUSED),
        () => REFUSED,
      );
  }
  return (value) => {
    try {
      const result = schema['~standard'].validate(value);
      return 'then' in result ? Promise.resolve(result).then(outputOf, () => REFUSED) : outputOf(result);
    } catch {
      return REFUSED;
    }
  };
}

/**
 * Whether the schema's input and output types are the same, according to Standard JSON Schema.
 * If the types differ (a schema that converts strings to numbers, say), the schema cannot be used to validate its own
 * output.
 */
function acceptsItsOutput(schema: Schema<unknown, unknown>): boolean {
  const { jsonSchema } = schema['~standard'] as { readonly jsonSchema?: JsonSchemas };
  if (jsonSchema === undefined) return false;
  try {
    const options = { target: 'draft-2020-12' };
    return (
      JSON.stringify(jsonSchema.input(options), dropStrictKeywords) ===
      JSON.stringify(jsonSchema.output(options), dropStrictKeywords)
    );
  } catch {
    // The conversion to JSON Schema throws for a schema with a transform. A transform may change the type, so report
    // the input and output types as different.
    return false;
  }
}

/**
 * A replacer for JSON.stringify() that drops `required` and `additionalProperties: false` from a JSON Schema.
 *
 * Use it when comparing a schema's input and output types. These two keywords can differ even without a transform,
 * because parsing adds defaults and strips unknown fields.
 */
function dropStrictKeywords(keyword: string, value: unknown): unknown {
  if (keyword === 'required' && Array.isArray(value)) return undefined;
  return keyword === 'additionalProperties' && value === false ? undefined : value;
}

function parseJson(bytes: Uint8Array): unknown {
  try {
    return JSON.parse(textOf(bytes));
  } catch {
    // The parser's own error quotes the value, which may be a secret.
    throw invalid('the stored value is not JSON');
  }
}

type Issue = Extract<SchemaResult<unknown>, { readonly issues: readonly unknown[] }>['issues'][number];

function describeIssue({ message, path = [] }: Issue): string {
  const names = path.map((part) => String(typeof part === 'object' ? part.key : part));
  return names.length === 0 ? message : `${names.join('.')}: ${message}`;
}
