/**
 * Finds all key ranges that contain a key. An AVL tree, ordered by (start, end), in which each node stores the greatest
 * end in its subtree, so subtrees that end before the key are skipped. Insert and remove take O(log n); a search takes
 * O(log n) per range found.
 */

import { assert } from '@quorate/common/assert';
import type { Key } from '../model/types.js';

/** The keys in [start, end). Without `end`, all keys from `start` on. */
interface Interval {
  readonly start: Key;
  readonly end: Key | undefined;
}

interface Node<Item> {
  start: Key;
  end: Key | undefined;
  item: Item;
  left: Node<Item> | undefined;
  right: Node<Item> | undefined;
  height: number;
  maxEnd: Key | undefined;
}

function isAfter(left: Key | undefined, right: Key | undefined): boolean {
  return right !== undefined && (left === undefined || left > right);
}

/** Negative if `left` comes first, 0 if both are equal. */
function compare(left: Interval, right: Interval): number {
  if (left.start !== right.start) return left.start < right.start ? -1 : 1;
  if (left.end === right.end) return 0;
  return isAfter(left.end, right.end) ? 1 : -1;
}

function heightOf(node: Node<unknown> | undefined): number {
  return node === undefined ? 0 : node.height;
}

function update(node: Node<unknown>): void {
  node.height = 1 + Math.max(heightOf(node.left), heightOf(node.right));
  let { end } = node;
  if (node.left !== undefined && isAfter(node.left.maxEnd, end)) end = node.left.maxEnd;
  if (node.right !== undefined && isAfter(node.right.maxEnd, end)) end = node.right.maxEnd;
  node.maxEnd = end;
}

function rotateRight<Item>(node: Node<Item>): Node<Item> {
  const { left } = node;
  assert(left !== undefined, () => 'cannot rotate a node that has no left child');
  node.left = left.right;
  left.right = node;
  update(node);
  update(left);
  return left;
}

function rotateLeft<Item>(node: Node<Item>): Node<Item> {
  const { right } = node;
  assert(right !== undefined, () => 'cannot rotate a node that has no right child');
  node.right = right.left;
  right.left = node;
  update(node);
  update(right);
  return right;
}

/** Restores the balance after one insert or remove below `node`; returns the subtree's new root. */
function balance<Item>(node: Node<Item>): Node<Item> {
  update(node);
  const balanceFactor = heightOf(node.left) - heightOf(node.right);
  if (balanceFactor > 1 && node.left !== undefined) {
    if (heightOf(node.left.left) < heightOf(node.left.right)) node.left = rotateLeft(node.left);
    return rotateRight(node);
  }
  if (balanceFactor < -1 && node.right !== undefined) {
    if (heightOf(node.right.right) < heightOf(node.right.left)) node.right = rotateRight(node.right);
    return rotateLeft(node);
  }
  return node;
}

function insertInSubtree<Item>(node: Node<Item> | undefined, added: Node<Item>): Node<Item> {
  if (node === undefined) return added;
  const order = compare(added, node);
  assert(order !== 0, () => 'cannot insert a duplicate interval');
  if (order < 0) node.left = insertInSubtree(node.left, added);
  else node.right = insertInSubtree(node.right, added);
  return balance(node);
}

function removeFromSubtree<Item>(node: Node<Item> | undefined, interval: Interval): Node<Item> | undefined {
  assert(node !== undefined, () => 'cannot remove an interval that is not in the tree');

  const order = compare(interval, node);
  if (order < 0) node.left = removeFromSubtree(node.left, interval);
  else if (order > 0) node.right = removeFromSubtree(node.right, interval);
  else if (node.left === undefined || node.right === undefined) return node.left ?? node.right;
  else {
    let successor = node.right;
    while (successor.left !== undefined) successor = successor.left;
    node.right = removeFromSubtree(node.right, successor);
    node.start = successor.start;
    node.end = successor.end;
    node.item = successor.item;
  }

  return balance(node);
}

function findInSubtree<Item>(node: Node<Item> | undefined, key: Key, found: (item: Item) => void): void {
  if (node === undefined || !isAfter(node.maxEnd, key)) return;
  findInSubtree(node.left, key, found);
  // If this interval starts after the key, so does every interval in the right subtree. Skip them all.
  if (node.start > key) return;
  if (isAfter(node.end, key)) found(node.item);
  findInSubtree(node.right, key, found);
}

function hasInSubtree<Item>(node: Node<Item> | undefined, key: Key): boolean {
  if (node === undefined || !isAfter(node.maxEnd, key)) return false;
  if (node.start > key) return hasInSubtree(node.left, key);
  return isAfter(node.end, key) || hasInSubtree(node.left, key) || hasInSubtree(node.right, key);
}

export class IntervalTree<Item> {
  #root: Node<Item> | undefined;

  insert(start: Key, end: Key | undefined, item: Item): void {
    this.#root = insertInSubtree(this.#root, {
      start,
      end,
      item,
      left: undefined,
      right: undefined,
      height: 1,
      maxEnd: end,
    });
  }

  remove(start: Key, end: Key | undefined): void {
    this.#root = removeFromSubtree(this.#root, { start, end });
  }

  /** Calls `found` for every item whose interval contains `key`. */
  find(key: Key, found: (item: Item) => void): void {
    findInSubtree(this.#root, key, found);
  }

  get(start: Key, end: Key | undefined): Item | undefined {
    for (let node = this.#root; node !== undefined; ) {
      const order = compare({ start, end }, node);
      if (order === 0) return node.item;
      node = order < 0 ? node.left : node.right;
    }
    return undefined;
  }

  /** Whether any interval contains the key. Unlike find(), this does not visit them all. */
  has(key: Key): boolean {
    return hasInSubtree(this.#root, key);
  }

  get height(): number {
    return heightOf(this.#root);
  }
}
