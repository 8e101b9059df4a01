import { createHash } from 'node:crypto';
import { readFileSync, realpathSync, type Stats, statSync } from 'node:fs';
import { dirname, join, relative, resolve } from 'node:path';
import vm from 'node:vm';
import { type Transform, transform } from 'sucrase';
import { decodeText } from '../../daemon/apimachinery/text-file.ts';
import { errorMessage } from '../../daemon/lib/errors.ts';
import { PluginError } from '../../daemon/plugins/fault.ts';
import { type ProcessSettings, type Program, type ProgramFile, stampOf } from '../../daemon/plugins/protocol.ts';
import { isCommonJsFile, requiredPaths, withRequire } from './commonjs.ts';
import { requireTrustedOwners } from './file-owners.ts';

export interface CompileOptions extends Pick<ProcessSettings, 'directory' | 'checksOwners'> {
  readonly onReading: (path: string, stamp: string) => void;
}

const maxSourceBytes = 8 << 20;
/** Sucrase would drop a namespace with all its code. */
const namespaceDeclaration = /^[ \t]*(?:export[ \t]+)?(?:namespace|module)[ \t]+[\w$.]+\s*\{/gm;

export const isRelative = (specifier: string): boolean => /^\.{0,2}\/|^\.{1,2}$/.test(specifier);

export const lineAt = (text: string, index: number): number => text.slice(0, Math.max(index, 0)).split('\n').length;

/** Returns the line on which `code` names a module. */
export const lineOfImport = (code: string, specifier: string): number =>
  lineAt(code, Math.max(code.indexOf(`'${specifier}'`), code.indexOf(`"${specifier}"`)));

/** The files that a relative specifier may mean, as for TypeScript's compiler or `require`. */
const candidatesOf = (path: string): string[] => [
  path,
  ...(/\.[cm]?js$/.test(path) ? [path.replace(/js$/, 'ts')] : []),
  `${path}.ts`,
  join(path, 'index.ts'),
  `${path}.js`,
  `${path}.json`,
  join(path, 'index.js'),
];

/**
 * Returns JavaScript with the same lines. Throws an error that has the `line`. Node's `stripTypeScriptTypes` would refuse enums
 * and parameter properties, and keep the imports of types that lack the word `type`.
 */
function stripTypes(source: string, path: string): string {
  if (path.endsWith('.json'))
    return `export default JSON.parse(${JSON.stringify(JSON.stringify(JSON.parse(source)))});`;
  if (/\.[cm]?js$/.test(path)) return source;
  if (!/\.[cm]?ts$/.test(path)) throw new Error('only .ts, .js and .json files can be imported');
  const transforms: Transform[] = path.endsWith('.cts') ? ['typescript', 'imports'] : ['typescript'];
  const { code } = transform(source, { transforms, disableESTransforms: true });
  // One within a comment or a string is still there.
  const dropped = [...source.matchAll(namespaceDeclaration)].find(([text]) => !code.includes(text));
  if (dropped === undefined) return code;
  const loc = { line: lineAt(source, dropped.index) };
  throw Object.assign(new Error('TypeScript namespaces are not supported: use a file of its own, or an object'), {
    loc,
  });
}

/** Beside a link first: in a ConfigMap's directory every file is one, and the targets move with each update. */
const candidatesFrom = (importer: string, specifier: string): string[] =>
  [...new Set([dirname(importer), dirname(realpathSync(importer))])].flatMap((base) =>
    candidatesOf(resolve(base, specifier)),
  );

/** Returns a file as it is stored, and the relative paths that it imports and requires. */
function analyze(
  path: string,
  code: string,
  isForEffect: boolean,
): { file: Omit<ProgramFile, 'imports'>; imported: string[]; required: string[] } {
  if (isCommonJsFile(path, code, isForEffect))
    return { file: { code, isCommonJs: true }, imported: [], required: requiredPaths(code, true) };
  const imported = new vm.SourceTextModule(code, { identifier: path }).dependencySpecifiers.filter(isRelative);
  const extended = path.endsWith('.json') ? undefined : withRequire(code);
  return { file: { code: extended ?? code }, imported, required: extended ? requiredPaths(code, false) : [] };
}

/** Reads a plug-in and the files that it imports by relative paths. Runs none of its code. */
export function compile(entry: string, { directory, checksOwners, onReading }: CompileOptions): Program {
  const files: Record<string, ProgramFile> = {};
  const hash = createHash('sha256');
  let bytes = 0;

  const fault = (path: string, line: number | undefined, message: string, isPermanent = true): PluginError =>
    new PluginError({ message, location: relative(directory, path) + (line ? `:${line}` : ''), isPermanent });

  const statOf = (path: string): Stats | undefined => {
    let status: Stats | undefined;
    try {
      status = statSync(path);
    } catch (error) {
      if (!['ENOENT', 'ENOTDIR'].includes((error as NodeJS.ErrnoException).code ?? '')) throw error;
    }
    onReading(path, stampOf(status));
    return status;
  };

  const read = (path: string): string => {
    let content: Buffer;
    try {
      if (checksOwners) requireTrustedOwners(path);
      bytes += statSync(path).size;
      if (bytes > maxSourceBytes) throw new Error(`a plugin and its files may have ${maxSourceBytes >> 20} MiB`);
      content = readFileSync(path);
    } catch (error) {
      throw fault(path, undefined, errorMessage(error), false);
    }
    try {
      return decodeText(content, '');
    } catch (error) {
      const [, line, message = ''] = /^:(\d+): (.*)/.exec(errorMessage(error)) ?? [];
      throw fault(path, Number(line), message);
    }
  };

  const add = (path: string, isForEffect = false): void => {
    if (Object.hasOwn(files, path)) return;
    const source = read(path);
    hash.update(source.trimEnd()).update('\0');
    let code: string;
    try {
      code = stripTypes(source, path);
    } catch (error) {
      const message = errorMessage(error).replace(/ \(\d+:\d+\)$/, '');
      throw fault(path, (error as { loc?: { line: number } }).loc?.line, message);
    }
    const imports: Record<string, string> = {};
    const { file, imported, required } = analyze(path, code, isForEffect);
    files[path] = { ...file, imports };
    for (const specifier of [...imported, ...required]) {
      const found = candidatesFrom(path, specifier).find((each) => statOf(each)?.isFile());
      // A `require` may be optional, so it fails when it is called.
      if (found === undefined && !imported.includes(specifier)) continue;
      if (found === undefined) throw fault(path, lineOfImport(code, specifier), `cannot find ${specifier}`);
      imports[specifier] = found;
      add(found, code.includes(`import '${specifier}'`) || code.includes(`import "${specifier}"`));
    }
  };

  if (statOf(entry)?.isFile() !== true) throw fault(entry, undefined, 'the file is missing', false);
  add(entry);
  return { entry, files, digest: hash.digest('hex').slice(0, 12) };
}
