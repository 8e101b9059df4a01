import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { dirname, join } from 'node:path';
import { cachePath } from '../lib/cache.ts';
import { condaEnvironment } from '../lib/conda.ts';
import { projectFiles, projectRoot } from '../lib/project-files.ts';
import { installDebianPackages } from '../setup.mjs';
import { assertionProblems } from './assertions.ts';
import { deletionProblems } from './deletions.ts';
import { layerProblems } from './layers.ts';
import { mechanismProblems } from './mechanisms.ts';

/** Returns what is wrong in the project at `root`. */
type Check = (root: string) => string[];

const biome = join(projectRoot, 'node_modules/.bin/biome');

/** Returns what a program printed if it failed, and nothing otherwise. */
function run(root: string, program: string, args: readonly string[], input?: string): string[] {
  const { status, error, stdout, stderr } = spawnSync(program, args, {
    cwd: root,
    input,
    encoding: 'utf8',
    maxBuffer: 1 << 28,
  });
  if (error !== undefined) return [`${program} did not run: ${error.message}`];
  return status === 0 ? [] : [`${stdout}${stderr}`.trimEnd()];
}

/** Returns the project's files but those that are older than the check of their kind. */
function newFiles(root: string): string[] {
  const old = new Set(readFileSync(new URL('unchecked-files.txt', import.meta.url), 'utf8').split('\n'));
  return projectFiles(root).filter((file) => !old.has(file));
}

function checkShellScripts(root: string): string[] {
  const hasShellShebang = (file: string): boolean =>
    /^#!.*\b(ba|da|k)?sh\b/.test(readFileSync(join(root, file), 'latin1'));
  const scripts = newFiles(root).filter((file) => /\.(ba)?sh$/.test(file) || hasShellShebang(file));
  if (scripts.length === 0) return [];
  installDebianPackages(['lint']);
  return run(root, 'shellcheck', ['--external-sources', ...scripts]);
}

const cppSource = /\.(c|cc|cpp|cxx|h|hh|hpp)$/;

/** As in native/targets.gypi. */
const cppFlags = [
  '-xc++',
  '-std=c++23',
  '-fno-rtti',
  // Following calls into the standard library doubles the time.
  ...['-Xclang', '-analyzer-config', '-Xclang', 'mode=shallow'],
  '-Inative',
  `-isystem${join(projectRoot, 'node_modules/node-addon-api')}`,
  `-isystem${join(dirname(process.execPath), '../include/node')}`,
  '-DNAPI_VERSION=9',
  '-DNAPI_DISABLE_CPP_EXCEPTIONS',
];

/** Returns the cache entry that says that clang-tidy has passed these sources. The check takes minutes, and few changes touch C++. */
function tidyPassedMarker(root: string, files: readonly string[]): string {
  const inputs = projectFiles(root).filter(
    (file) => cppSource.test(file) || /(\.clang-tidy|package-lock\.json)$/.test(file),
  );
  const contents = inputs.map((file) => [file, readFileSync(join(root, file), 'utf8')]);
  const version = spawnSync('clang-tidy-22', ['--version'], { encoding: 'utf8' }).stdout;
  const flags = cppFlags.map((flag) => flag.replace(projectRoot, ''));
  return cachePath('clang-tidy-passed', [files, contents, version, flags]);
}

function checkCpp(root: string): string[] {
  const files = newFiles(root).filter((file) => cppSource.test(file));
  if (files.length === 0) return [];
  installDebianPackages(['build', 'lint-c++']);
  // Each header is checked by itself, so that nothing is reported about the old ones that a new file includes.
  const tidy = (isC: boolean): string[] => {
    const forEach = ['-0', '-r', `-P${availableParallelism()}`, '-I{}'];
    const input = files.filter((file) => file.endsWith('.c') === isC).join('\0');
    return run(
      root,
      'xargs',
      [...forEach, 'clang-tidy-22', '--quiet', '{}', '--', ...(isC ? ['-xc'] : cppFlags)],
      input,
    );
  };
  const marker = tidyPassedMarker(root, files);
  const findings = existsSync(marker) ? [] : [...tidy(true), ...tidy(false)];
  if (findings.length === 0) mkdirSync(marker, { recursive: true });
  return [...run(root, 'clang-format-22', ['--dry-run', '--Werror', ...files]), ...findings];
}

function checkWorkflows(root: string): string[] {
  const workflows = projectFiles(root).filter((file) => file.startsWith('.github/workflows/'));
  if (workflows.length === 0) return [];
  // actionlint gives each `run` step to shellcheck, and skips that silently without it.
  installDebianPackages(['lint']);
  return run(root, join(condaEnvironment(['actionlint']), 'bin/actionlint'), workflows);
}

export const checks: Readonly<Record<string, Check>> = {
  biome: (root) => run(root, biome, ['check']),
  // Not in biome.json, where every check of one file would read the whole project. Imports of types do not count.
  cycles: (root) => run(root, biome, ['lint', '--only=suspicious/noImportCycles', '--error-on-warnings']),
  layers: (root) => layerProblems(root, projectFiles(root)),
  mechanisms: (root) => mechanismProblems(root, projectFiles(root)),
  deletions: (root) => deletionProblems(root, projectFiles(root)),
  assertions: (root) => assertionProblems(root, projectFiles(root)),
  scripts: (root) =>
    newFiles(root)
      .filter((file) => /^scripts\/.*\.[cm]?js$/.test(file))
      .map((file) => `${file}: write new scripts in TypeScript`),
  shell: checkShellScripts,
  cpp: checkCpp,
  workflows: checkWorkflows,
};
