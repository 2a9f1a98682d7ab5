/** A member rejects invalid arguments from JavaScript callers before doing anything, and copies valid ones. */

import assert from 'node:assert/strict';
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, before, describe, it, test } from 'node:test';
import {
  inspectSnapshot,
  type JoinRequest,
  type Kv,
  type Member,
  op,
  open,
  openStandalone,
  type RestoreOptions,
  restore,
  staticIds,
} from '../../src/index.js';

const INVALID = { name: 'StoreError', code: 'invalid-argument', outcome: 'invalid' };
const folders: string[] = [];

function folder(): string {
  const made = mkdtempSync(path.join(tmpdir(), 'quorate-arguments-'));
  folders.push(made);
  return made;
}

/** Casts any value to any type. */
// oxlint-disable-next-line typescript/no-unnecessary-type-parameters
function as<T>(value: unknown): T {
  return value as T;
}

let member: Member;
let alone: Member;

before(async () => {
  member = await open({ dir: folder() });
  alone = openStandalone();
  await member.ready();
});

after(async () => {
  await member.close();
  await alone.close();
  for (const made of folders) rmSync(made, { recursive: true, force: true });
});

describe('call options', () => {
  it('the error for a misspelt option suggests the correct name', async () => {
    const misspelt: readonly (readonly [string, (kv: Kv) => Promise<unknown>])[] = [
      ["get has no option 'revison'; did you mean revision?", (kv) => kv.get('a', as({ revison: 1 }))],
      ["range has no option 'limits'; did you mean limit?", (kv) => kv.range(as({ limits: 1 }))],
      ["put has no option 'ttlms'; did you mean ttlMs?", (kv) => kv.put('a', 'b', as({ ttlms: 60 }))],
      ["delete has no option 'Signal'; did you mean signal?", (kv) => kv.delete('a', as({ Signal: 1 }))],
    ];
    for (const [message, call] of misspelt) {
      await assert.rejects(call(member.kv), { ...INVALID, message });
      await assert.rejects(call(alone.kv), { ...INVALID, message });
    }
    await assert.rejects(member.cluster.members(as({ consistancy: 'serializable' })), INVALID);
    await assert.rejects(member.cluster.promote(1, as({ learneronly: true })), INVALID);
    await assert.rejects(member.close(as({ timeout: 5 })), INVALID);
    assert.equal((await member.kv.range()).revision, 1);
  });

  it('an undefined `prefix` or `from` is rejected instead of selecting every key', async () => {
    const user: { readonly prefix?: string } = {};
    for (const { kv } of [member, alone]) {
      // @ts-expect-error: it may be undefined
      await assert.rejects(kv.range({ prefix: user.prefix }), INVALID);
      // @ts-expect-error: it may be undefined
      await assert.rejects(kv.range({ from: user.prefix }), INVALID);
      // @ts-expect-error: one excludes the other
      await assert.rejects(kv.range({ prefix: 'a', to: 'b' }), INVALID);
    }
  });
});

describe('cancellation', () => {
  it('an aborted write reports an unknown outcome if it had already started', async () => {
    const { kv } = member;
    const reason = new Error('enough');
    for (const call of [
      (signal: AbortSignal) => kv.put('signal', '1', { signal }),
      (signal: AbortSignal) => kv.create('signal', '1', { signal }),
      (signal: AbortSignal) => kv.txn().do(op.put('signal', '2')).commit({ signal }),
    ]) {
      const controller = new AbortController();
      const ended = call(controller.signal);
      controller.abort(reason);
      await assert.rejects(ended, { name: 'StoreError', code: 'cancelled', outcome: 'unknown', cause: reason });
      await assert.rejects(call(controller.signal), { code: 'cancelled', outcome: 'rejected', cause: reason });
    }
    const reading = new AbortController();
    const read = kv.range({ signal: reading.signal });
    reading.abort();
    await assert.rejects(read, { code: 'cancelled', outcome: 'rejected' });
    // Writes are applied in order. Wait for one more put, so that any earlier write that was cancelled too late has
    // taken effect.
    await kv.put('last', '');
    assert.equal((await kv.get('signal', { signal: new AbortController().signal }))?.version, 2);
    await assert.rejects(kv.get('a', { signal: as(new AbortController()) }), INVALID);
  });
});

test('many calls can share an abort signal without causing a process warning', async () => {
  const warnings: Error[] = [];
  const onWarning = (warning: Error): unknown => warnings.push(warning);
  process.on('warning', onWarning);
  const { signal } = new AbortController();
  await Promise.all(Array.from({ length: 20 }, () => member.kv.get('a', { signal })));
  process.off('warning', onWarning);
  assert.deepEqual(warnings, []);
});

describe('member.cluster', () => {
  it('rejects malformed member descriptions and member ids', async () => {
    const requests: readonly unknown[] = [undefined, null, 'a', [], {}, { name: 'b' }, { name: 5, peerAddress: 'b:1' }];
    const { members } = member.cluster.status();
    for (const request of requests) {
      await assert.rejects(member.cluster.join(as<JoinRequest>(request)), INVALID);
      await assert.rejects(member.cluster.add(as<JoinRequest>(request)), INVALID);
    }
    await assert.rejects(member.cluster.add(as({ peerUrls: ['http://b:1'], islearner: true })), INVALID);
    await assert.rejects(member.cluster.add(as({ peerUrls: 'http://b:1' })), INVALID);
    for (const id of ['1', 1.5, Number.NaN, null, {}, -1]) {
      await assert.rejects(member.cluster.remove(as(id)), INVALID);
      await assert.rejects(member.cluster.transferLeadership(as(id)), INVALID);
    }
    assert.deepEqual(member.cluster.status().members, members);
  });

  it('status() returns a copy of the member list', () => {
    const [first] = member.cluster.status().members;
    as<string[]>(first?.clientUrls).push('http://nobody:1');
    assert.deepEqual(member.cluster.status().members[0]?.clientUrls, []);
  });
});

describe('restore()', () => {
  it('rejects invalid options and leaves the directory unchanged', async () => {
    const pieces: Uint8Array[] = [];
    const snapshot = member.executor.snapshot();
    for (let piece = snapshot.next(); piece !== undefined; piece = snapshot.next()) pieces.push(new Uint8Array(piece));
    snapshot.release();
    const dir = folder();
    const options: RestoreOptions = { source: pieces, dir, name: 'a' };
    const wrong: readonly (readonly [RegExp, unknown])[] = [
      [/^clusterId is 'abc'; expected an integer/, { ...options, clusterId: 'abc' }],
      [/^name is ''; expected a non-empty string/, { ...options, name: '' }],
      [/^name is 'x+'\.\.\. .*; expected .* at most 10000 characters/, { ...options, name: 'x'.repeat(70_000) }],
      [/^dir is missing/, { source: pieces, name: 'a' }],
      [/^source is 'backup'; expected an iterable/, { ...options, source: 'backup' }],
      [/a chunk of source is a string/, { ...options, source: ['text'] }],
      [/^bumpRevision is 1.5/, { ...options, bumpRevision: 1.5 }],
      [/did you mean bumpRevision/, { ...options, bumprevision: 5 }],
      [/^members\[0\]\.id is 0/, { ...options, members: [{ name: 'a', id: 0, peerAddress: 'a:1' }] }],
      [/^segmentBytes is 5/, { ...options, segmentBytes: 5 }],
    ];
    for (const [message, given] of wrong) {
      await assert.rejects(restore(as<RestoreOptions>(given)), { ...INVALID, message });
      assert.deepEqual(readdirSync(dir), []);
    }
    await assert.rejects(inspectSnapshot(as(undefined)), INVALID);
    assert.throws(() => staticIds(as({ token: 't' })), INVALID);
    assert.equal((await restore({ ...options, bumpRevision: 0 })).revision, member.cluster.status().revision);
  });
});
