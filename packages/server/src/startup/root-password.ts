/**
 * Makes a changed QUORATE_ROOT_PASSWORD root's password. The setting is compared with that of the member's last start,
 * and not with the password, so that a restart does not undo `quorate user passwd root`.
 */
import { existsSync } from 'node:fs';
import { readFile, rename, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { hashPassword, verifyPassword } from '@quorate/io/passwords';
import type { Member } from '@quorate/member';
import { changeRootPassword } from '@quorate/member/starting';

/** Holds the hash of the last start's setting. */
const SETTING_FILE = 'root-setting';

/** `beforeChange` may throw to refuse the new value. Returns whether the setting has changed. */
export async function followRootPassword(
  member: Member,
  { dir, password }: { readonly dir: string; readonly password: string },
  beforeChange: () => void,
): Promise<boolean> {
  const file = path.join(dir, SETTING_FILE);
  const hasRecord = existsSync(file);
  if (hasRecord) {
    if (await verifyPassword(password, await readFile(file, 'utf8'))) return false;
    beforeChange();
    await changeRootPassword(member, password);
  }
  await writeFile(`${file}.tmp`, await hashPassword(password), { mode: 0o600, flush: true });
  await rename(`${file}.tmp`, file);
  return hasRecord;
}
