// Fetches the archive's Debian packages, and compares them with those that this commit was tested with.
import { basename } from 'node:path';
import { unpackPackages } from '../lib/debian.ts';
import { sha256OfFile } from '../lib/sha256.ts';
import { type Bundled, bundled, bundledFile, type Pin } from './bundled.ts';
import { barePackages, packages, suite } from './contents.ts';
import { DebianFiles } from './debian-files.ts';

/** By the name of the package. */
export type Pins = Readonly<Record<string, Pin>>;

export function testedPackages({ programs, debianDependencies }: Bundled = bundled): Pins {
  const fromDebian = Object.values(programs).filter(({ source }) => source === 'debian');
  return { ...Object.fromEntries(fromDebian.map((program) => [program.package, program])), ...debianDependencies };
}

/** The unpacked Debian packages that the archive is made of. By default, they are fetched again when a pin changes. */
export function shippedPackages(architecture?: string, cacheKey?: number): DebianFiles {
  const tested = Object.entries(testedPackages());
  const fromSid = tested.filter(([, pin]) => pin.fromSid).map(([name]) => name);
  const keyOf = (pins: typeof tested) => cacheKey ?? pins.map(([, { sha256 }]) => sha256).sort();
  const common = { architecture, cacheKey: keyOf(tested.filter(([name]) => !barePackages.includes(name))) };

  const root = unpackPackages({ ...common, suite, packages, withDependencies: true });
  const bare = unpackPackages({ architecture, cacheKey: keyOf(tested), suite, packages: barePackages });
  if (fromSid.length === 0) return new DebianFiles(root, bare);
  return new DebianFiles(root, bare, unpackPackages({ ...common, suite: 'sid', packages: fromSid }));
}

export function pinsOf(debian: DebianFiles): Pins {
  const pins: Record<string, Pin> = {};
  for (const deb of debian.debs()) {
    const [name = '', version = ''] = decodeURIComponent(basename(deb)).split('_');
    pins[name] = { version, sha256: sha256OfFile(deb) };
  }
  return pins;
}

/** Describes each package that is not the tested one. Only amd64 has tested checksums. */
export function differences(tested: Pins, found: Pins, architecture: string): string[] {
  return Object.keys({ ...tested, ...found }).flatMap((name) => {
    const [pin, actual] = [tested[name], found[name]];
    if (actual?.version !== pin?.version)
      return `${name} is ${actual?.version ?? 'absent'} in Debian, but ${pin?.version ?? 'absent'} in ${bundledFile}`;
    if (architecture === 'amd64' && actual?.sha256 !== pin?.sha256)
      return `${name} has the SHA-256 ${actual?.sha256} in Debian, but ${pin?.sha256} in ${bundledFile}`;
    return [];
  });
}

/** Returns the manifest with `found` as its Debian packages. */
export function withPins(manifest: Bundled, found: Pins): Bundled {
  const programs = { ...manifest.programs };
  const debianDependencies: Record<string, Pin> = {};
  for (const name of Object.keys(found).sort()) {
    const pin = found[name]!;
    const program = Object.entries(programs).find(([, row]) => row.source === 'debian' && row.package === name);
    if (program === undefined) debianDependencies[name] = { ...manifest.debianDependencies[name], ...pin };
    else programs[program[0]] = { ...program[1], ...pin };
  }
  return { programs, debianDependencies };
}
