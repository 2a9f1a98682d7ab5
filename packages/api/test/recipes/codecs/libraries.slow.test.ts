/** Generates schemas of four libraries, values and edits, and checks both rules of typed values. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { test } from 'node:test';
import type { Schema } from '@quorate/api';
import { type } from 'arktype';
import * as fc from 'fast-check';
import * as v from 'valibot';
import { z } from 'zod';
import { z as z3 } from 'zod/v3';
import { decrypt, encrypt, stored, updated } from './setup.js';

/** An object has an id, a number, and the parts that this shape turns on. */
interface Shape {
  readonly isLoose: boolean;
  readonly hasSecret: boolean;
  readonly hasDefault: boolean;
  readonly computes: boolean;
  readonly inner?: Shape;
  readonly items?: Shape;
  readonly sorts: boolean;
}

interface Row {
  id: number;
  n: number;
  secret?: string;
  key?: string;
  newer?: string;
  shown?: string;
  inner?: Row;
  items?: Row[];
}

const compute = (row: Row): Row => ({ ...row, shown: `plain of ${row.id}` });
const sort = (rows: Row[]): Row[] => rows.toSorted((a, b) => b.id - a.id);
const newKey = (): string => randomUUID();

// oxlint-disable-next-line typescript/no-explicit-any -- each library has its own types for a schema that is built at run time
type Any = any;

interface Library {
  readonly number: Any;
  readonly secret: Any;
  readonly key: Any;
  object(fields: Record<string, Any>, isLoose: boolean): Any;
  list(item: Any): Any;
  map(schema: Any, transform: (value: Any) => unknown): Any;
}

const zodOf = (zod: Any): Library => ({
  number: zod.number(),
  secret: zod.string().transform(decrypt),
  key: zod.string().default(newKey),
  object: (fields, isLoose) => (isLoose ? zod.object(fields).passthrough() : zod.object(fields)),
  list: (item) => zod.array(item),
  map: (schema, transform) => schema.transform(transform),
});

const LIBRARIES: Record<string, Library> = {
  'Zod 3': zodOf(z3),
  'Zod 4': zodOf(z),
  Valibot: {
    number: v.number(),
    secret: v.pipe(v.string(), v.transform(decrypt)),
    key: v.optional(v.string(), newKey),
    object: (fields, isLoose) => (isLoose ? v.looseObject(fields) : v.object(fields)),
    list: (item) => v.array(item),
    map: (schema, transform) => v.pipe(schema, v.transform(transform)),
  },
  ArkType: {
    number: 'number',
    secret: type('string').pipe(decrypt),
    key: ['string', '=', newKey],
    object: (fields, isLoose) => (type as Any)({ ...fields, '+': isLoose ? 'ignore' : 'delete' }),
    list: (item) => item.array(),
    map: (schema, transform) => schema.pipe(transform),
  },
};

function schemaOf(library: Library, shape: Shape): Schema<unknown, Row> {
  const items = shape.items && library.list(schemaOf(library, shape.items));
  const fields = {
    id: library.number,
    n: library.number,
    ...(shape.hasSecret && { secret: library.secret }),
    ...(shape.hasDefault && { key: library.key }),
    ...(shape.inner && { inner: schemaOf(library, shape.inner) }),
    ...(items && { items: shape.sorts ? library.map(items, sort) : items }),
  };
  const object = library.object(fields, shape.isLoose);
  return shape.computes ? library.map(object, compute) : object;
}

function shapes(depth: number): fc.Arbitrary<Shape> {
  const flags = {
    isLoose: fc.boolean(),
    hasSecret: fc.boolean(),
    hasDefault: fc.boolean(),
    computes: fc.boolean(),
    sorts: fc.boolean(),
  };
  if (depth === 0) return fc.record(flags);
  const part = fc.option(shapes(depth - 1), { nil: undefined });
  return fc.record({ ...flags, inner: part, items: part }) as fc.Arbitrary<Shape>;
}

/** Each row has a field of a newer release, and lacks its default. */
function rowOf(shape: Shape, ids = { last: 0 }): Row {
  const id = ++ids.last;
  return {
    id,
    n: 0,
    newer: `newer ${id}`,
    ...(shape.hasSecret && { secret: encrypt(`plain ${id}`) }),
    ...(shape.inner && { inner: rowOf(shape.inner, ids) }),
    ...(shape.items && { items: [1, 2, 3].map(() => rowOf(shape.items as Shape, ids)) }),
  };
}

const rowsIn = (row: Row): Row[] => [row, ...[row.inner ?? [], row.items ?? []].flat().flatMap(rowsIn)];
const byId = (row: Row): object[] => sort(rowsIn(row)).map(({ inner: _inner, items: _items, ...own }) => own);

/** The edits that programs make. Each is chosen by a row's id, so that it can be applied to the stored JSON too. */
const EDITS: readonly ((row: Row) => Row)[] = [
  (row) => row,
  (row) => ({ ...row }),
  (row) => ({ ...row, n: row.n + 1 }),
  (row) => Object.assign(row, { n: 7 }),
  (row) => (row.secret ? { ...row, secret: encrypt('another') } : row),
  (row) => (row.items ? { ...row, items: row.items.toReversed() } : row),
  (row) => (row.items ? { ...row, items: row.items.filter(({ id }) => id % 2 === 0) } : row),
];

function edited(row: Row, picks: readonly number[]): Row {
  const [inner, items] = [row.inner && edited(row.inner, picks), row.items?.map((item) => edited(item, picks))];
  const whole = inner || items ? { ...row, ...(inner && { inner }), ...(items && { items }) } : row;
  return EDITS[picks[row.id % picks.length] ?? 0]?.(whole) ?? whole;
}

const PICKS = fc.array(fc.nat(EDITS.length - 1), { minLength: 1, maxLength: 7 });
const RUNS = { seed: Number(process.env['TEST_SEED'] ?? 147), numRuns: Number(process.env['TEST_RUNS'] ?? 100) };

for (const [name, library] of Object.entries(LIBRARIES)) {
  test(`${name}: update() stores no plain text, and loses no unknown field`, async () => {
    const property = fc.asyncProperty(shapes(2), PICKS, async (shape, picks) => {
      const result = (await updated(schemaOf(library, shape), rowOf(shape), (old) => edited(old, picks))) as Row;
      assert.deepEqual(byId(result), byId(edited(rowOf(shape), picks)));
    });
    await fc.assert(property, RUNS);
  });

  test(`${name}: a put stores each default, and nothing that the schema computes or strips`, async () => {
    const property = fc.asyncProperty(shapes(2), async (shape) => {
      const check = (row: Row, given: Row, { isLoose, hasDefault, inner, items }: Shape): void => {
        // ArkType may list an object's fields to delete some, and then reads them all.
        const newer = isLoose ? given.newer : name === 'ArkType' ? row.newer : undefined;
        assert.deepEqual(
          [row.id, row.secret, row.newer, row.shown, row.key?.length],
          [given.id, given.secret, newer, undefined, hasDefault ? 36 : undefined],
        );
        if (inner) check(row.inner as Row, given.inner as Row, inner);
        for (const [at, item] of (given.items ?? []).entries()) check(row.items?.[at] as Row, item, items as Shape);
      };
      check((await stored(schemaOf(library, shape), rowOf(shape))) as Row, rowOf(shape), shape);
    });
    await fc.assert(property, RUNS);
  });
}
