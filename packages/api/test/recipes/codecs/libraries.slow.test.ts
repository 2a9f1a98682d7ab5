/** Generates schemas of four libraries, values and edits, and checks what each write stores. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { test } from 'node:test';
import { type Schema, twoWay } from '@quorate/api';
import { testStore } from '@quorate/member/test-store';
import { type } from 'arktype';
import * as fc from 'fast-check';
import * as v from 'valibot';
import { z } from 'zod';
import { z as z3 } from 'zod/v3';
import { decrypt, encrypt } from './setup.js';

/** An object has an id, a number, and the parts that this shape turns on. */
interface Shape {
  readonly isLoose: boolean;
  readonly hasSecret: boolean;
  readonly hasCard: boolean;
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
  card?: string;
  key?: string;
  newer?: string;
  shown?: string;
  inner?: Row;
  items?: Row[];
}

const compute = (row: Row): Row => ({ ...row, shown: `computed from ${row.id}` });
const sort = (rows: Row[]): Row[] => rows.toSorted((a, b) => b.id - a.id);
const newKey = (): string => randomUUID();

// oxlint-disable-next-line typescript/no-explicit-any -- each library has its own types for a schema that is built at run time
type Any = any;

interface Library {
  readonly number: Any;
  readonly text: Any;
  readonly key: Any;
  object(fields: Record<string, Any>, isLoose: boolean): Any;
  list(item: Any): Any;
  map(schema: Any, transform: (value: Any) => unknown): Any;
}

const zodOf = (zod: Any): Library => ({
  number: zod.number(),
  text: zod.string(),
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
    text: v.string(),
    key: v.optional(v.string(), newKey),
    object: (fields, isLoose) => (isLoose ? v.looseObject(fields) : v.object(fields)),
    list: (item) => v.array(item),
    map: (schema, transform) => v.pipe(schema, v.transform(transform)),
  },
  ArkType: {
    number: 'number',
    text: type('string'),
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
    ...(shape.hasSecret && { secret: library.map(library.text, decrypt) }),
    ...(shape.hasCard && { card: library.map(library.text, (card) => card.slice(-4)) }),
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
    hasCard: fc.boolean(),
    hasDefault: fc.boolean(),
    computes: fc.boolean(),
    sorts: fc.boolean(),
  };
  if (depth === 0) return fc.record(flags);
  const part = fc.option(shapes(depth - 1), { nil: undefined });
  return fc.record({ ...flags, inner: part, items: part }) as fc.Arbitrary<Shape>;
}

/** Each row has a field that the schema does not know, and lacks its default. */
function rowOf(shape: Shape, ids = { last: 0 }): Row {
  const id = ++ids.last;
  return {
    id,
    n: 0,
    newer: `newer ${id}.`,
    ...(shape.hasSecret && { secret: `plain ${id}.` }),
    ...(shape.hasCard && { card: `card 4000 ${1000 + id}` }),
    ...(shape.inner && { inner: rowOf(shape.inner, ids) }),
    ...(shape.items && { items: [1, 2, 3].map(() => rowOf(shape.items as Shape, ids)) }),
  };
}

function encrypted(row: Row): Row {
  return {
    ...row,
    ...(row.secret && { secret: encrypt(row.secret) }),
    ...(row.inner && { inner: encrypted(row.inner) }),
    ...(row.items && { items: row.items.map(encrypted) }),
  };
}

const rowsIn = (row: Row): Row[] => [row, ...[row.inner ?? [], row.items ?? []].flat().flatMap(rowsIn)];
const fieldsOf = (row: Row, names: readonly (keyof Row)[]): unknown[] =>
  sort(rowsIn(row)).map((one) => names.map((name) => one[name]));
const stringsIn = (row: Row): string[] =>
  rowsIn(row)
    .flatMap(Object.values)
    .filter((one) => typeof one === 'string');
const hasSecret = (shape?: Shape): boolean =>
  shape !== undefined && (shape.hasSecret || hasSecret(shape.inner) || hasSecret(shape.items));

/** The edits that programs make. Each is chosen by a row's id, so that it can be applied to the stored JSON too. */
const EDITS: readonly ((row: Row) => Row)[] = [
  (row) => row,
  (row) => ({ ...row }),
  (row) => ({ ...row, n: row.n + 1 }),
  (row) => Object.assign(row, { n: 7 }),
  (row) => (row.secret ? { ...row, secret: 'plain again' } : row),
  (row) => (row.card ? { ...row, card: 'card 4000 9999' } : row),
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

const store = testStore();
const json = store.value('row').json<Row>();

/** Only a schema with a secret needs twoWay(). */
function valueOf(library: Library, shape: Shape) {
  const schema = schemaOf(library, shape);
  return store.value<unknown, Row>('row', hasSecret(shape) ? twoWay(schema, encrypted) : schema);
}

/** Checks that the store holds no secret, and no string that the schema has changed or stripped. */
async function checkStrings(passed: Row, read: Row): Promise<void> {
  const text = JSON.stringify(await json.get());
  assert.doesNotMatch(text, /plain /);
  for (const one of stringsIn(passed)) assert.ok(stringsIn(read).includes(one) || !text.includes(one), one);
}

for (const [name, library] of Object.entries(LIBRARIES)) {
  test(`${name}: a read returns what the last write returned, and the store holds nothing else`, async () => {
    const property = fc.asyncProperty(shapes(2), fc.array(PICKS, { maxLength: 2 }), async (shape, rounds) => {
      const value = valueOf(library, shape);
      let passed = rowOf(shape);
      await value.put(passed);
      let written = (await value.get()) as Row;
      for (const picks of [...rounds, undefined]) {
        assert.deepEqual(await value.get(), written);
        assert.deepEqual(fieldsOf(written, ['id', 'n', 'secret']), fieldsOf(passed, ['id', 'n', 'secret']));
        await checkStrings(passed, written);
        if (picks) written = await value.update((old) => (passed = edited(old, picks)));
      }
    });
    await fc.assert(property, RUNS);
  });

  test(`${name}: update() loses no unknown field, and stores the defaults that it returns`, async () => {
    const property = fc.asyncProperty(shapes(2), PICKS, async (shape, picks) => {
      const value = valueOf(library, shape);
      await json.put(encrypted(rowOf(shape)));
      const written = await value.update((old) => edited(old, picks));
      assert.deepEqual(await value.get(), written);
      const names = ['id', 'n', 'newer'] as const;
      assert.deepEqual(fieldsOf((await json.get()) as Row, names), fieldsOf(edited(rowOf(shape), picks), names));
    });
    await fc.assert(property, RUNS);
  });
}

test('ArkType: a write stores no field that the schema deletes', async () => {
  const user = type({ '+': 'delete', name: 'string', role: "string = 'user'" });
  await store.value<unknown, unknown>('row', user).put({ name: 'Ada', passwordHash: 'x' });
  assert.deepEqual(await json.get(), { name: 'Ada', role: 'user' });
});
