import { execFileSync } from 'node:child_process';
import { cpSync, existsSync } from 'node:fs';
import { join } from 'node:path';
import { projectRoot as root } from '../../../scripts/lib/project-files.ts';

/** Makes `target` what a clone would be if the work tree were committed now: a repository with nothing built. */
export function freshClone(target: string): void {
  const listing = ['ls-files', '-z', '--cached', '--others', '--exclude-standard'];
  for (const file of execFileSync('git', listing, { cwd: root, encoding: 'utf8' }).split('\0'))
    if (file !== '' && existsSync(join(root, file)))
      cpSync(join(root, file), join(target, file), { verbatimSymlinks: true });
  const identity = ['-c', 'user.name=Balsa', '-c', 'user.email=balsa@localhost'];
  for (const args of [
    ['init', '-q'],
    ['config', 'core.compression', '0'],
    ['config', 'pack.window', '0'],
    ['add', '-A'],
    [...identity, 'commit', '-qm', 'All'],
  ])
    execFileSync('git', args, { cwd: target, stdio: ['ignore', 'ignore', 'inherit'] });
}
