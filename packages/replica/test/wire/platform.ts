/** The Platform for Node.js, except that allocated memory is not zeroed. This lets tests notice bytes that were never written. */

import type { Platform } from '@quorate/store';
import { nodePlatform } from '../../src/adapters/system/platform.js';

export const platform: Platform = { ...nodePlatform, allocate: (bytes) => new Uint8Array(bytes).fill(0xdb) };
