/** Tests `quorate import` with files as Windows saves them, and as etcdctl and Consul export them. */
import assert from 'node:assert/strict';
import { tmpdir } from 'node:os';
import { Readable } from 'node:stream';
import { type TestContext, test } from 'node:test';
import { gzipSync } from 'node:zlib';
import { decodeLines } from '@quorate/server/config';
import type { CliResult } from '@quorate/testkit/servers/command-line';
import { type Mode, testModes } from '@quorate/testkit/servers/modes';
import * as fc from 'fast-check';

interface Importer {
  /** Imports into an empty store. `stored` is what the store has afterwards. */
  readonly load: (input: string | Buffer) => Promise<CliResult & { readonly stored: Readonly<Record<string, string>> }>;
  readonly run: (...argv: readonly string[]) => Promise<CliResult>;
}

async function importer(t: TestContext, { quorate, runEtcd }: Mode): Promise<Importer> {
  const { address, member } = await runEtcd(t);
  const all = async () => (await member.kv.range({ prefix: '' })).keyValues;
  return {
    run: (...argv) => quorate([...argv, '-e', address]),
    load: async (input) => {
      for (const { key } of await all()) await member.kv.delete(key);
      const ran = await quorate(['import', '-e', address], {}, { input: () => Readable.from([Buffer.from(input)]) });
      return {
        ...ran,
        stored: Object.fromEntries((await all()).map(({ key, value }) => [String(key), String(value)])),
      };
    },
  };
}

const ENCODERS: readonly ((text: string) => Buffer)[] = [
  (text) => Buffer.from(text),
  (text) => Buffer.from(`\ufeff${text}`),
];

test('input lines decode identically regardless of a byte order mark and chunk boundaries', async () => {
  const line = fc
    .string({ unit: fc.constantFrom('a', 'ü', '😀', '\u2028', '\ufffd', '\u0a0a') })
    .map((text) => `{${text}`);
  const property = fc.asyncProperty(
    fc.array(line, { minLength: 1 }),
    fc.constantFrom(...ENCODERS),
    fc.constantFrom('\n', '\r\n'),
    fc.integer({ min: 1, max: 9 }),
    async (lines, encode, end, size) => {
      const bytes = encode(lines.join(end));
      const pieces = Array.from({ length: Math.ceil(bytes.length / size) }, (_, n) =>
        bytes.subarray(n * size, (n + 1) * size),
      );
      assert.deepEqual(await Readable.from(decodeLines(Readable.from(pieces))).toArray(), lines);
    },
  );
  await fc.assert(property);
});

testModes('import reads an export that was re-saved with Windows encodings and line endings', async (t, mode) => {
  const { load, run } = await importer(t, mode);
  const value = 'Zürich \u2028 \u2029 \u0085 \r \ufffd "}" \\';
  // An argument may not contain U+FFFD.
  await load(JSON.stringify({ key: 'city', value }));
  const { out } = await run('export');
  for (const encode of ENCODERS) {
    const loaded = await load(encode(out.replace('\n', '\r\n')));
    assert.deepEqual(loaded, { code: 0, out: 'imported 1 key\n', err: '', stored: { city: value } });
  }
  assert.deepEqual((await load(`[${out},{"key":"b","value":"blue"}]`)).stored, { b: 'blue', city: value });
});

testModes('import reads etcdctl and Consul exports', async (t, mode) => {
  const { load } = await importer(t, mode);
  const revisions = { create_revision: 2, mod_revision: 2, version: 1 };
  const kvs = [
    { key: btoa('app/colour'), ...revisions, value: btoa('blue') },
    { key: btoa('app/'), ...revisions },
  ];
  const consul = [
    { key: 'app/colour', flags: 0, value: btoa('blue') },
    { key: 'app/', flags: 0, value: '' },
  ];
  const consulApi = [
    { Key: 'app/colour', Flags: 0, Value: btoa('blue') },
    { Key: 'app/', Flags: 0, Value: null },
  ];
  for (const values of [[{ header: { revision: 2 }, kvs, count: 2 }], kvs, [consul], consul, [consulApi]]) {
    for (const indent of ['', '\t']) {
      const text = values.map((value) => JSON.stringify(value, undefined, indent)).join('\n');
      const stored = { 'app/': '', 'app/colour': 'blue' };
      assert.deepEqual(await load(text), { code: 0, out: 'imported 2 keys\n', err: '', stored }, text);
    }
  }
  assert.equal((await load('{"header":{"revision":1}}')).out, 'imported 0 keys\n');
  const locked = await load(JSON.stringify({ kvs: [kvs[0], { ...kvs[1], lease: 7 }] }));
  assert.deepEqual(locked.stored, { 'app/colour': 'blue' });
  assert.match(locked.err, /warning: skipped 1 key attached to leases/);
  assert.match((await load('[{"key":"a","flags":4,"value":""}]')).err, /warning: ignored the flags of 1 key\n/);
});

testModes('import ignores an object in a field that other formats use for a number', async (t, mode) => {
  const { load } = await importer(t, mode);
  for (const order of [{ id: 7 }, { toString: 1 }]) {
    const loaded = await load(JSON.stringify({ key: 'a', value: 'b', order }));
    assert.deepEqual(loaded, { code: 0, out: 'imported 1 key\n', err: '', stored: { a: 'b' } });
  }
});

testModes('import rejects invalid input with a specific error', async (t, mode) => {
  const { load, run } = await importer(t, mode);
  const line = '{"key":"city","value":"Zürich"}\n';
  const keyOnly = '{"key":"YQ==","create_revision":2,"mod_revision":2}';
  for (const [input, cause] of [
    [Buffer.from(`\n${line}`, 'latin1'), /standard input is not UTF-8 text: save it as UTF-8/],
    [Buffer.from(line, 'utf16le').subarray(0, 9), /is not UTF-8 text/],
    [gzipSync(line), /is compressed with gzip/],
    ['city\nZürich\n', /line 1 is not in a supported format \(\{"key"/],
    [line.slice(0, -2), /line 1 is incomplete/],
    ["{'key':'a'}", /line 1 is not valid JSON/],
    ['{"key":"a","value":12}', /must have a string in "value"/],
    ['{"key":"","value":"b"}', /has an empty key/],
    ['{"key":"a","value":"\\udcfc"}', /an unpaired surrogate/],
    ['{"key":"a","valueBase64":"not base64!"}', /must have a base64-encoded "valueBase64"/],
    [
      '[{"key":"a","flags":0,"value":""},{"key":"b","flags":0,"value":"?"}]',
      /entry 2 of the JSON in line 1 must have a base64-encoded/,
    ],
    ['{"key":"a","flags":0,"value":"blue-green"}', /must have a base64-encoded "value".*jq -c '\{key, value\}'/],
    ['{"key":"/app/config","create_revision":2,"mod_revision":2,"value":"on"}', /must have a base64-encoded "key"/],
    ['{"header":{},"count":500}', /without --limit and --count-only/],
    ['[{"key":"a","value":"blue"}]', /has an ambiguous value encoding/],
    [`{"header":{},"kvs":[${keyOnly}]}`, /without --keys-only/],
    [`{"header":{},"kvs":[${keyOnly}],"more":true}`, /without --limit/],
  ] as const) {
    const { code, err, stored } = await load(input);
    assert.deepEqual([code, stored], [1, {}], err);
    assert.match(err, cause);
    assert.match(err, /; nothing was imported\n$/);
  }
  assert.match((await run('import', tmpdir())).err, /cannot be read: it is a directory\n$/);
});

testModes('import writes a large value that follows many small ones', async (t, mode) => {
  const { load } = await importer(t, mode);
  const sizes = [...Array<number>(50).fill(10_000), 1_200_000];
  const lines = sizes.map((size, at) => JSON.stringify({ key: `page/${at}`, value: 'x'.repeat(size) }));

  const { code, err, stored } = await load(lines.join('\n'));
  assert.deepEqual([code, Object.keys(stored).length], [0, sizes.length], err);
});

testModes('import refuses an unknown field and an empty input, and never quotes a value', async (t, mode) => {
  const { load } = await importer(t, mode);
  for (const [input, message] of [
    ['{"key":"a","value":"b","ttl":600}', /line 1 has the unknown field "ttl"/],
    ['{"key":"a","value":"Yg==","flags":0,"exptime":600}', /unknown field "exptime"/],
    ['{"key":"a","value":Quince7}', /line 1 is not valid JSON; nothing/],
    ['', /is empty: the export has failed/],
    ['\n', /is empty/],
  ] as const) {
    const { code, err, stored } = await load(input);
    assert.match(err, message);
    assert.deepEqual([code, stored], [1, {}]);
  }
});
