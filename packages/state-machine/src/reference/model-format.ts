/**
 * Formats the results of the store and of its reference model (store-model.ts) in one way, so that tests can compare
 * them.
 */
import type { KeyValue, LeaseId, Response, StoreEvent } from '../model/types.js';

export interface ModelValue {
  readonly value: string;
  readonly create: number;
  readonly mod: number;
  readonly version: number;
  readonly lease: LeaseId;
}

export interface ModelEvent {
  readonly type: 'put' | 'delete';
  readonly key: string;
  readonly revision: number;
  /** The key's new value, or undefined if the key was deleted. */
  readonly keyValue: ModelValue | undefined;
  readonly previous: ModelValue | undefined;
}

export function text(value: Uint8Array): string {
  let result = '';
  // A call takes a limited number of arguments, so convert in pieces.
  for (let at = 0; at < value.length; at += 8192) {
    result += Reflect.apply(String.fromCharCode, undefined, value.subarray(at, at + 8192));
  }
  return result;
}

export function showModelValue(key: string, { value, create, mod, version, lease }: ModelValue): string {
  return `${key}=${value} ${create}/${mod}/${version}${lease === 0n ? '' : ` lease ${lease}`}`;
}

/** A key-value on one line: `key=value create/mod/version`, and the lease if there is one. */
export function showKeyValue({ key, value, createRevision, modRevision, version, lease }: KeyValue): string {
  return showModelValue(key, { value: text(value), create: createRevision, mod: modRevision, version, lease });
}

/** Converts a store response to the model's format. */
export function comparable(response: Response): unknown {
  switch (response.kind) {
    case 'put': {
      const { previous, value } = response;
      return { ...response, previous: previous && showKeyValue(previous), ...(value && { value: text(value) }) };
    }
    case 'delete':
      return { ...response, previous: response.previous.map(showKeyValue) };
    case 'range':
      return { ...response, keyValues: response.keyValues.map(showKeyValue) };
    case 'txn':
      return { ...response, responses: response.responses.map(comparable) };
    case 'compact':
    case 'lease':
    case 'lease-end':
    case 'alarm':
    case 'auth':
    case 'error':
      return response;
    default:
      return response satisfies never;
  }
}

/** Formats an event of the store as one line. */
export function showEvent({ type, keyValue, previous }: StoreEvent): string {
  const before = previous === undefined ? '' : ` before ${showKeyValue(previous)}`;
  return `${type} ${showKeyValue(keyValue)}${before}`;
}

/** Formats an event of the model in the same way as showEvent(). */
export function showModelEvent({ type, key, revision, keyValue, previous }: ModelEvent): string {
  const deleted = { value: '', create: 0, mod: revision, version: 0, lease: 0n };
  const before = previous === undefined ? '' : ` before ${showModelValue(key, previous)}`;
  return `${type} ${showModelValue(key, keyValue ?? deleted)}${before}`;
}
