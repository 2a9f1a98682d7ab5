/** The writes of one run of a transaction's function. They stay in this process until the commit. */
import { toOwnedBytes } from '@quorate/store/arguments/checks';
import { contains, isOneKey, type KeySpan, overlaps, spanOf } from '@quorate/store/arguments/key-order';
import { decodeUtf8 } from '@quorate/store/arguments/values';
import type { Condition, KeyValue, Operation } from '@quorate/store/backend/backend';
import { isIncrement } from '@quorate/store/backend/bounded-increments';
import { mergeIncrements, op, type PutSettings, putOf } from '@quorate/store/backend/operations';
import { invalid } from '@quorate/store/common/errors';
import { keyIdOf, octets } from '@quorate/store/common/octets';
import { spansChangedBy } from '@quorate/store/writes/once-markers';

/** The last put or deletion of a key. A commit may write each key only once. */
export interface Write {
  readonly key: Uint8Array;
  /** Undefined for a deletion. A promise, because a schema may take time to check the value. */
  readonly value?: Promise<Uint8Array>;
  readonly settings?: PutSettings;
}

export class WriteSet {
  readonly #writes = new Map<string, Write>();
  /** The operations of do(), whose effects only the store can compute, and the keys and ranges that they may change. */
  readonly #operations: Operation[] = [];
  readonly #operationKeys = new Set<string>();
  readonly #operationRanges: KeySpan[] = [];
  /** For each incremented key, the position of its operation. */
  readonly #increments = new Map<string, number>();

  write(write: Write): void {
    const id = keyIdOf(write.key);
    if (this.#isChangedByOperation(spanOf(write))) throw mixedWriteError(write.key);
    const earlier = write.settings?.keepLease === true ? this.#writes.get(id) : undefined;
    if (earlier !== undefined && earlier.value === undefined) {
      throw invalid(`keepLease requires an existing key, but this transaction deleted ${decodeUtf8(write.key)}`);
    }
    this.#writes.set(id, earlier?.settings === undefined ? write : { ...write, settings: earlier.settings });
  }

  add(operations: readonly Operation[]): void {
    const changed = spansChangedBy(operations);
    // The store checks an operation's conditions before it applies any write of the commit.
    const [clash] = [...changed, ...operations.flatMap(conditionsOf).map(spanOf)].flatMap((span) =>
      this.#writesIn(span),
    );
    if (clash !== undefined) throw mixedWriteError(clash.key);
    for (const operation of operations) this.#addOne(operation);
    for (const span of changed) {
      if (isOneKey(span)) this.#operationKeys.add(span.start);
      else this.#operationRanges.push(span);
    }
  }

  /** Returns the writes that a read must see. Throws if the read would have to see an operation of do(). */
  seenBy(read: { readonly key: Uint8Array; readonly rangeEnd?: Uint8Array }): readonly Write[] {
    const span = spanOf(read);
    if (!this.#isChangedByOperation(span)) return this.#writesIn(span);
    const cause = 'it is changed by a tx.do() operation, which does not run until the commit';
    throw invalid(
      `${decodeUtf8(read.key)} cannot be read: ${cause}. Read the key before calling tx.do(), or use tx.put() instead`,
    );
  }

  changes(span: KeySpan): boolean {
    return this.#isChangedByOperation(span) || this.#writesIn(span).length > 0;
  }

  /** Rejects if a schema has refused a value. */
  async operations(): Promise<readonly Operation[]> {
    const own: Operation[] = [];
    for (const { key, value, settings = {} } of this.#writes.values()) {
      own.push(value === undefined ? op.delete(key) : putOf(key, await value, settings));
    }
    return [...own, ...this.#operations];
  }

  /** A commit may write a key only once, so increments of one key become one. */
  #addOne(operation: Operation): void {
    const put = operation.requestPut;
    if (put?.key === undefined || put.value === undefined || !isIncrement(put)) {
      this.#operations.push(operation);
      return;
    }
    const at = this.#increments.get(keyIdOf(put.key)) ?? this.#operations.length;
    this.#increments.set(keyIdOf(put.key), at);
    const first = this.#operations[at];
    this.#operations[at] = first === undefined ? operation : mergeIncrements(first, operation);
  }

  #writesIn(span: KeySpan): readonly Write[] {
    const ids = isOneKey(span) ? [span.start] : [...this.#writes.keys()].filter((id) => contains(span, id));
    return ids.flatMap((id) => this.#writes.get(id) ?? []);
  }

  #isChangedByOperation(span: KeySpan): boolean {
    if (this.#operationRanges.some((range) => overlaps(range, span))) return true;
    return isOneKey(span)
      ? this.#operationKeys.has(span.start)
      : [...this.#operationKeys].some((id) => contains(span, id));
  }
}

/** Returns a write as the function reads it back. Revisions and version are 0, because only the commit decides them. */
export async function keyValueOf({ key, value, settings }: Write, keysOnly = false): Promise<KeyValue | undefined> {
  if (value === undefined) return undefined;
  const copies = { key: octets(toOwnedBytes(key)), value: octets(toOwnedBytes(keysOnly ? '' : await value)) };
  return { ...copies, createRevision: 0, modRevision: 0, version: 0, lease: settings?.lease ?? 0n };
}

function conditionsOf({ requestTxn }: Operation): readonly Condition[] {
  const { compare = [], success = [], failure = [] } = requestTxn ?? {};
  return [...compare, ...[...success, ...failure].flatMap(conditionsOf)];
}

function mixedWriteError(key: Uint8Array): Error {
  return invalid(`cannot use tx.do() together with tx.put() or tx.delete() on the same key: ${decodeUtf8(key)}`);
}
