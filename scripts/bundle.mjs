// Programs of this project as users run them: each in one file, without a loader of sources.
import { createHash } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';

/**
 * V8 keeps a script's source in memory, at two bytes a character if one of them is beyond Latin-1. esbuild escapes those in strings
 * and names, but leaves them in comments and regular expressions. `balsad --version` holds 11.3 MiB beside its heap, and 19.3 MiB
 * with one such character.
 */
export const escapeNonAscii = (code) =>
  code.replace(/[\u0080-\uffff]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`);

/**
 * An `import` of node:http reads all its exports, and `WebSocket` among them loads undici. `require` reads only those in use.
 * An otherwise empty Node 24 is resident with 52 MiB after the `require`, and with 63 MiB after the `import`.
 */
const requireHttp = {
  name: 'require-http',
  setup(bundler) {
    bundler.onResolve({ filter: /^node:http$/ }, ({ path, kind }) =>
      kind === 'import-statement' ? { path, namespace: 'required', sideEffects: false } : undefined,
    );
    bundler.onLoad({ filter: /^/, namespace: 'required' }, ({ path }) => ({
      contents: `module.exports = require('${path}');`,
    }));
  },
};

const inputsOf = ({ outputs }) =>
  Object.values(outputs).flatMap(({ inputs }) => Object.keys(inputs).filter((file) => inputs[file].bytesInOutput > 0));

/**
 * For a large program. V8 keeps its source, and a table of its lines: this layout saves `balsad` 5 MiB.
 * Names stay, for stack traces; lines are bounded, as Node prints the one that a fatal error comes from.
 */
export const compact = { minifyWhitespace: true, lineLimit: 500 };

/** `entryPoints`: the sources by the name of their bundle in `outdir`. */
export async function bundle(entryPoints, outdir, define = {}, layout = {}) {
  const { outputFiles, metafile } = await build({
    absWorkingDir: fileURLToPath(new URL('..', import.meta.url)),
    entryPoints,
    outdir,
    bundle: true,
    platform: 'node',
    target: 'node26',
    format: 'esm',
    minifySyntax: true,
    ...layout,
    sourcemap: 'linked',
    metafile: true,
    define,
    plugins: [requireHttp],
    // CommonJS packages inside an ES module bundle still ask for require.
    banner: {
      js: "import { createRequire as __createRequire } from 'node:module'; const require = __createRequire(import.meta.url);",
    },
    logLevel: 'warning',
    write: false,
  });
  for (const { path, text } of outputFiles) {
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, path.endsWith('.map') ? text : escapeNonAscii(text), {
      mode: text.startsWith('#!') ? 0o777 : 0o666,
    });
  }
  return inputsOf(metafile);
}

/** For `vm.Script`, which takes a code cache: an expression that is a function of `require` and the bundle's URL, then its hash. */
export async function bundleAsScript(entryPoint, outfile, define) {
  const { outputFiles, metafile } = await build({
    absWorkingDir: fileURLToPath(new URL('..', import.meta.url)),
    entryPoints: [entryPoint],
    outfile,
    bundle: true,
    platform: 'node',
    target: 'node26',
    format: 'cjs',
    minifySyntax: true,
    ...compact,
    supported: { 'dynamic-import': false },
    metafile: true,
    define: { ...define, 'import.meta.url': '__bundleUrl', 'import.meta.resolve': 'undefined' },
    banner: { js: '(function (require, __bundleUrl) {' },
    footer: { js: '})' },
    logLevel: 'warning',
    write: false,
  });
  const [{ path, text }] = outputFiles;
  writeFileSync(path, `${escapeNonAscii(text)}// ${createHash('sha256').update(text).digest('hex')}`);
  return inputsOf(metafile);
}

/** For `node --build-snapshot`, which takes one CommonJS file. */
export async function bundleAsCommonJs(entryPoint, outfile) {
  await build({
    absWorkingDir: fileURLToPath(new URL('..', import.meta.url)),
    entryPoints: [entryPoint],
    outfile,
    bundle: true,
    platform: 'node',
    target: 'node26',
    format: 'cjs',
    logLevel: 'warning',
  });
}

/** The page of `balsactl console`, as console-page.js and console-page.css. */
export async function bundleConsolePage(outdir) {
  const { metafile } = await build({
    absWorkingDir: fileURLToPath(new URL('..', import.meta.url)),
    entryPoints: { 'console-page': 'console/main.tsx' },
    outdir,
    bundle: true,
    target: 'es2022',
    format: 'esm',
    jsx: 'automatic',
    jsxImportSource: 'preact',
    minify: true,
    sourcemap: 'external',
    metafile: true,
    logLevel: 'warning',
  });
  return inputsOf(metafile);
}
