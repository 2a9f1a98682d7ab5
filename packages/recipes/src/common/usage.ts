/** Reads how much of its quota a store uses. */
import type { CallOptions } from '@quorate/store/arguments/call-options';
import { BasicStore } from '@quorate/store/basic-store';

export interface Usage {
  readonly quotaBytes: number;
  /** Size of the store, with its history. */
  readonly usedBytes: number;
  /** Size of the data that a compaction would keep. */
  readonly liveBytes: number;
}

/** Returns undefined if the store reports no quota. */
export async function usageOf(store: BasicStore, call: CallOptions): Promise<Usage | undefined> {
  const { bytesUsed = 0, historyBytes = 0, bytesMax = 0 } = (await BasicStore.backendOf(store).quota?.(call)) ?? {};
  return bytesMax > 0 ? { quotaBytes: bytesMax, usedBytes: bytesUsed, liveBytes: bytesUsed - historyBytes } : undefined;
}
