/** The child process of heavy.ts. Sends the heavy request that its argument describes, and reports the outcome to its parent. */
import { type Order, runHeavy } from './heavy.js';

process.send?.(await runHeavy(JSON.parse(process.argv[2] ?? '') as Order));
process.disconnect();
