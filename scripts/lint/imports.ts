// The files that each file imports, types and `import()` included.
import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { nodesOf, type SyntaxNode } from './syntax.ts';

type ImportGraph = ReadonlyMap<string, readonly string[]>;

const generated = /proto\/generated\/|apimachinery\/types\//;

function specifierOf(node: SyntaxNode): string | undefined {
  switch (node.type) {
    case 'ImportDeclaration':
    case 'ExportAllDeclaration':
    case 'ExportNamedDeclaration':
      return node.source?.value;
    case 'TsImportType':
      return node.argument.value;
    case 'CallExpression': {
      const first = node.arguments[0]?.expression;
      return node.callee.type === 'Import' && first?.type === 'StringLiteral' ? first.value : undefined;
    }
    default:
      return undefined;
  }
}

/** Leaves out packages and generated code. All paths are relative to `root`. */
export function importGraph(root: string, files: readonly string[]): ImportGraph {
  const importsOf = (file: string): string[] =>
    [...new Set(nodesOf(readFileSync(join(root, file), 'utf8')).map(specifierOf))]
      .flatMap((specifier) => (specifier?.startsWith('.') ? join(dirname(file), specifier) : []))
      .filter((imported) => !generated.test(imported));
  return new Map(files.map((file) => [file, importsOf(file)]));
}

/** Returns a chain of imports that leads from `file` back to it, without its first file. */
export function cycleThrough(graph: ImportGraph, file: string): string[] | undefined {
  const seen = new Set<string>();
  const search = (importer: string): string[] | undefined => {
    for (const imported of graph.get(importer) ?? []) {
      if (imported === file) return [file];
      if (seen.has(imported)) continue;
      seen.add(imported);
      const rest = search(imported);
      if (rest) return [imported, ...rest];
    }
    return undefined;
  };
  return search(file);
}
