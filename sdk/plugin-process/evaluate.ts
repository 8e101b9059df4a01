import { existsSync, realpathSync } from 'node:fs';
import { isBuiltin } from 'node:module';
import { dirname, relative } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import vm from 'node:vm';
import { errorMessage } from '../../daemon/lib/errors.ts';
import { PluginError } from '../../daemon/plugins/fault.ts';
import type { ProcessSettings, Program } from '../../daemon/plugins/protocol.ts';
import * as sdk from '../index.ts';
import { isRelative, lineOfImport } from './compile.ts';
import { requireTrustedOwners } from './file-owners.ts';

type Exports = Record<string, unknown>;

function moduleOf(exports: Exports): vm.Module {
  return new vm.SyntheticModule(Object.keys(exports), function (this: vm.SyntheticModule) {
    for (const [name, value] of Object.entries(exports)) this.setExport(name, value);
  });
}

/** Runs a program from memory, and returns what its entry exports. Stack traces name the TypeScript files. */
export async function evaluate(program: Program, { directory, checksOwners }: ProcessSettings): Promise<Exports> {
  const importPackage = async (specifier: string, importer: string): Promise<Exports> => {
    if (specifier === 'balsa/sdk') return sdk;
    if (isBuiltin(specifier)) return import(specifier);
    if (isRelative(specifier)) throw new Error(`import ${specifier} with an import statement, not with import()`);
    // The file may be another server's.
    const url = import.meta.resolve(specifier, pathToFileURL(existsSync(importer) ? realpathSync(importer) : importer));
    if (checksOwners) requireTrustedOwners(fileURLToPath(url));
    return import(url);
  };

  const modules = new Map<string, vm.SourceTextModule>();
  for (const [path, { code }] of Object.entries(program.files)) {
    const module = new vm.SourceTextModule(code, {
      identifier: path,
      initializeImportMeta: (meta) =>
        Object.assign(meta, { url: pathToFileURL(path).href, filename: path, dirname: dirname(path) }),
      async importModuleDynamically(specifier: string) {
        const imported = moduleOf(await importPackage(specifier, path));
        await imported.link(() => imported);
        await imported.evaluate();
        return imported;
      },
    });
    modules.set(path, module);
  }

  const entry = modules.get(program.entry)!;
  await entry.link(async (specifier, { identifier: path }) => {
    const { code, imports } = program.files[path]!;
    if (isRelative(specifier)) return modules.get(imports[specifier]!)!;
    try {
      return moduleOf(await importPackage(specifier, path));
    } catch (error) {
      const location = `${relative(directory, path)}:${lineOfImport(code, specifier)}`;
      throw new PluginError({ message: errorMessage(error), location });
    }
  });
  await entry.evaluate();
  return entry.namespace as Exports;
}
