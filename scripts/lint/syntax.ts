// Reads imports and calls from the syntax tree, for the rules that Biome cannot express.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  type CallExpression,
  type Expression,
  type ModuleItem,
  type Property,
  parseSync,
  type Span,
  type TsImportType,
  type VariableDeclarator,
} from '@swc/core';

export type SyntaxNode = ModuleItem | Expression | Property | TsImportType | VariableDeclarator;

export const isTestSource = (file: string): boolean => /^test\/.*\.ts$|\/testing\/.*\.ts$|\.test\.ts$/.test(file);
export const isProductSource = (file: string): boolean =>
  /^(daemon|ctl|sdk|bin)\/.*\.[jt]s$/.test(file) && !isTestSource(file);

/** Returns every node of a file's tree. */
export function nodesOf(text: string): SyntaxNode[] {
  const nodes: SyntaxNode[] = [];
  const visit = (value: unknown): void => {
    if (typeof value !== 'object' || value === null) return;
    if ('type' in value) nodes.push(value as SyntaxNode);
    for (const key in value) if (key !== 'span') visit((value as Record<string, unknown>)[key]);
  };
  visit(parseSync(text, { syntax: 'typescript', target: 'esnext' }));
  return nodes;
}

/** Returns `file:line`. A span counts bytes, from 1. */
export const placeOf = (root: string, file: string, { start }: Span): string =>
  `${file}:${readFileSync(join(root, file), 'latin1').slice(0, start).split('\n').length}`;

/** Returns a name such as `client.delete`. Strings are quoted, and what has no name is empty. */
export function nameOf(node: SyntaxNode | CallExpression['callee'] | undefined): string {
  switch (node?.type) {
    case 'Identifier':
    case 'NumericLiteral':
      return String(node.value);
    case 'PrivateName':
      // The declared type has `id`, but the parser returns `value`.
      return `#${Reflect.get(node, 'value')}`;
    case 'MemberExpression':
      return `${nameOf(node.object)}.${node.property.type === 'Computed' ? '' : nameOf(node.property)}`;
    case 'OptionalChainingExpression':
      return nameOf(node.base as Expression);
    case 'TsNonNullExpression':
      return nameOf(node.expression);
    case 'StringLiteral':
      return `'${node.value}'`;
    case 'TaggedTemplateExpression':
      return `${nameOf(node.tag)}\`\``;
    case 'ArrayExpression':
      return `[${nameOf(node.elements[0]?.expression)}]`;
    default:
      return '';
  }
}

export interface Use {
  /**
   * An import under its exported name (`fs:rmSync`, or `fs:*` for the whole module), a call with the names of its
   * arguments (`client.delete(pods,key)`), or a property (`{method:'DELETE'}`).
   */
  readonly name: string;
  readonly span: Span;
}

const importName = (module: string, name: string): string =>
  `${module.replace(/^node:|\/promises$/g, '')}:${['default', 'promises'].includes(name) ? '*' : name}`;

function usesOfNode(node: SyntaxNode): Use[] {
  if (node.type === 'ImportDeclaration' || node.type === 'ExportNamedDeclaration')
    return node.specifiers.flatMap((one) => {
      if (!node.source || node.typeOnly || ('isTypeOnly' in one && one.isTypeOnly)) return [];
      const exported =
        one.type === 'ImportSpecifier' ? (one.imported ?? one.local) : 'orig' in one ? one.orig : undefined;
      return { name: importName(node.source.value, exported?.value ?? '*'), span: one.span };
    });
  if (node.type === 'KeyValueProperty' && node.key.type === 'Identifier')
    return [{ name: `{${node.key.value}:${nameOf(node.value)}}`, span: node.key.span }];
  if (node.type !== 'CallExpression') return [];

  const args = node.arguments.map(({ expression }) => nameOf(expression));
  const name =
    node.callee.type === 'Import' ? importName(args[0]!.slice(1, -1), '*') : `${nameOf(node.callee)}(${args})`;
  return [{ name, span: node.span }];
}

/** Parsing takes most of the time, so the checks share it. */
const usesByPath = new Map<string, Use[]>();

export function usesIn(root: string, file: string): Use[] {
  const path = join(root, file);
  return usesByPath.getOrInsertComputed(path, () => nodesOf(readFileSync(path, 'utf8')).flatMap(usesOfNode));
}
