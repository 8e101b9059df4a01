import { createHash } from 'node:crypto';
import type { Secret } from '../apimachinery/types/core-v1.ts';

/** HAProxy serves nothing else on a thread while it computes a hash, so those of a high cost are refused. */
const supportedHash = new RegExp(
  `^(${[
    String.raw`\{SHA\}[A-Za-z\d+/]{27}=`,
    String.raw`\$(apr1|1)\$[./\w]{0,8}\$[./\w]{22}`,
    String.raw`\$2[aby]\$(0[4-9]|1[0-2])\$[./\w]{53}`,
    String.raw`\$[56]\$(rounds=\d{4,5}\$)?[./\w]{0,16}\$[./\w]{43,86}`,
    String.raw`[./\w]{13}`,
  ].join('|')})$`,
);

export interface Passwords {
  readonly users: readonly (readonly [string, string])[];
  /** How many entries cannot be used. */
  readonly unsupported: number;
}

/** Reads an htpasswd file from the key `auth` or, for `auth-map`, a user from each key. */
export function readPasswords({ data = {} }: Secret, type = 'auth-file'): Passwords {
  const text = (key: string): string => Buffer.from(data[key] ?? '', 'base64').toString();
  const lines =
    type === 'auth-map'
      ? Object.keys(data).map((name) => `${name}:${text(name).trim()}`)
      : text('auth').split(/[\r\n]/);
  const users = new Map<string, string>();
  let unsupported = 0;
  for (const line of lines.map((one) => one.trim())) {
    if (line === '' || line.startsWith('#')) continue;
    const [name = '', given = ''] = line.split(':');
    const hash = given.startsWith('{PLAIN}')
      ? `{SHA}${createHash('sha1').update(given.slice(7)).digest('base64')}`
      : given;
    if (!/^\P{Cc}{1,255}$/u.test(name) || !supportedHash.test(hash)) unsupported++;
    else if (!users.has(name)) users.set(name, hash);
  }
  return { users: [...users], unsupported };
}
