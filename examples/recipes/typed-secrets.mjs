import { createCipheriv, createDecipheriv, randomBytes } from 'node:crypto';
import { open } from 'quorate';
import { z } from 'zod';

const key = randomBytes(32); // A real program reads its key from a secret manager.

/** @param {string} text */
function encrypt(text) {
  const iv = randomBytes(12);
  const cipher = createCipheriv('aes-256-gcm', key, iv);
  const data = Buffer.concat([cipher.update(text), cipher.final()]);
  return Buffer.concat([iv, cipher.getAuthTag(), data]).toString('base64');
}

/** @param {string} box */
function decrypt(box) {
  const bytes = Buffer.from(box, 'base64');
  const decipher = createDecipheriv('aes-256-gcm', key, bytes.subarray(0, 12));
  decipher.setAuthTag(bytes.subarray(12, 28));
  return Buffer.concat([decipher.update(bytes.subarray(28)), decipher.final()]).toString();
}

const store = await open({ dir: './data' });
const Login = z.object({ password: z.string().transform(decrypt), uses: z.number().default(0) });
const login = store.value('logins/mail', Login);

await login.put({ password: encrypt('hunter2') });
const used = await login.update((old) => ({ ...old, uses: old.uses + 1 })); // The ciphertext stays.
console.log(used); // => { password: 'hunter2', uses: 1 }
console.log((await store.value('logins/mail').text().get())?.includes('hunter2')); // => false

const changed = await login.update((old) => ({ ...old, password: encrypt('correct horse') }));
console.log(changed.password); // => correct horse
await store.close();
