/** Tests the files of every frozen release but the newest, which newest-files.slow.test.ts takes. */
import { frozenVersions } from '@quorate/testkit/releases/frozen';
import { describeFilesOf } from './frozen-files.js';

for (const version of frozenVersions('data').slice(0, -1)) describeFilesOf(version);
