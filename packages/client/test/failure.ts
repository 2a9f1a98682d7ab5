/** Helper for tests of errors. */
import assert from 'node:assert/strict';
import { StoreError } from '../src/index.js';

/** Returns the error with which `work` rejects. */
export async function failure(work: Promise<unknown>): Promise<StoreError> {
  try {
    await work;
  } catch (error) {
    assert.ok(error instanceof StoreError, String(error));
    return error;
  }
  return assert.fail('it should have failed');
}
