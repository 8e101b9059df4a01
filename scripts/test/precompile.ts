// Loading the API's 500 modules through tsx takes seconds in every test process. Compiled once, they load in a fraction of that.
import { join, relative, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { build, type Plugin } from 'esbuild';

/**
 * Compiles `files` and all that they import into `outdir`, module by module. Returns where each of `files` is then.
 * `import.meta.url` and `import.meta.dirname` keep naming the source, so files and workers beside it are found.
 */
export async function precompile(
  root: string,
  files: readonly string[],
  outdir: string,
): Promise<(file: string) => string> {
  const compiledName = (file: string): string => file.replace(/\.ts$/, '.js');
  const seen = new Set(files.map((file) => resolve(root, file)));
  let pending = [...seen];
  const keepImports: Plugin = {
    name: 'keep-imports',
    setup: (esbuild) =>
      esbuild.onResolve({ filter: /^\./ }, ({ path, resolveDir, kind }) => {
        if (kind === 'entry-point') return undefined;
        const source = resolve(resolveDir, path);
        if (!path.endsWith('.ts')) return { path: pathToFileURL(source).href, external: true };
        if (!seen.has(source)) pending.push(source);
        seen.add(source);
        return { path: compiledName(path), external: true };
      }),
  };
  const [from, to] = [outdir, root].map((path) => JSON.stringify(pathToFileURL(join(path, '/')).href));
  const banner = [
    `const __sourceUrl = import.meta.url.replace(${from}, () => ${to}).replace(/\\.js$/, '.ts');`,
    'const __sourceFile = decodeURIComponent(__sourceUrl.slice("file://".length));',
    'const __sourceDirectory = __sourceFile.slice(0, __sourceFile.lastIndexOf("/"));',
  ];
  while (pending.length > 0) {
    const entryPoints = pending;
    pending = [];
    await build({
      absWorkingDir: root,
      entryPoints,
      outbase: root,
      outdir,
      // Only so that the plugin sees the imports; all of them stay external.
      bundle: true,
      packages: 'external',
      treeShaking: false,
      plugins: [keepImports],
      platform: 'node',
      format: 'esm',
      keepNames: true,
      supported: { using: false },
      sourcemap: 'linked',
      sourcesContent: false,
      banner: { js: banner.join(' ') },
      define: {
        'import.meta.url': '__sourceUrl',
        'import.meta.filename': '__sourceFile',
        'import.meta.dirname': '__sourceDirectory',
      },
      logLevel: 'silent',
    });
  }
  return (file) => join(outdir, compiledName(relative(root, resolve(root, file))));
}
