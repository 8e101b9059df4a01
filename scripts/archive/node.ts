// The archive's Node.js is conda-forge's. Debian's reads built-in modules from /usr/share/nodejs, which an archive cannot provide.
// The libraries that it links are Debian's, so a process has one OpenSSL, zlib and libstdc++, with no path of conda's in them.
// The exception is Abseil, whose symbols have other names in Debian.
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { fetchCondaProgram } from './conda-packages.ts';

/** Returns a cached directory with `bin/node`, its library in `lib/`, `include/node/` and `licences/`. */
export const fetchNode = (architecture?: string): string => fetchCondaProgram('node', architecture);

/** Returns the package that has one of Node's libraries in its `lib/`, unless the library is Debian's. */
export function condaPackageWith(library: string, architecture: string): string | undefined {
  if (library.startsWith('libnode.')) return fetchNode(architecture);
  if (!library.startsWith('libabsl_')) return undefined;

  const abseil = fetchCondaProgram('abseil', architecture);
  return existsSync(join(abseil, 'lib', library)) ? abseil : undefined;
}
