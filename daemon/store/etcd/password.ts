import { scryptSync, timingSafeEqual } from 'node:crypto';
import { bcrypt } from '../embedded/native.ts';

/** Passwords are kept as etcd keeps them, so that users carry over from one to the other. */
export async function hashPassword(password: string): Promise<Buffer> {
  const hash = await bcrypt(password);
  if (hash === '') throw new Error('the password could not be hashed');
  return Buffer.from(hash);
}

export async function passwordMatches(hash: Buffer, password: string): Promise<boolean> {
  const same = hash.includes(':')
    ? hashAgain(hash.toString(), password)
    : Buffer.from(await bcrypt(password, hash.toString()));
  return same.length > 0 && same.length === hash.length && timingSafeEqual(same, hash);
}

/** The first versions kept `salt:hash` in base64, by scrypt; until a user has a new password that one has to do. */
function hashAgain(earlier: string, password: string): Buffer {
  const [salt = ''] = earlier.split(':');
  return Buffer.from(`${salt}:${scryptSync(password, Buffer.from(salt, 'base64'), 32).toString('base64')}`);
}
