/** Helper for tests of errors. */
import assert from 'node:assert/strict';
import { ClientError } from '../src/index.js';

/** Returns the error with which `work` rejects. */
export async function failure(work: Promise<unknown>): Promise<ClientError> {
  try {
    await work;
  } catch (error) {
    assert.ok(error instanceof ClientError, String(error));
    return error;
  }
  return assert.fail('it should have failed');
}
