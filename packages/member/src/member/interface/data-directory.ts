/** Helpers for work on a data directory. */

import { randomInt } from 'node:crypto';
import { StoreError } from '@quorate/api';
import { messageOf } from '@quorate/common/message-of';
import type { DiskDone } from '@quorate/io';

/** Random id of a cluster or a member, from 1 to 2^53 - 1. */
export function randomId(): number {
  return 1 + randomInt(2 ** 48 - 2) + randomInt(31) * 2 ** 48;
}

export function unusableDirectoryError(error: unknown, advice = ''): StoreError {
  return new StoreError('data-folder', 'rejected', `the data directory cannot be used: ${messageOf(error)}${advice}`, {
    cause: error,
  });
}

/** Turns a disk operation into a promise. */
export function awaitDiskOperation(operation: (callback: DiskDone) => void): Promise<void> {
  return new Promise((resolve, reject) => {
    operation((error) => (error === undefined ? resolve() : reject(error)));
  });
}
