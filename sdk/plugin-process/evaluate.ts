import { dirname, relative } from 'node:path';
import { pathToFileURL } from 'node:url';
import vm from 'node:vm';
import { errorMessage } from '../../daemon/lib/errors.ts';
import { PluginError } from '../../daemon/plugins/fault.ts';
import type { ProcessSettings, Program } from '../../daemon/plugins/protocol.ts';
import { commonJsScope } from './commonjs.ts';
import { isRelative, lineOfImport } from './compile.ts';
import { type Exports, importPackage, requirePackage } from './packages.ts';

function moduleOf(exports: Exports): vm.Module {
  return new vm.SyntheticModule(Object.keys(exports), function (this: vm.SyntheticModule) {
    for (const [name, value] of Object.entries(exports)) this.setExport(name, value);
  });
}

const commonJsModule = (value: unknown): vm.Module => moduleOf({ ...Object(value), default: value });

async function importDynamically(specifier: string, importer: string, checksOwners: boolean): Promise<vm.Module> {
  if (isRelative(specifier)) throw new Error(`import ${specifier} with an import statement, not with import()`);
  const imported = moduleOf(await importPackage(specifier, importer, checksOwners));
  await imported.link(() => imported);
  await imported.evaluate();
  return imported;
}

/** Returns the `require` of a program's files. Each runs once, from memory. */
function requireOf({ files }: Program, checksOwners: boolean): (specifier: string, importer: string) => unknown {
  const loaded = new Map<string, { exports: unknown }>();
  return function load(specifier, importer): unknown {
    if (!isRelative(specifier)) return requirePackage(specifier, importer, checksOwners);
    const path = files[importer]!.imports[specifier];
    if (path === undefined) {
      const message = `cannot find ${specifier}; require takes the path of a file as one string literal`;
      throw Object.assign(new Error(message), { code: 'MODULE_NOT_FOUND' });
    }
    if (loaded.has(path)) return loaded.get(path)!.exports;
    const { code, isCommonJs } = files[path]!;
    if (!isCommonJs && !path.endsWith('.json')) throw new Error(`${specifier} is an ES module: use import`);
    const body = isCommonJs ? code : code.replace('export default', 'module.exports =');
    const run = vm.compileFunction(body, commonJsScope, {
      filename: path,
      importModuleDynamically: (next: string) => importDynamically(next, path, checksOwners),
    });
    const file = { exports: {} };
    loaded.set(path, file);
    try {
      run.call(file.exports, file.exports, (next: string) => load(next, path), file, path, dirname(path));
    } catch (error) {
      loaded.delete(path);
      throw error;
    }
    return file.exports;
  };
}

/** Runs a program from memory, and returns what its entry exports. Stack traces name the TypeScript files. */
export async function evaluate(program: Program, { directory, checksOwners }: ProcessSettings): Promise<Exports> {
  const load = requireOf(program, checksOwners);
  const modules = new Map<string, vm.SourceTextModule>();
  for (const [path, { code, isCommonJs }] of Object.entries(program.files)) {
    if (isCommonJs) continue;
    const module = new vm.SourceTextModule(code, {
      identifier: path,
      initializeImportMeta: (meta) =>
        Object.assign(meta, {
          url: pathToFileURL(path).href,
          filename: path,
          dirname: dirname(path),
          require: (specifier: string) => load(specifier, path),
        }),
      importModuleDynamically: (specifier: string) => importDynamically(specifier, path, checksOwners),
    });
    modules.set(path, module);
  }

  const entry = modules.get(program.entry)!;
  await entry.link(async (specifier, { identifier: path }) => {
    const { code, imports } = program.files[path]!;
    if (isRelative(specifier)) return modules.get(imports[specifier]!) ?? commonJsModule(load(specifier, path));
    try {
      return moduleOf(await importPackage(specifier, path, checksOwners));
    } catch (error) {
      const location = `${relative(directory, path)}:${lineOfImport(code, specifier)}`;
      throw new PluginError({ message: errorMessage(error), location });
    }
  });
  await entry.evaluate();
  return entry.namespace as Exports;
}
