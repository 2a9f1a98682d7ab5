/**
 * Copies the store's responses before they reach the application, because the originals point into the store's memory.
 * Without a copy, the application could corrupt this member's state, and the store could overwrite bytes that the
 * application still uses.
 */
import type { KeyValue, Response, StoreEvent } from '@quorate/store';

export function copyOfKeyValue(keyValue: KeyValue): KeyValue {
  return { ...keyValue, value: new Uint8Array(keyValue.value) };
}

export function copyOfEvent({ type, keyValue, previous }: StoreEvent): StoreEvent {
  return { type, keyValue: copyOfKeyValue(keyValue), previous: previous && copyOfKeyValue(previous) };
}

export function copyOfResponse<T extends Response>(response: T): T;
export function copyOfResponse(response: Response): Response {
  switch (response.kind) {
    case 'put':
      return {
        ...response,
        previous: response.previous && copyOfKeyValue(response.previous),
        ...(response.value !== undefined && { value: new Uint8Array(response.value) }),
      };
    case 'delete':
      return { ...response, previous: response.previous.map(copyOfKeyValue) };
    case 'range':
      return { ...response, keyValues: response.keyValues.map(copyOfKeyValue) };
    case 'txn':
      return { ...response, responses: response.responses.map((nested) => copyOfResponse(nested)) };
    case 'alarm':
      return { ...response, alarms: response.alarms.map((alarm) => ({ ...alarm })) };
    case 'compact':
    case 'lease':
    case 'lease-end':
    case 'auth':
    case 'error':
      return response;
    default:
      throw new Error(`unknown response kind: ${String(response satisfies never)}`);
  }
}
