/** Invariants of a keyspace between two commands. Tests and the simulator check them. */
import { assert } from '@quorate/common/assert';
import { type Key, type LeaseId, NO_LEASE } from '../model/types.js';
import type { KeyHandle } from './key-table.js';
import { KEY_OVERHEAD_BYTES, type Keyspace, VERSION_OVERHEAD_BYTES } from './keyspace.js';
import { RecordReader } from './record.js';
import { CHANGE_BYTES, isCurrentAt } from './revision-index.js';
import type { Slab } from './slabs.js';
import { NODE_ITEMS_MAX, type Node } from './tree.js';
import { isTombstone, NO_VERSION, type Version, type Versions } from './versions.js';

interface MemoryTotals {
  bytes: number;
  historyBytes: number;
  readonly liveBytes: Map<Slab, number>;
  readonly record: RecordReader;
  /** All versions found so far. */
  readonly versions: Version[];
}

/**
 * Throws an Error that names the first broken invariant. `removed` lists the tombstones that have left the tree but are
 * not freed yet.
 */
export function checkKeyspace(
  keyspace: Keyspace,
  revision: number,
  compactRevision: number,
  indexedRevision: number,
  removed: readonly Version[],
): void {
  assert(revision >= 1 && compactRevision >= 0 && compactRevision <= revision, 'revisions');

  const { versions } = keyspace;
  const record = new RecordReader(versions);
  const totals: MemoryTotals = { bytes: 0, historyBytes: 0, liveBytes: new Map(), record, versions: [] };
  const changes: Change[] = [];
  const attached = keyspace.leases.attached();
  const marked: Node[] = [];
  const keys: KeyHandle[] = removed.map((tombstone) => versions.keyHandle(tombstone));

  checkNode(keyspace.tree.root, versions, undefined, undefined, marked, (key, head) => {
    keys.push(versions.keyHandle(head));
    // A lazily deleted key may still name a lease that has already ended. Treat the key as attached to that lease, so
    // that checkLease() raises no false alarm.
    if (marked.length > 0 && !attached.has(key)) attached.set(key, leaseOf(head, record));
    checkChain(key, head, revision, compactRevision, totals);
    checkLease(key, head, attached, totals.record);
    gatherChanges(key, head, indexedRevision, changes, totals.record);
  });

  assert(attached.size === 0, 'every key attached to a lease must refer to that lease');
  keyspace.leases.check();
  // Skip this check while lazy deletions are pending. Reading the change index would write their tombstones, which
  // modifies the tree.
  if (marked.length === 0) checkChanges(keyspace, indexedRevision, changes);
  for (const tombstone of removed) checkChain(versions.key(tombstone), tombstone, revision, compactRevision, totals);

  assert(
    keyspace.pins.bytes >= 0 && keyspace.pins.bytes <= totals.historyBytes,
    'pinned bytes must be between 0 and the history size',
  );
  assert(
    keyspace.keys.holdsExactly(keys),
    'the key table must hold exactly the keys that are in the tree or waiting to be freed',
  );
  assert(
    totals.bytes === keyspace.bytes,
    `store size mismatch: counted ${totals.bytes} bytes, recorded ${keyspace.bytes}`,
  );
  assert(
    totals.historyBytes === keyspace.historyBytes,
    `history size mismatch: counted ${totals.historyBytes} bytes, recorded ${keyspace.historyBytes}`,
  );

  versions.check(totals.versions);
  checkSlabs(keyspace, totals);
}

/**
 * Checks key order, leaf depth, node sizes and live key counts, and returns the subtree's height. Keys whose deletion
 * is still pending count as live, because the memory estimates and the leases still include those keys.
 */
function checkNode(
  node: Node,
  versions: Versions,
  low: Key | undefined,
  high: Key | undefined,
  marked: Node[],
  visit: (key: Key, head: Version) => void,
): number {
  assert(node.items <= NODE_ITEMS_MAX, `tree node has too many items: ${node.items}`);
  if (node.deletionMark !== undefined) {
    const { source } = node.deletionMark;
    marked.push(node);
    assert(node.live >= 0 && node.live < source.live, 'invalid live key count in a partially deleted node');
    return checkNode(source, versions, low, high, marked, visit);
  }

  let before: Key | undefined;
  const keys = node.children === undefined ? node.versions.map((version) => versions.key(version)) : node.separators;
  for (const key of keys) {
    assert(before === undefined || before < key, 'the keys in a node must be sorted');
    assert(
      (low === undefined || key >= low) && (high === undefined || key < high),
      "keys must lie between their node's separators",
    );
    before = key;
  }

  if (node.children === undefined) {
    keys.forEach((key, index) => visit(key, node.versions[index] as Version));
    assert(
      node.live === node.versions.filter((version) => !isTombstone(version)).length,
      'live key count mismatch in a leaf',
    );
    return 0;
  }

  assert(node.children.length === keys.length + 1, 'an inner node must have one separator between adjacent children');
  let live = 0;
  const heights = new Set<number>();
  node.children.forEach((child, index) => {
    assert(child.items > 0, 'only the root node can be empty');
    heights.add(checkNode(child, versions, keys[index - 1] ?? low, keys[index] ?? high, marked, visit));
    live += child.live;
  });

  assert(node.live === live, 'live key count mismatch in an inner node');
  assert(heights.size === 1, 'all leaves must be at the same depth');
  return 1 + Math.max(...heights);
}

function checkChain(key: Key, head: Version, revision: number, compactRevision: number, totals: MemoryTotals): void {
  const { versions } = totals.record;
  assert(versions.modRevision(head) <= revision, "a version must not be newer than the store's revision");

  const keyBytes = KEY_OVERHEAD_BYTES + key.length;
  totals.bytes += keyBytes;
  totals.historyBytes += isTombstone(head) ? keyBytes + VERSION_OVERHEAD_BYTES : 0;
  countVersion(head, totals);

  let newer = head;
  for (let version = versions.previous(head); version !== NO_VERSION; version = versions.previous(version)) {
    const newerBy = versions.modRevision(newer) - versions.modRevision(version);
    // Garbage collection may have freed the versions between two compacted versions.
    const mayHaveGap = versions.modRevision(version) < compactRevision;
    const isAlternating = mayHaveGap || isTombstone(newer) !== isTombstone(version);
    assert(newerBy > 0 || (newerBy === 0 && isAlternating), 'a version chain must be ordered from newest to oldest');
    assert(versions.keyHandle(version) === versions.keyHandle(head), 'all versions of a key must share one key handle');
    assert(isAlternating || !isTombstone(version), 'a tombstone must not follow another tombstone');

    countVersion(version, totals);
    totals.historyBytes += versionBytes(version, totals);
    newer = version;
  }
}

function leaseOf(version: Version, record: RecordReader): LeaseId {
  record.read(version);
  return record.lease;
}

/**
 * Checks that `attached` maps the key to the lease stored in `head`, the key's newest version. Then removes the key
 * from `attached`: once the caller has checked all keys, any remaining entry is a key that a lease holds wrongly.
 */
function checkLease(key: Key, head: Version, attached: Map<Key, LeaseId>, record: RecordReader): void {
  record.read(head);
  assert((attached.get(key) ?? NO_LEASE) === record.lease, 'a key must be attached to the lease of its newest version');
  attached.delete(key);
}

interface Change {
  readonly key: Key;
  readonly version: Version;
  readonly revision: number;
  readonly order: number;
}

function gatherChanges(
  key: Key,
  head: Version,
  compactRevision: number,
  changes: Change[],
  record: RecordReader,
): void {
  const { versions } = record;
  for (let version = head; version !== NO_VERSION; version = versions.previous(version)) {
    record.read(version);
    const { modRevision: revision, order } = record;
    if (revision >= compactRevision) changes.push({ key, version, revision, order });
    if (revision <= compactRevision) return;
  }
}

/** Compares the index of changes with the versions in the tree. */
function checkChanges(keyspace: Keyspace, compactRevision: number, changes: Change[]): void {
  changes.sort(compareChanges);
  const expected = changes.values();

  let count = 0;
  // The tombstones of one large deletion share a revision and an order.
  const deletions = new Set<string>();
  const cursor = keyspace.changes.cursor(compactRevision);
  for (let version = cursor.version; version !== NO_VERSION; cursor.next(), version = cursor.version) {
    if (cursor.isInBulkDeletion) deletions.add(`${cursor.revision} ${keyspace.versions.offset(version)}`);
    else count++;
    if (isCurrentAt(keyspace.tree, keyspace.versions, cursor, compactRevision)) {
      const { value: change } = expected.next();
      const isEqual = version === change?.version && cursor.revision === change.revision;
      assert(isEqual, 'the revision index must match the version chains');
    }
  }

  assert(expected.next().done === true, 'the revision index must contain every change');
  assert(
    keyspace.changes.bytes === (count + deletions.size) * CHANGE_BYTES,
    'memory accounting mismatch in the revision index',
  );
}

function compareChanges(left: Change, right: Change): number {
  if (left.revision !== right.revision) return left.revision - right.revision;
  if (left.order !== right.order) return left.order - right.order;
  return left.key < right.key ? -1 : 1;
}

function versionBytes(version: Version, totals: MemoryTotals): number {
  totals.record.read(version);
  return VERSION_OVERHEAD_BYTES + totals.record.recordBytes;
}

function countVersion(version: Version, totals: MemoryTotals): void {
  const bytes = versionBytes(version, totals);
  totals.bytes += bytes;
  totals.versions.push(version);
  if (!isTombstone(version)) {
    const { versions } = totals.record;
    const slab = versions.slab(version);
    assert(
      versions.offset(version) + totals.record.recordBytes <= slab.usedBytes,
      'a record must lie within the used part of its slab',
    );
    totals.liveBytes.set(slab, (totals.liveBytes.get(slab) ?? 0) + totals.record.recordBytes);
  }
}

function checkSlabs(keyspace: Keyspace, totals: MemoryTotals): void {
  let allocatedBytes = 0;
  let liveBytes = 0;
  const known = new Set<Slab>(keyspace.slabs.all());

  keyspace.slabs.all().forEach((slab) => {
    assert(keyspace.slabs.byNumber[slab.number] === slab, 'a slab must be registered under its own number');
    assert(slab.liveBytes === (totals.liveBytes.get(slab) ?? 0), 'live byte count mismatch in a slab');
    assert(
      slab.liveBytes <= slab.usedBytes && slab.usedBytes <= slab.bytes.length,
      "a slab's byte counts must not exceed its capacity",
    );
    allocatedBytes += slab.bytes.length;
    liveBytes += slab.liveBytes;
  });

  for (const slab of totals.liveBytes.keys()) assert(known.has(slab), 'a slab in use must be in the slab list');
  assert(keyspace.slabs.allocatedBytes === allocatedBytes, 'allocated byte count mismatch across all slabs');
  assert(keyspace.slabs.liveBytes === liveBytes, 'live byte count mismatch across all slabs');
}
