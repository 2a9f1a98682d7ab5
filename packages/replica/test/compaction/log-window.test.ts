/** Tests how much of the Raft log is kept in memory. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { LOG_MEMORY_BYTES, LOG_MEMORY_BYTES_MAX, LOG_MEMORY_STEP_BYTES } from '../../src/common/limits.js';
import { LogWindow } from '../../src/compaction/log-window.js';

const NOBODY = Number.POSITIVE_INFINITY;

/**
 * Returns a LogWindow that has recorded `bytes` bytes of log entries. The entries are numbered from 1, and each has
 * LOG_MEMORY_STEP_BYTES bytes.
 */
function filled(bytes: number): LogWindow {
  const window = new LogWindow();
  for (let index = 1; index <= bytes / LOG_MEMORY_STEP_BYTES; index++) window.appended(index, LOG_MEMORY_STEP_BYTES);
  return window;
}

describe('LogWindow', () => {
  it('keeps the newest entries up to the window size', () => {
    assert.equal(filled(LOG_MEMORY_BYTES).compactTo(NOBODY), 0);
    assert.equal(filled(LOG_MEMORY_BYTES + 3 * LOG_MEMORY_STEP_BYTES).compactTo(NOBODY), 3);
  });

  it('keeps entries that a follower still needs', () => {
    assert.equal(filled(LOG_MEMORY_BYTES + 3 * LOG_MEMORY_STEP_BYTES).compactTo(1), 1);
  });

  it('releases entries beyond the memory limit even if a follower needs them', () => {
    const steps = (LOG_MEMORY_BYTES_MAX + 5 * LOG_MEMORY_STEP_BYTES) / LOG_MEMORY_STEP_BYTES;
    assert.equal(filled(steps * LOG_MEMORY_STEP_BYTES).compactTo(0), 5);
  });

  it('resets when a snapshot replaces the log', () => {
    const window = filled(LOG_MEMORY_BYTES_MAX);
    window.reset();
    assert.equal(window.compactTo(NOBODY), 0);
  });
});
