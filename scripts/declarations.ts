// The types of `balsa/sdk` and `balsa/testing`, in dist/types. It imports only Node's modules: build.mjs compiles this one file, without tsx.
import { execFileSync } from 'node:child_process';
import { cpSync, mkdtempDisposableSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';

const entryPoints = ['sdk/index.ts', 'sdk/test-cluster/index.ts'];

const declarationOf = (source: string): string => source.replace(/\.ts$/, '.d.ts');

/** Writes the declarations of the entry points and of all that they import, implementation included. */
function emit(root: string, directory: string): void {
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
  const typescript = createRequire(join(root, 'package.json')).resolve('typescript/package.json');
  const compiler = join(dirname(typescript), 'bin/tsc');
  const compile = (files: readonly string[], ...flags: string[]): string => {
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

/** Keeps only the declarations that the public types refer to. */
export function buildDeclarations(root: string): void {
  using temporary = mkdtempDisposableSync(join(tmpdir(), 'balsa-types-'));
  const directory = temporary.path;
  emit(root, directory);
  rmSync(join(root, 'dist/types'), { recursive: true, force: true });
  const reachable = new Set(entryPoints.map(declarationOf));
  for (const file of reachable) {
    for (const [, path = ''] of readFileSync(join(directory, file), 'utf8').matchAll(/['"](\.[^'"\n]*\.ts)['"]/g))
      reachable.add(declarationOf(join(dirname(file), path)));
    cpSync(join(directory, file), join(root, 'dist/types', file));
  }
}
