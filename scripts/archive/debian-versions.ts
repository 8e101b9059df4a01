// The versions of Debian's packages that this commit was tested with.
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { unpackPackages } from '../lib/debian.ts';
import { projectRoot } from '../lib/project-files.ts';
import { packages, suite } from './contents.ts';

type Versions = Readonly<Record<string, string>>;

const file = 'scripts/archive/debian-versions.json';
const testedVersions = (): Versions => JSON.parse(readFileSync(join(projectRoot, file), 'utf8'));

/** The unpacked Debian packages that the archive is made of. They are fetched again when the tested versions change. */
export const shippedPackages = (architecture?: string): string =>
  unpackPackages({ suite, architecture, packages, withDependencies: true, cacheKey: testedVersions() });

function versionsIn(unpacked: string): Versions {
  const debs = readdirSync(join(unpacked, '.debs')).filter((name) => name.endsWith('.deb'));
  return Object.fromEntries(debs.sort().map((name) => decodeURIComponent(name).split('_')));
}

/** A difference is no error, because Debian's mirrors keep only the suite's newest versions. */
export function reportUntestedVersions(unpacked: string): void {
  const [tested, found] = [testedVersions(), versionsIn(unpacked)];
  for (const name of Object.keys({ ...tested, ...found }))
    if (found[name] !== tested[name])
      console.error(`balsa: ${name} is ${found[name] ?? 'absent'} here, but ${tested[name] ?? 'absent'} in ${file}`);
}

/** Fetches the packages anew, and writes their versions as the tested ones. */
export function refreshVersions(): void {
  const unpacked = unpackPackages({ suite, packages, withDependencies: true, cacheKey: Date.now() });
  writeFileSync(join(projectRoot, file), `${JSON.stringify(versionsIn(unpacked), null, 2)}\n`);
  rmSync(unpacked, { recursive: true });
}
