import { createCipheriv, createDecipheriv, randomBytes } from 'node:crypto';
import { open, twoWay } from 'quorate';
import { z } from 'zod';

const key = randomBytes(32); // A real program reads its key from a secret manager.

/** @param {string} text */
function encrypt(text) {
  const iv = randomBytes(12);
  const cipher = createCipheriv('aes-256-gcm', key, iv);
  const data = Buffer.concat([cipher.update(text), cipher.final()]);
  return Buffer.concat([iv, cipher.getAuthTag(), data]).toString('base64');
}

/**
 * @param {string} box
 * @param {z.core.ParsePayload<string>} context
 */
function decrypt(box, context) {
  const bytes = Buffer.from(box, 'base64');
  try {
    const decipher = createDecipheriv('aes-256-gcm', key, bytes.subarray(0, 12));
    decipher.setAuthTag(bytes.subarray(12, 28));
    return Buffer.concat([decipher.update(bytes.subarray(28)), decipher.final()]).toString();
  } catch {
    // An issue makes this one value invalid, and names its field. An exception would stop a cache.
    context.issues.push({ code: 'custom', input: box, message: 'not encrypted with this key' });
    return z.NEVER;
  }
}

const store = await open({ dir: './data' });
const Secret = z.codec(z.string(), z.string(), { decode: decrypt, encode: encrypt });
const Login = z.object({ password: Secret, uses: z.number() });
const EncryptedLogin = twoWay(Login, (value) => Login.encode(value));
const login = store.value('logins/mail', EncryptedLogin);

await login.put({ password: 'hunter2', uses: 0 });
const used = await login.update((old) => ({ ...old, uses: old.uses + 1 }));
console.log(used); // => { password: 'hunter2', uses: 1 }
console.log((await store.value('logins/mail').text().get())?.includes('hunter2')); // => false
await store.close();
