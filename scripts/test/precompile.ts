// Loading the API's 500 modules through tsx takes seconds in every test process. Compiled once, they load in a fraction of that.
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join, relative, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { build, type Plugin } from 'esbuild';

/** A worker whose start does not match runs from its source, which takes seconds longer. */
const workerStart = /startWorker\('([\w-]+)', import\.meta\.url/g;

/**
 * Compiles `files` with their imports and worker threads into `outdir`, module by module. Returns where each of `files` is then.
 * `import.meta.url` and `import.meta.dirname` keep naming the source, so files beside it are found.
 */
export async function precompile(
  root: string,
  files: readonly string[],
  outdir: string,
): Promise<(file: string) => string> {
  const compiledName = (file: string): string => file.replace(/\.ts$/, '.js');
  const seen = new Set(files.map((file) => resolve(root, file)));
  let pending = [...seen];
  const add = (source: string): void => {
    if (!seen.has(source)) pending.push(source);
    seen.add(source);
  };
  const compileWorkers: Plugin = {
    name: 'compile-workers',
    setup: (esbuild) =>
      esbuild.onLoad({ filter: /-thread\.ts$/ }, ({ path }) => {
        const contents = readFileSync(path, 'utf8').replace(workerStart, (_, name: string) => {
          add(resolve(path, `../${name}.ts`));
          return `startWorker('${name}', __compiledUrl`;
        });
        return { contents, loader: 'ts' };
      }),
  };
  const keepImports: Plugin = {
    name: 'keep-imports',
    setup: (esbuild) =>
      esbuild.onResolve({ filter: /^\./ }, ({ path, resolveDir, kind }) => {
        if (kind === 'entry-point') return undefined;
        const source = resolve(resolveDir, path);
        if (!path.endsWith('.ts')) return { path: pathToFileURL(source).href, external: true };
        add(source);
        return { path: compiledName(path), external: true };
      }),
  };
  const [from, to] = [outdir, root].map((path) => JSON.stringify(pathToFileURL(join(path, '/')).href));
  const banner = [
    'const __compiledUrl = import.meta.url;',
    `const __sourceUrl = __compiledUrl.replace(${from}, () => ${to}).replace(/\\.js$/, '.ts');`,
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
      // Otherwise esbuild follows tsconfig.json's path, and copies that module into each test.
      external: ['tap'],
      treeShaking: false,
      plugins: [keepImports, compileWorkers],
      platform: 'node',
      format: 'esm',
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

const exportsOf = (module: string): string => `export * from '${module}'; export { default } from '${module}';`;

/** In a batch, the default export of `tap` is the subtest of the file whose turn it is. */
const tapWithBatches = `
import root from './scripts/test/tap.ts';
export * from './scripts/test/tap.ts';
let current = root;
export { current as default };
export async function runBatch(files) {
  for (const [name, url] of files) {
    root.setTimeout(Number(process.env.TAP_TIMEOUT) * 1000);
    await root.test(name, (test) => ((current = test), import(url)));
  }
}`;

/** Lets the files in `outdir` find tap as one module. Its hundreds take a short test longer to load than to run. */
export async function bundleTap(root: string, outdir: string): Promise<void> {
  await build({
    stdin: { contents: tapWithBatches, resolveDir: root },
    // tap leaves the frames in that folder out when it says where a test failed.
    outfile: join(outdir, 'node_modules/@tapjs/bundle.mjs'),
    bundle: true,
    platform: 'node',
    format: 'esm',
    keepNames: true,
    banner: { js: "import __module from 'node:module'; const require = __module.createRequire(import.meta.url);" },
    logLevel: 'silent',
  });
  const directory = join(outdir, 'node_modules/tap');
  mkdirSync(directory);
  writeFileSync(join(directory, 'package.json'), JSON.stringify({ exports: './index.mjs' }));
  writeFileSync(join(directory, 'index.mjs'), exportsOf('../@tapjs/bundle.mjs'));
}

let batches = 0;

/** Returns a new script in `outdir`, which runs compiled test files one after another. */
export function writeBatch(outdir: string, files: readonly string[], compiled: (file: string) => string): string {
  const script = join(outdir, `${++batches}.mjs`);
  const rows = files.map((file) => [file, pathToFileURL(compiled(file))]);
  writeFileSync(script, `import { runBatch } from 'tap'; await runBatch(${JSON.stringify(rows)});`);
  return script;
}

/** Lets the files in `outdir` find a fast-check that has the run's seed, so that only property tests load it. */
export async function bundleFastCheck(root: string, outdir: string): Promise<void> {
  const directory = join(outdir, 'node_modules/fast-check');
  await build({
    stdin: { contents: `import './scripts/property-seed.mjs'; export * from 'fast-check';`, resolveDir: root },
    outfile: join(directory, 'index.mjs'),
    bundle: true,
    platform: 'node',
    format: 'esm',
    logLevel: 'silent',
  });
  writeFileSync(join(directory, 'package.json'), JSON.stringify({ exports: './index.mjs' }));
}
