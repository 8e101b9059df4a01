import { readFileSync, rmSync } from 'node:fs';
import { basename, dirname, join, relative } from 'node:path';
import { pathToFileURL } from 'node:url';
import { build, type Plugin } from 'esbuild';
import type { Variant } from './variants.ts';

const root = join(import.meta.dirname, '../../../..');
/** Modules that wait for a process, a thread or the network. The file of the same name in `stand-ins/` takes the place of each. */
const replacedModules = [
  'daemon/acme/acme-session.ts',
  'daemon/lib/isolated-files/isolated-files.ts',
  'daemon/lib/replace-file.ts',
  'daemon/lib/run-program.ts',
];

const standIns: Plugin = {
  name: 'stand-ins',
  setup: (esbuild) =>
    esbuild.onResolve({ filter: /\.ts$/ }, ({ path, importer }) => {
      const standIn = join(import.meta.dirname, 'stand-ins', basename(path));
      const isReplaced = replacedModules.includes(relative(root, join(dirname(importer), path)));
      return isReplaced && importer !== standIn ? { path: standIn } : undefined;
    }),
};

/** Bundles the simulation with the product, with a variant's edits made to the sources on the way. */
export async function loadSimulation(variant?: Variant): Promise<typeof import('./simulation.ts')> {
  const sources = new Map<string, string>();
  for (const { file, find, replace } of variant?.edits ?? []) {
    const source = sources.get(file) ?? readFileSync(join(root, file), 'utf8');
    if (source.replace(find, replace) === source) throw new Error(`${file} has no ${find}: update variants.ts`);
    sources.set(file, source.replace(find, replace));
  }
  const edits: Plugin = {
    name: 'variant',
    setup: (esbuild) =>
      esbuild.onLoad({ filter: new RegExp(`/(${[...sources.keys()].join('|')})$`) }, ({ path }) => {
        const contents = sources.get(relative(root, path));
        return contents === undefined ? undefined : { contents, loader: 'ts' };
      }),
  };
  const outfile = join(root, `node_modules/.cache/balsa/simulation-${process.pid}.mjs`);
  await build({
    entryPoints: [join(import.meta.dirname, 'simulation.ts')],
    outfile,
    bundle: true,
    packages: 'external',
    platform: 'node',
    format: 'esm',
    supported: { using: false },
    plugins: [standIns, edits],
  });
  return import(pathToFileURL(outfile).href).finally(() => rmSync(outfile));
}
