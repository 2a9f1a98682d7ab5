/** Reads the small files that settings name: keys, credentials and certificate authorities. */

import { createReadStream } from 'node:fs';
import { messageOf } from '@quorate/common/message-of';
import { decodeTextFile } from '@quorate/common/text-encoding';
import { unreadableFileError } from '@quorate/common/unreadable';
import { invalidSetting } from './target.js';

const BYTES_MAX = 1024 * 1024;

/** `what` names the file's purpose in errors. */
export async function readSettingFile(what: string, path: string): Promise<string> {
  const pieces: Buffer[] = [];
  try {
    for await (const piece of createReadStream(path, { end: BYTES_MAX })) pieces.push(piece as Buffer);
  } catch (error) {
    throw invalidSetting(`the ${what} ${unreadableFileError(path, error).message}`);
  }
  const bytes = Buffer.concat(pieces);
  if (bytes.length > BYTES_MAX) throw invalidSetting(`the ${what} ${path} is larger than ${BYTES_MAX} bytes`);
  try {
    return decodeTextFile(bytes);
  } catch (error) {
    throw invalidSetting(`the ${what} ${path} cannot be read: ${messageOf(error)}`);
  }
}
