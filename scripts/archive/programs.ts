import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { type Architecture, implicitLibraries, installedAt, programs } from './contents.ts';
import type { DebianFiles } from './debian-files.ts';
import { run } from './run.ts';

/** Where the programs find the stage's `lib` and `nodejs` when they run. */
interface Place {
  readonly libraries: string;
  /** As long as Debian's path, so that nothing in libnode moves. */
  readonly nodeBuiltins: string;
}

const debianNodeBuiltins = '/usr/share/nodejs/';
/** deploy/install.sh makes both links. */
const installed: Place = { libraries: `${installedAt}/lib`, nodeBuiltins: '/opt/balsa/nodejs/' };

async function neededBy(file: string): Promise<readonly string[]> {
  return (await run('patchelf', ['--print-needed', file])).split('\n').filter((name) => name !== '');
}

/**
 * Has a program start with the archive's loader and libraries, with no variable that its children would inherit.
 * An RPATH, unlike a RUNPATH, also holds for the libraries' own dependencies. It is absolute because runc runs a copy of itself.
 */
async function useOwnLibraries(file: string, loader: string, libraryPath: string): Promise<void> {
  await run('patchelf', ['--set-interpreter', `${libraryPath}/${loader}`, file]);
  await run('patchelf', ['--force-rpath', '--set-rpath', libraryPath, file]);
}

/** Debian's Node reads three of its built-in modules from fixed paths. Copies those and points the paths at the copies. */
function relocateNodeBuiltins(debian: DebianFiles, libnode: string, stage: string, to: string): void {
  const from = debianNodeBuiltins;
  if (to.length !== from.length) throw new Error(`${to} must be as long as ${from}`);
  const bytes = readFileSync(libnode);
  for (let at = bytes.indexOf(`\0${from}`); at !== -1; at = bytes.indexOf(`\0${from}`, at + 1)) {
    const path = bytes.toString('latin1', at + 1, bytes.indexOf(0, at + 1));
    debian.copy(path, join(stage, 'nodejs', path.slice(from.length)));
    bytes.write(to, at + 1, 'latin1');
  }
  writeFileSync(libnode, bytes);
}

/**
 * Each pod has a shim, which starts itself with `GOMAXPROCS=4` whatever its environment says. It mostly waits, and Go's caches and
 * threads for the other three processors are a quarter of its memory.
 */
function giveShimOneProcessor(shim: string): void {
  const setting = 'GOMAXPROCS=4';
  const bytes = readFileSync(shim);
  const at = bytes.indexOf(setting);
  if (at === -1 || at !== bytes.lastIndexOf(setting))
    throw new Error(`${shim} must hold ${setting} once: adapt giveShimOneProcessor to this containerd`);
  bytes.write('GOMAXPROCS=1', at, 'latin1');
  writeFileSync(shim, bytes);
}

/** Copies Debian's programs into `stage`, and into its `lib` every library that they or our own machine code need. */
export async function addPrograms(
  debian: DebianFiles,
  { triplet, loader }: Architecture,
  { addons, executables }: { readonly addons: readonly string[]; readonly executables: readonly string[] },
  stage: string,
  place = installed,
): Promise<void> {
  const users = [...addons, ...executables];
  for (const file of executables) await useOwnLibraries(file, loader, place.libraries);
  for (const [directory, paths] of Object.entries(programs)) {
    for (const path of paths) {
      const target = join(stage, directory, basename(path));
      debian.copy(path, target);
      await useOwnLibraries(target, loader, place.libraries);
      users.push(target);
    }
  }
  giveShimOneProcessor(join(stage, 'bin/containerd-shim-runc-v2'));
  const extensions = `usr/lib/${triplet}/xtables`;
  for (const name of readdirSync(join(debian.root, extensions))) {
    const target = join(stage, 'lib/xtables', name);
    debian.copy(join(extensions, name), target);
    users.push(target);
  }

  const libraries = new Set([loader, ...implicitLibraries]);
  for (const file of users) for (const name of await neededBy(file)) libraries.add(name);
  // The loop also visits what it adds.
  for (const name of libraries) {
    const target = join(stage, 'lib', name);
    debian.copy(join('usr/lib', triplet, name), target);
    for (const needed of await neededBy(target)) libraries.add(needed);
    if (name.startsWith('libnode.')) relocateNodeBuiltins(debian, target, stage, place.nodeBuiltins);
    // A library's own search path overrides the program's.
    const own = (await run('patchelf', ['--print-rpath', target])).trim();
    if (own !== '' && !/^\$ORIGIN\/?$/.test(own)) await run('patchelf', ['--remove-rpath', target]);
  }
}
