// @ts-check
// The types of `balsa/sdk` and `balsa/testing`, in dist/types. JavaScript, because an installed package builds without tsx.
import { execFileSync } from 'node:child_process';
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

const root = fileURLToPath(new URL('..', import.meta.url));
const entryPoints = ['sdk/index.ts', 'sdk/test-cluster/index.ts'];

/** @type {(source: string) => string} */
const declarationOf = (source) => source.replace(/\.ts$/, '.d.ts');

/**
 * Writes the declarations of the entry points and of all that they import, implementation included.
 * @type {(directory: string) => void}
 */
function emit(directory) {
  const project = join(directory, 'tsconfig.json');
  const compilerOptions = {
    noEmit: false,
    noCheck: true,
    declaration: true,
    emitDeclarationOnly: true,
    incremental: false,
    tsBuildInfoFile: null,
    types: [],
    rootDir: root,
    outDir: directory,
  };
  const compiler = join(dirname(createRequire(import.meta.url).resolve('typescript/package.json')), 'bin/tsc');
  /** @type {(files: string[], ...flags: string[]) => string} */
  const compile = (files, ...flags) => {
    const config = { extends: join(root, 'tsconfig.json'), compilerOptions, include: [], files };
    writeFileSync(project, JSON.stringify(config));
    return execFileSync(process.execPath, [compiler, '--project', project, ...flags], { encoding: 'utf8' });
  };
  // Below node_modules, where the package is installed, only the files that the project names are emitted.
  const imported = compile(
    entryPoints.map((file) => join(root, file)),
    '--listFilesOnly',
  ).split('\n');
  compile(imported.filter((file) => file.startsWith(root) && /(?<!\.d)\.ts$/.test(file)));
}

/**
 * Keeps only the declarations that the public types refer to.
 * @type {() => void}
 */
export function buildDeclarations() {
  const directory = mkdtempSync(join(tmpdir(), 'balsa-types-'));
  try {
    emit(directory);
    rmSync(join(root, 'dist/types'), { recursive: true, force: true });
    const reachable = new Set(entryPoints.map(declarationOf));
    for (const file of reachable) {
      for (const [, path = ''] of readFileSync(join(directory, file), 'utf8').matchAll(/['"](\.[^'"\n]*\.ts)['"]/g))
        reachable.add(declarationOf(join(dirname(file), path)));
      cpSync(join(directory, file), join(root, 'dist/types', file));
    }
  } finally {
    rmSync(directory, { recursive: true });
  }
}
