import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';

/** Whether `sudo` would not find a command in `directory`, as RHEL's does not in /usr/local/bin. */
export function isHiddenFromSudo(directory: string, etc = '/etc'): boolean {
  const dropIns = join(etc, 'sudoers.d');
  // sudo skips names with a dot, and backups.
  const names = existsSync(dropIns) ? readdirSync(dropIns).filter((name) => !/\.|~$/.test(name)) : [];
  const files = [join(etc, 'sudoers'), ...names.sort().map((name) => join(dropIns, name))];

  const text = files
    .map((file) => (statSync(file, { throwIfNoEntry: false })?.isFile() ? readFileSync(file, 'utf8') : ''))
    .join('\n');
  const securePath = [...text.matchAll(/^Defaults[ \t]+secure_path[ \t]*=[ \t]*"?([^"\s]*)/gm)].at(-1)?.[1];
  return securePath !== undefined && !securePath.split(':').includes(directory);
}
