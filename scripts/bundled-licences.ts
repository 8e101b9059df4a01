import { cpSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';

/** The packages that reach the build without the bundler: the addons' headers, and the texts of `kubectl explain`. */
const unbundledPackages = ['node-addon-api', '@kubernetes/client-node', 'kubernetes-types'];

/** The fields of a package.json that identify a package, for readers and for SBOM scanners. */
const identity = ['name', 'version', 'license', 'licenses', 'author', 'homepage', 'repository'];

/** The distinct comments with a copyright notice that `files` begin with. */
function copyrightHeaders(files: readonly string[]): string {
  const headers = files.map((file) => /^(?:\/\/.*\n)+|^\/\*[\s\S]*?\*\//.exec(readFileSync(file, 'utf8'))?.[0] ?? '');
  return [...new Set(headers)].filter((header) => /copyright/i.test(header)).join('\n');
}

function copyLicence(directory: string, bundledFiles: readonly string[], out: string): void {
  const manifest = JSON.parse(readFileSync(join(directory, 'package.json'), 'utf8')) as Record<string, unknown>;
  const matching = (name: RegExp): string[] => readdirSync(directory).filter((file) => name.test(file));
  const texts = matching(/licen[cs]e|^copying|notice/i);
  if (texts.length === 0 && manifest['license'] === undefined)
    throw new Error(`${directory} states no licence, so it cannot be bundled`);
  const target = join(out, `${manifest['name']}@${manifest['version']}`);
  mkdirSync(target, { recursive: true });
  // A package without a licence file has its terms in its README or its sources.
  for (const file of texts.length > 0 ? texts : matching(/^readme/i))
    cpSync(join(directory, file), join(target, file), { recursive: true });
  const headers = texts.length > 0 ? '' : copyrightHeaders(bundledFiles);
  if (headers !== '') writeFileSync(join(target, 'NOTICE'), headers);
  const kept = Object.fromEntries(identity.map((field) => [field, manifest[field]]));
  writeFileSync(join(target, 'package.json'), `${JSON.stringify(kept, undefined, 2)}\n`);
}

/** Writes `dist/licences/npm/<name>@<version>/` for each package with a file among the bundles' `inputs`. */
export function writeBundledLicences(root: string, inputs: readonly string[]): void {
  const out = join(root, 'dist/licences/npm');
  rmSync(out, { recursive: true, force: true });
  const packages = new Map<string, string[]>(unbundledPackages.map((name) => [`node_modules/${name}`, []]));
  for (const input of new Set(inputs)) {
    const directory = /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(input)?.[0];
    if (directory !== undefined) packages.getOrInsert(directory, []).push(resolve(root, input));
  }
  for (const [directory, files] of packages) copyLicence(resolve(root, directory), files, out);
}
