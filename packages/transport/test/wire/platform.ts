/**
 * The Platform for Node.js, except that allocated memory is not zeroed. This lets tests notice bytes that were never
 * written.
 */

import { nodePlatform } from '@quorate/io/node';
import type { Platform } from '@quorate/state-machine';

export const platform: Platform = { ...nodePlatform, allocate: (bytes) => new Uint8Array(bytes).fill(0xdb) };
