import { execFileSync } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { unpackPackages } from '../../../scripts/lib/debian.ts';

/** Returns a cached directory with the files of Debian 12's kernel that `metaPackage` depends on. */
export function unpackKernel(architecture: string, metaPackage: string): string {
  const unpack = (name: string): string => unpackPackages({ suite: 'bookworm', architecture, packages: [name] });
  const debs = join(unpack(metaPackage), '.debs');
  const [deb = ''] = readdirSync(debs).filter((name) => name.endsWith('.deb'));
  const depends = execFileSync('dpkg-deb', ['--field', join(debs, deb), 'Depends'], { encoding: 'utf8' });
  return unpack(depends.split(' ')[0]!);
}
