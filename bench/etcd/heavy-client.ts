/** The child process of heavy.ts. Lists all keys at the URL in its argument, and reports the outcome to its parent. */
import { runHeavy } from './heavy.js';

process.send?.(await runHeavy(process.argv[2] ?? ''));
process.disconnect();
