/**
 * Tests that a key or value of the wrong type is refused before anything is written, and that the member keeps running.
 */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, describe, it } from 'node:test';
import { runInNewContext } from 'node:vm';
import { type Bytes, type Member, open, openStandalone } from '../../src/index.js';

const folders: string[] = [];

async function openMember(dir?: string): Promise<Member> {
  const at = dir ?? mkdtempSync(path.join(tmpdir(), 'quorate-values-'));
  if (dir === undefined) folders.push(at);
  return await open({ dir: at, heartbeatMs: 10, electionMs: 600 });
}

after(() => {
  for (const made of folders) rmSync(made, { recursive: true, force: true });
});

function transferred(): Uint8Array {
  const value = new Uint8Array([1, 2, 3]);
  structuredClone(value.buffer, { transfer: [value.buffer] });
  return value;
}

const NO_BYTES: readonly unknown[] = [
  5,
  0,
  Number.NaN,
  5n,
  true,
  null,
  undefined,
  Symbol('value'),
  {},
  { x: 1 },
  { length: 3 },
  [1, 2, 3],
  () => 'value',
  new Date(0),
  new Map([['a', 1]]),
  new URL('http://a/'),
  new String('text'),
  new ArrayBuffer(8),
  new DataView(new ArrayBuffer(8)),
  new Uint16Array([0x1234]),
  new Uint8ClampedArray([1]),
  transferred(),
];

const INVALID = { name: 'StoreError', code: 'invalid-argument', outcome: 'invalid' };

describe('key and value arguments', () => {
  it('only strings and Uint8Arrays are accepted', async () => {
    const member = await openMember();
    const alone = openStandalone();
    for (const { kv } of [member, alone]) {
      for (const wrong of NO_BYTES as readonly Bytes[]) {
        await assert.rejects(kv.put('a', wrong), INVALID);
        await assert.rejects(kv.create('a', wrong), INVALID);
        await assert.rejects(kv.compareAndSet('a', 0, wrong), INVALID);
        await assert.rejects(kv.put(wrong, 'value'), INVALID);
        await assert.rejects(kv.get(wrong), INVALID);
        await assert.rejects(kv.delete(wrong), INVALID);
        await assert.rejects(kv.range({ prefix: wrong }), INVALID);
      }
      assert.equal((await kv.range()).revision, 1);
      const puts = Array.from({ length: 20 }, (_, at) => kv.put(`key ${at}`, `value ${at}`));
      assert.ok((await Promise.all(puts)).every(({ created }) => created));
    }
    await member.close();
    await alone.close();
    const again = await openMember(folders[0]);
    const { keyValues } = await again.kv.range();
    assert.deepEqual(
      keyValues.map(({ key, value }) => `${key.toString()}=${value.toString()}`).toSorted(),
      Array.from({ length: 20 }, (_, at) => `key ${at}=value ${at}`).toSorted(),
    );
    await again.close();
  });

  it('a type error names the invalid argument', async () => {
    const alone = openStandalone();
    const { kv } = alone;
    const number = 5 as unknown as Bytes;
    await assert.rejects(kv.put('a', number), { message: /^value is a number; expected a string or a Uint8Array/ });
    await assert.rejects(kv.get(new Map() as unknown as Bytes), {
      message: /^key is an object; expected/,
    });
    await alone.close();
  });

  it('Uint8Arrays from another VM context are accepted', async () => {
    const alone = openStandalone();
    const { kv } = alone;
    await kv.put('a', runInNewContext('new Uint8Array([104, 105])') as Uint8Array);
    assert.equal((await kv.get('a'))?.value.toString(), 'hi');
    await alone.close();
  });

  it('the store copies the buffers that the caller passes in', async () => {
    const member = await openMember();
    const key = Buffer.from('key');
    const value = Buffer.from('value');
    const put = member.kv.put(key, value);
    const created = member.kv.create(Buffer.concat([key, key]), value);
    key.fill(0);
    value.fill(0);
    await Promise.all([put, created]);
    assert.equal((await member.kv.get('key'))?.value.toString(), 'value');
    assert.equal((await member.kv.get('keykey'))?.value.toString(), 'value');
    await member.close();
  });
});
