/**
 * Reports the memory of a Node.js process that runs with NODE_FLAGS. A measured server preloads this file, and
 * responds to each message of its parent with heldBytes().
 */
import { heldBytes } from './meter.js';

process.on('message', () => process.send?.(heldBytes()));
