import { existsSync, readFileSync } from 'node:fs';

export interface UserIds {
  readonly uid: number;
  readonly gid: number;
}

/** The kernel's overflow id, which most hosts call `nobody`. */
const nobody = 65_534;

/** The ids that a program takes once it has its sockets: those of the user `name`, if there is one, and never root's. */
export function unprivilegedUser(name: string, passwdFile = '/etc/passwd', fallbackId = nobody): UserIds {
  const lines = existsSync(passwdFile) ? readFileSync(passwdFile, 'utf8').split('\n') : [];
  const [, , uid, gid] = lines.find((line) => line.startsWith(`${name}:`))?.split(':') ?? [];
  return { uid: Number(uid) || fallbackId, gid: Number(gid) || fallbackId };
}
