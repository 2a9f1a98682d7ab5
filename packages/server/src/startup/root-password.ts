/**
 * Makes a changed QUORATE_ROOT_PASSWORD root's password. The setting is compared with that of the member's last start,
 * and not with the password, so that a restart does not undo `quorate user passwd root`.
 */
import { existsSync } from 'node:fs';
import { readFile, rename, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { hashPassword, verifyPassword } from '@quorate/io/passwords';
import type { Member } from '@quorate/member';
import { changeRootPassword, isRootPassword } from '@quorate/member/starting';

export interface RootSetting {
  /** Undefined for a store in a bucket, which has no place for the last start's setting. */
  readonly dir: string | undefined;
  readonly password: string;
  /** True if this start has enabled authentication, with that password. */
  readonly isNew: boolean;
}

/** Holds the hash of the last start's setting. */
const SETTING_FILE = 'root-setting';

/**
 * `beforeChange` may throw to refuse the new value. `differs` means that the directory has no record, and that root has
 * another password. Either of the two may be the newer one.
 */
export async function followRootPassword(
  member: Member,
  { dir, password, isNew }: RootSetting,
  beforeChange: () => void,
): Promise<'same' | 'changed' | 'differs'> {
  const compare = async (): Promise<'same' | 'differs'> =>
    isNew || (await isRootPassword(member, password)) ? 'same' : 'differs';
  if (dir === undefined) return await compare();

  const file = path.join(dir, SETTING_FILE);
  const hasRecord = existsSync(file);
  if (hasRecord) {
    if (await verifyPassword(password, await readFile(file, 'utf8'))) return 'same';
    beforeChange();
    await changeRootPassword(member, password);
  }
  await writeFile(`${file}.tmp`, await hashPassword(password), { mode: 0o600, flush: true });
  await rename(`${file}.tmp`, file);
  return hasRecord ? 'changed' : await compare();
}
