import { parseDuration } from '../../apimachinery/duration.ts';
import { own } from '../../apimachinery/own-keys.ts';
import { parseTime } from '../../apimachinery/time.ts';
import { patternProblem } from './go-pattern.ts';
import { eachNode } from './syntax-tree.ts';
import type { ParsedNode, TypeProblem } from './type-checker.ts';

/** Functions that read their first argument, and whether they can. */
const readers: Readonly<Record<string, (text: string) => boolean>> = {
  duration: (text) => parseDuration(text) !== undefined,
  timestamp: (text) => parseTime(text) !== undefined,
  matches: (text) => patternProblem(text) === undefined,
};

/** Literals that would make the function they are given to fail every time. */
export function literalProblems(tree: unknown): TypeProblem[] {
  const problems: TypeProblem[] = [];
  eachNode(tree, (node) => {
    if (node.op !== 'call' && node.op !== 'rcall') return;
    const call = node.args as readonly unknown[];
    const name = call[0] as string;
    const [first] = call.at(-1) as readonly ParsedNode[];
    const reads = Object.hasOwn(readers, name) ? own(readers, name) : undefined;
    if (reads === undefined || first?.op !== 'value' || typeof first.args !== 'string' || reads(first.args)) return;
    problems.push({ at: first.start, text: `invalid ${name} argument` });
  });
  return problems;
}
