/** Tests the files of the newest frozen release. `make test-nodes` repeats only these on each supported Node.js. */
import { frozenVersions } from '@quorate/testkit/releases/frozen';
import { describeFilesOf } from './frozen-files.js';

for (const version of frozenVersions('data').slice(-1)) describeFilesOf(version);
