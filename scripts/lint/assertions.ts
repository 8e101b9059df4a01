// Finds tap assertions that accept any value, property tests that nothing waits for, and `t.spawn`.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { CallExpression } from '@swc/core';
import { isTestSource, nameOf, nodesOf, placeOf, type SyntaxNode } from './syntax.ts';

const checkedMethod = /\bt\.(match|has|rejects|throws|spawn)(Strict)?\b/;

function hasEmptyPattern(node: SyntaxNode | undefined): boolean {
  if (node?.type === 'TsAsExpression' || node?.type === 'TsConstAssertion') return hasEmptyPattern(node.expression);
  if (node?.type === 'ConditionalExpression') return [node.consequent, node.alternate].some(hasEmptyPattern);
  if (node?.type === 'ArrayExpression') return node.elements.some((one) => hasEmptyPattern(one?.expression));
  if (node?.type !== 'ObjectExpression') return false;
  return (
    node.properties.length === 0 ||
    node.properties.some((one) => one.type === 'KeyValueProperty' && hasEmptyPattern(one.value))
  );
}

function matchesAnyError(node: SyntaxNode | undefined): boolean {
  if (node === undefined || node.type === 'StringLiteral' || node.type === 'TemplateLiteral') return true;
  if (node.type === 'RegExpLiteral') return ['.', '.*', '.+', '^', '$'].includes(node.pattern);
  if (node.type === 'ObjectExpression')
    return node.properties.every((one) => one.type === 'KeyValueProperty' && nameOf(one.value) === "''");
  return ['undefined', 'Error', 'Object'].includes(nameOf(node));
}

/** Returns the values of the file's variables and table columns of this name, in any scope. */
function valuesNamed(name: string, nodes: readonly SyntaxNode[]): SyntaxNode[] {
  return nodes.flatMap((node) => {
    if (node.type === 'VariableDeclarator' && node.id.type === 'Identifier' && node.id.value === name)
      return node.init ?? [];
    const isColumn = node.type === 'KeyValueProperty' && node.key.type === 'Identifier' && node.key.value === name;
    // A column of strings is not followed: `message` is also a field of many objects.
    return isColumn && hasEmptyPattern(node.value) ? node.value : [];
  });
}

function problemOf(call: CallExpression, nodes: readonly SyntaxNode[]): string | undefined {
  const isStatement = (node: SyntaxNode): boolean =>
    (node.type === 'ExpressionStatement' && node.expression === call) ||
    (node.type === 'ArrowFunctionExpression' && node.body === call);
  if (nameOf(call.callee) === 'fc.assert' && nodes.some(isStatement))
    return 'await fc.assert: otherwise the test ends before its property has run';

  const method = checkedMethod.exec(nameOf(call.callee))?.[1];
  if (method === undefined) return undefined;
  if (method === 'spawn')
    return 'use spawnTest of test/harness/child-test.ts: tap would measure coverage in every process below';

  const wanted = call.arguments[1]?.expression;
  const values = [wanted, ...(wanted?.type === 'Identifier' ? valuesNamed(wanted.value, nodes) : [])];
  if (values.some(hasEmptyPattern)) return '{} matches any content: use t.same. If any content will do, write Object';
  if (['rejects', 'throws'].includes(method) && values.some(matchesAnyError))
    return 'any error passes, and a string is only a title: give a pattern of the message, or the fields of the error';
  return undefined;
}

/** `files` are relative to `root`. */
export function assertionProblems(root: string, files: readonly string[]): string[] {
  return files
    .filter((file) => isTestSource(file) && file !== 'test/harness/child-test.ts')
    .flatMap((file) => {
      const text = readFileSync(join(root, file), 'utf8');
      const nodes = checkedMethod.test(text) || text.includes('fc.assert') ? nodesOf(text) : [];
      return nodes
        .filter((node) => node.type === 'CallExpression')
        .flatMap((call) => {
          const problem = problemOf(call, nodes);
          return problem ? `${placeOf(root, file, call.span)}: ${problem}` : [];
        });
    });
}
